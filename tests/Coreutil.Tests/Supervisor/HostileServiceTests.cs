using System.Diagnostics;
using System.Globalization;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Requests;
using Coreutil.Tests.Supervisor.Processes;

namespace Coreutil.Tests.Supervisor;

/// <summary>An unprivileged service tries to stop, overload or misuse the supervisor, which runs as root.</summary>
public sealed class HostileServiceTests : IAsyncLifetime
{
    private const uint Nobody = 65534;
    private const string Speaking = "[Service]\nType=notify\nNotifyAccess=all\nKillMode=none\nExecStart=/a\n";

    private readonly SupervisedHost _host = new();

    public async ValueTask InitializeAsync() => await _host.BootAsync();

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    // The kernel opens descriptors that are sent with a message in the receiving process (unix(7), SCM_RIGHTS).
    [Fact]
    public async Task Descriptors_sent_with_a_message_are_closed()
    {
        _host.Write("a.service", Speaking);
        await _host.DoAsync("start", "a.service");
        foreach (string message in (string[])["", "FDSTORE=1\nFDNAME=x", "BARRIER=1", new string('x', 5000)])
        {
            using var pipe = new Pipe();
            _host.Notify("/a", message, [.. Enumerable.Repeat(pipe.Held, 200)]);
            Assert.Equal(0, LibC.Close(pipe.Held));

            await Eventually.IsTrueAsync(() => pipe.IsClosed, "the supervisor keeps a descriptor");
        }
    }

    // sd_notify_barrier(3): systemd-notify waits until the supervisor has processed all its messages.
    [Fact]
    public async Task A_barrier_is_answered_after_all_earlier_messages_are_processed()
    {
        _host.Write("a.service", Speaking);
        await _host.DoAsync("start", "a.service");
        using var pipe = new Pipe();
        _host.Notify("/a", "READY=1");
        _host.Notify("/a", "BARRIER=1", pipe.Held);
        Assert.Equal(0, LibC.Close(pipe.Held));
        await Eventually.IsTrueAsync(() => pipe.IsClosed, "the barrier is not answered");

        Assert.Equal("active/running", await _host.StatesAsync("a.service"));
    }

    [Theory]
    [InlineData("WATCHDOG_USEC=500000000000000000")]
    [InlineData("WATCHDOG_USEC=18446744073709551615")]
    [InlineData("EXTEND_TIMEOUT_USEC=900000000000000000")]
    [InlineData("MAINPID=99999999999999999999")]
    [InlineData("MAINPID=0")]
    public async Task A_message_may_contain_any_number(string message)
    {
        _host.Write("a.service", Speaking);
        await _host.DoAsync("start", "a.service");

        _host.Notify("/a", $"{message}\nREADY=1");

        await _host.UntilAsync("a.service", "active/running");
    }

    // Times from a unit file that lie beyond the last representable date.
    [Theory]
    [InlineData("a.service", "[Service]\nType=notify\nExecStart=/a\nTimeoutStartSec=9000y\nWatchdogSec=9000y\n")]
    [InlineData("a.timer", "[Timer]\nOnActiveSec=9000y\nRandomizedDelaySec=9000y\n")]
    public async Task A_unit_may_wait_for_an_unlimited_time(string unit, string text)
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write(unit, text);

        Assert.Equal("", (await _host.DoAsync("start", unit)).Error);
    }

    // CVE-2018-16888 of systemd: root would kill any process that the PID file names.
    [Theory]
    [InlineData(Nobody, false)]
    [InlineData(0, true)]
    public async Task A_process_outside_the_service_becomes_its_main_process_only_if_root_names_it(uint owner, bool isTaken)
    {
        SkipUnlessRoot();
        using var victim = Process.Start("sleep", "1000");
        string file = _host["a.pid"];
        _host.Write("a.service", $"[Service]\nType=forking\nPIDFile={file}\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        _host.Children.Fork("/a", "/daemon");
        File.WriteAllText(file, victim.Id.ToString(CultureInfo.InvariantCulture));
        Own(file, owner);
        await _host.ExitAsync("/a");

        Assert.Equal(isTaken ? "active/running" : "activating/start", await _host.StatesAsync("a.service"));
        string refusal = $"a.service: New main PID {victim.Id} does not belong to service, and PID file is not owned by root. Refusing.";
        Assert.Equal(!isTaken, (await _host.JournalAsync("a.service")).Contains(refusal));
        victim.Kill();
    }

    // Opening a pipe blocks until another process opens its other end. An endless file would fill the memory.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Endless_files_of_a_service_are_not_read_to_their_end(bool isPipe)
    {
        string file = _host["file"];
        _host.Write("a.service", $"[Service]\nType=forking\nPIDFile={file}\nExecStart=/a\n");
        _host.Write("b.service", $"[Service]\nEnvironmentFile={file}\nExecStart=/b\n");
        if (isPipe)
        {
            Assert.Equal(0, LibC.MakeFifo(file, 0x1A4));
        }
        else
        {
            using var stream = File.Create(file);
            stream.SetLength(1L << 40);
        }

        await _host.DoAsync("start", "a.service", "b.service");
        await _host.ExitAsync("/a");

        Assert.Equal(isPipe ? "active/running" : "failed/failed", await _host.StatesAsync("b.service"));
    }

    // systemd.mount(5). The owner of a directory in the path could otherwise have another file system mounted over /etc.
    [Fact]
    public async Task Nothing_is_mounted_through_a_link()
    {
        Directory.CreateDirectory(_host["real/point"]);
        File.CreateSymbolicLink(_host["link"], _host["real"]);
        string where = _host["link/point"];
        string unit = $"{where[1..].Replace("-", "\\x2d", StringComparison.Ordinal).Replace('/', '-')}.mount";
        _host.Write(unit, $"[Mount]\nWhat=tmpfs\nType=tmpfs\nWhere={where}\n");
        await _host.DoAsync("start", unit);

        Assert.Equal("failed/failed", await _host.StatesAsync(unit));
        Assert.Contains($"{unit}: Mount path {where} is not canonical (contains a symlink).", await _host.JournalAsync(unit));
        Assert.Empty(_host.Children.TakeLog());
    }

    [Fact]
    public async Task Control_characters_in_a_status_text_do_not_reach_the_terminal()
    {
        _host.Write("a.service", Speaking);
        await _host.DoAsync("start", "a.service");
        _host.Children.Print("/a", "\e[31mred\e[0m \e]0;title\a\n");
        _host.Notify("/a", "STATUS=\e[2Jgone\nREADY=1");
        await _host.UntilAsync("a.service", "active/running");
        await Eventually.IsTrueAsync(() => _host.JournalAsync("a.service").Result.Any(line => line.Contains("red", StringComparison.Ordinal)), "the text is not logged");

        string status = (await _host.DoAsync(new UnitdRequest { Verb = "status", Names = ["a.service"], Lines = 10 })).Text;

        Assert.Contains("Status: \"?[2Jgone\"", status, StringComparison.Ordinal);
        Assert.Contains(": red ?]0;title?\n", status, StringComparison.Ordinal);
        Assert.DoesNotContain('\e', status);
    }

    internal static void SkipUnlessRoot() => Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can change the owner of a file");

    internal static void Own(string path, uint user) => Assert.Equal(0, LibC.ChangeOwner(0, path, user, user, flags: 0x100));
}
