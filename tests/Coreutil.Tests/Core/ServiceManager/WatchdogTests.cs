using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Core.ServiceManager;

namespace Coreutil.Tests.Core.ServiceManager;

// sd_watchdog_enabled(3), and "The watchdog" in etcd(1).
public sealed class WatchdogTests : IDisposable
{
    private const string Feed = "WATCHDOG_USEC=16000000\nWATCHDOG=1";
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(2);

    private readonly string _directory = Directory.CreateTempSubdirectory("watchdog").FullName;
    private readonly Socket _manager = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
    private readonly SteppedTime _time = new();

    public WatchdogTests() => _manager.Bind(new UnixDomainSocketEndPoint($"{_directory}/s"));

    public void Dispose()
    {
        _manager.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData("COREUTIL_WATCHDOG_SEC=16", true)]
    [InlineData("COREUTIL_WATCHDOG_SEC=16 SYSTEMD_EXEC_PID=own", true)]
    [InlineData("COREUTIL_WATCHDOG_SEC=16 SYSTEMD_EXEC_PID=0", false)]
    [InlineData("COREUTIL_WATCHDOG_SEC=0", false)]
    [InlineData("COREUTIL_WATCHDOG_SEC=5 WATCHDOG_USEC=16000000 WATCHDOG_PID=own", true)]
    [InlineData("WATCHDOG_USEC=16000000 WATCHDOG_PID=0", false)]
    [InlineData("SYSTEMD_EXEC_PID=own", false)]
    public async Task Only_the_main_process_of_a_unit_that_asks_for_it_turns_the_watchdog_on(string variables, bool isOn)
    {
        await using var watchdog = Start(variables);

        Assert.Equal(isOn ? [Feed] : [], Receive());
    }

    [Theory]
    [InlineData(true, false, true)]
    [InlineData(false, true, true)]
    [InlineData(false, false, false)]
    public async Task A_program_is_fed_while_it_is_alive_or_waits_for_the_disk(bool isAlive, bool waitsForDisk, bool isFed)
    {
        await using var watchdog = Start();
        (watchdog.IsAlive, watchdog.WaitsForDisk) = (() => isAlive, () => waitsForDisk);
        Receive();

        _time.Advance(2 * _period);
        Assert.Equal(isFed ? [Feed, Feed] : [], Receive());

        watchdog.IsAlive = () => true;
        _time.Advance(_period);
        Assert.Equal([Feed], Receive());
    }

    [Fact]
    public async Task The_end_of_the_program_turns_the_watchdog_off()
    {
        await Start().DisposeAsync();
        _time.Advance(_period);

        Assert.Equal([Feed, "WATCHDOG_USEC=0"], Receive());
    }

    [Fact]
    public async Task A_manager_that_reads_nothing_blocks_no_thread()
    {
        const int Feeds = 5000;
        await using var watchdog = Start();

        await Task.Run(() => _time.Advance(Feeds * _period), TestContext.Current.CancellationToken).Soon();

        Assert.InRange(Receive().Count, 1, Feeds - 1);
        _time.Advance(_period);
        Assert.Equal([Feed], Receive());
    }

    [Theory]
    [InlineData("7 (etcd) D 1 7", true)]
    [InlineData("7 (a) D (b) S 1 7", false)]
    public void The_kernel_says_whether_a_thread_waits_for_the_disk(string stat, bool waits)
    {
        // The thread 6 has just ended.
        Directory.CreateDirectory($"{_directory}/6");
        File.WriteAllText($"{Directory.CreateDirectory($"{_directory}/7").FullName}/stat", stat);

        Assert.Equal(waits, OwnThreads.AnyWaitsForDisk(_directory));
    }

    private Watchdog Start(string variables = "COREUTIL_WATCHDOG_SEC=16")
    {
        var environment = variables.Replace("own", $"{Environment.ProcessId}", StringComparison.Ordinal).Split(' ')
            .Select(variable => variable.Split('=')).ToDictionary(pair => pair[0], pair => pair[1]);
        environment["NOTIFY_SOCKET"] = $"{_directory}/s";
        return Watchdog.Start(environment.GetValueOrDefault, _time);
    }

    private List<string> Receive()
    {
        var messages = new List<string>();
        byte[] buffer = new byte[100];
        while (_manager.Available > 0)
        {
            messages.Add(Encoding.UTF8.GetString(buffer, 0, _manager.Receive(buffer)));
        }

        return messages;
    }
}
