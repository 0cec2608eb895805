using System.CommandLine.Invocation;
using System.Diagnostics;
using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleetctl;
using Coreutil.Fleetctl.Commands;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Shells;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Tests.Applets.Fleetctl;

// What users type reaches fleet, a terminal and a remote shell as text, or they get a message.
public sealed class TypedInputTests : IDisposable
{
    private const string Misleading = "[Service]\r\nExecStart=/bin/echo \\\r\n  one\r\nMachineOf=a.service\r\n[X-Fleet]\r\nConflicts=a\r\n";
    private const string Misplaced = "MachineOf= belongs into [X-Fleet], not into [Service]";
    private const string NoMatch = "Conflicts=a: \"a\" matches no unit that can run, so it has no effect: write Conflicts=a.service";
    private const string Controls = "a\e]0;title\a\e[31mb\u009b2J";

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly FakeFleetApi _api = new();
    private readonly Screen _screen = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string UnitPath => Path.Combine(_directory, "web.service");

    private AppletContext OnTerminal =>
        _screen.Context with { OutTerminal = new(200, HasColour: true), ErrorTerminal = new(200, HasColour: true) };

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("submit")]
    [InlineData("load")]
    [InlineData("start")]
    public async Task A_command_names_each_misleading_rule_and_stores_it_unchanged(string verb)
    {
        await File.WriteAllTextAsync(UnitPath, Misleading, Encoding.Unicode, Cancel);
        string warnings = $"{UnitPath}:4: {Misplaced}\n{UnitPath}:6: {NoMatch}\n";

        Assert.Equal(0, await RunAsync(_screen.Context, verb, UnitPath));
        Assert.Equal(warnings, _screen.Error);
        Assert.Equal("a", _api.Units["web.service"].File.Value("X-Fleet", "Conflicts"));

        // The unit exists, and its rules are still without effect.
        Assert.Equal(0, await RunAsync(_screen.Context, verb, UnitPath));
        Assert.Equal(warnings + warnings, _screen.Error);
    }

    [Fact]
    public async Task Unitctl_verify_names_the_same_rules()
    {
        await File.WriteAllTextAsync(UnitPath, Misleading, Cancel);

        var verified = await ProgramRun.OfAsync($"unitctl verify {UnitPath}");

        Assert.Equal(new(1, $"{UnitPath}:4:1: {Misplaced}\n{UnitPath}:6:1: {NoMatch}\n", ""), verified);
    }

    [Theory]
    [InlineData("[X-Fleet]\nConflicts=a", 1, NoMatch)]
    [InlineData("[X-Fleet]\nTeam=web", 0, "unknown setting Team=")]
    [InlineData("# café", 0, "not UTF-8")]
    [InlineData("[X-Fleet]\nGlobal=true\nMachineOf=a.service", 1, "fleet refuses the unit")]
    public async Task Unitctl_verify_passes_only_a_harmless_mistake(string lines, int code, string message)
    {
        await File.WriteAllTextAsync(UnitPath, $"[Service]\nExecStart=/bin/true\n{lines}\n", Encoding.Latin1, Cancel);

        var verified = await ProgramRun.OfAsync($"unitctl verify {UnitPath}");

        Assert.Contains(message, verified.Output, StringComparison.Ordinal);
        Assert.Equal(code, verified.Code);
    }

    [Fact]
    public async Task A_file_with_very_many_lines_is_submitted()
    {
        await File.WriteAllTextAsync(UnitPath, "[Service]\nExecStart=/bin/true" + new string('\n', 150_000), Cancel);

        Assert.Equal((0, ""), (await RunAsync(_screen.Context, "submit", UnitPath), _screen.Error));
    }

    [Fact]
    public async Task A_continued_line_with_CRLF_and_an_equals_sign_is_no_unknown_setting()
    {
        await File.WriteAllTextAsync(UnitPath, "[Service]\r\nExecStart=/bin/echo \\\r\n  --two=2\r\n", Cancel);

        Assert.Equal((0, ""), (await RunAsync(_screen.Context, "submit", UnitPath), _screen.Error));
    }

    [Fact]
    public async Task Cut_UTF16_gets_a_warning()
    {
        await File.WriteAllBytesAsync(UnitPath, Encoding.Unicode.GetBytes("\uFEFF[Service]\nExecStart=/bin/echo 12")[..^1], Cancel);
        string warning = $"{UnitPath}:2: this line is not UTF-8 or is cut off, so a character is lost: save the file as UTF-8\n";

        Assert.Equal((0, warning), (await RunAsync(_screen.Context, "submit", UnitPath), _screen.Error));
        Assert.Equal(new(1, warning, ""), await ProgramRun.OfAsync($"unitctl verify {UnitPath}"));
    }

    [Fact]
    public async Task A_second_byte_order_mark_gets_no_warning()
    {
        await File.WriteAllTextAsync(UnitPath, "\uFEFF[Service]\nExecStart=/bin/true\n", Encoding.UTF8, Cancel);

        Assert.Equal((0, ""), (await RunAsync(_screen.Context, "submit", UnitPath), _screen.Error));
    }

    [Theory]
    [InlineData("\n", 4_000_000, 1, "has more than the limit of 4000000 lines\n")]
    [InlineData("#", 1_048_577, 1, ":3: this line is longer than the limit of 1048576 characters\n")]
    [InlineData("Unknown=1\n", 150, 0, ":103: and 50 more problems from here on\n")]
    public async Task Lines_and_warnings_have_limits(string part, int count, int code, string ending)
    {
        await File.WriteAllTextAsync(UnitPath, "[Service]\nExecStart=/bin/true\n" + string.Concat(Enumerable.Repeat(part, count)), Cancel);

        Assert.Equal(code, await RunAsync(_screen.Context, "submit", UnitPath));
        Assert.EndsWith(ending, _screen.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("unitd", "--address")]
    [InlineData("coreos-cloudinit", "--validate", "--from-file")]
    public async Task Unitd_and_cloudinit_send_no_control_character_to_a_terminal(params string[] command)
    {
        string path = Path.Combine(_directory, Controls);
        await File.WriteAllTextAsync(path, "#cloud-config\nhostname: \"a\\e]0;title\\a\"\n", Cancel);
        var context = OnTerminal with { InvokedAs = "coreutil" };

        Assert.NotEqual(0, await Multicall.RunAsync(AppletTable.All, context, [.. command, path], Cancel));
        Assert.Contains("a?]0;title?", _screen.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_reason_stays_in_its_row()
    {
        var row = new ListUnitsCommand.Row(new("web.service", "", "", "", "pending", ""), "needs\nn=2");

        Assert.Equal("needs n=2", ListUnitsCommand.Columns([], isFull: false)["reason"](row));
    }

    [Fact]
    public async Task An_endless_file_is_refused_at_its_limit()
    {
        File.CreateSymbolicLink(UnitPath, "/dev/zero");

        Assert.Equal(1, await RunAsync(_screen.Context, "submit", UnitPath));
        Assert.EndsWith($"{UnitPath} is larger than the limit of 16 MiB\n", _screen.Error, StringComparison.Ordinal);

        var verified = await ProgramRun.OfAsync($"unitctl verify {UnitPath}");
        Assert.Equal(new(1, "", $"unitctl: {UnitPath} is larger than the limit of 16 MiB\n"), verified);

        var daemon = await ProgramRun.OfAsync($"fleetd --config {UnitPath}");
        Assert.Contains("larger than the limit of 64 MiB", daemon.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("cat web")]
    [InlineData("status web")]
    [InlineData("journal web")]
    [InlineData("list-unit-files --fields=unit,desc --no-legend")]
    public async Task A_terminal_gets_no_control_character_of_a_unit(string command)
    {
        _api.Add("web.service", "launched", $"[Unit]\nDescription={Controls}\n");
        _api.Status = $"web.service - {Controls}\n";
        _api.OpenJournal = (_, _) => ((string[])[Controls]).ToAsyncEnumerable();

        Assert.Equal(0, await RunAsync(OnTerminal, command.Split(' ')));
        Assert.Contains("a?]0;title?", _screen.Output, StringComparison.Ordinal);
        Assert.DoesNotContain(_screen.Output, letter => char.IsControl(letter) && letter != '\n');
    }

    [Fact]
    public async Task A_terminal_keeps_the_colours_of_fleetctl_and_a_pipe_gets_all_characters()
    {
        _api.Add("web.service", "launched", $"[Unit]\nDescription={Controls}\n");

        await RunAsync(OnTerminal, "list-units");
        await RunAsync(_screen.Context, "cat", "web");

        Assert.Contains("\e[32mactive\e[0m", _screen.Output, StringComparison.Ordinal);
        Assert.EndsWith($"Description={Controls}\n", _screen.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_terminal_gets_no_control_character_in_a_warning()
    {
        await File.WriteAllTextAsync(UnitPath, $"[Service]\nExecStart=/bin/true\n{Controls}=1\n", Cancel);

        await RunAsync(OnTerminal, "submit", UnitPath);
        var verified = await ProgramRun.OfAsync($"unitctl verify {UnitPath}", new Terminal(200, HasColour: true));

        Assert.Contains("a?]0;title?b?2J", _screen.Error, StringComparison.Ordinal);
        Assert.Contains("a?]0;title?b?2J", verified.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_shell_passes_on_each_word_unchanged()
    {
        var random = new Random(1);
        string[] words = [.. Enumerable.Range(0, 100).Select(_ => random.GetString("aä $`'\"\\;*!#~%\n\t", random.Next(5))), "a$HOME"];
        string forward = new SshSettings { Tunnel = "b" }.SocketThroughTunnel("/srv/my cluster/$a.sock")[^1];
        string script = $"fleetctl() {{ printf '%s|' \"$@\"; }}; {MachineCommands.LineOf(["fleetctl", .. words])}; {forward}";

        using var shell = Process.Start(new ProcessStartInfo("/bin/sh", ["-c", script]) { RedirectStandardOutput = true })!;

        Assert.Equal($"{string.Join('|', words)}|fd-forward|/srv/my cluster/$a.sock|", await shell.StandardOutput.ReadToEndAsync(Cancel));
    }

    [Fact]
    public void The_known_hosts_file_stays_one_path_for_ssh()
    {
        var words = new SshSettings { KnownHostsFile = "/my files/100%", Tunnel = "b" }.CommandOn(new("core", "h", 22), false, false, "");

        Assert.Contains("UserKnownHostsFile=\"/my files/100%%\"", words);
        Assert.Contains(words, word => word.Contains("'UserKnownHostsFile=\"/my files/100%%%%\"'", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_wait_for_many_units_has_few_open_requests()
    {
        string[] names = [.. Enumerable.Range(0, 100).Select(number => $"u{number}.service")];
        Array.ForEach(names, name => _api.Add(name, "loaded", "[Service]\nExecStart=/a\n"));
        var answers = new TaskCompletionSource();
        int requests = 0;
        _api.BeforeFinding = () =>
        {
            Interlocked.Increment(ref requests);
            return answers.Task;
        };
        var waiter = new UnitWaiter(_api, _screen.Context);

        var waiting = waiter.TryAllAsync(names, name => waiter.WaitForStateAsync(name, "loaded", new(0, false), Cancel), Cancel);
        Assert.Equal(UnitWaiter.MostRequests, requests);
        answers.SetResult();

        Assert.True(await waiting);
        Assert.Equal(names.Length, _screen.Output.Count(letter => letter == '\n'));
    }

    private Task<int> RunAsync(AppletContext context, params string[] arguments)
    {
        var parsed = FleetctlApplet.CreateCommand(new(context with { Time = new EagerTime() }) { Api = _api }).Parse(arguments);
        Assert.Empty(parsed.Errors);
        return ((AsynchronousCommandLineAction)parsed.Action!).InvokeAsync(parsed, Cancel);
    }
}
