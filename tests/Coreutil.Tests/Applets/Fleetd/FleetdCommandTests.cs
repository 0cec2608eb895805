using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Coreutil.Applets.Fleetd;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Settings;
using Coreutil.Supervisor;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Units.Systemd;

namespace Coreutil.Tests.Applets.Fleetd;

// The daemon from the operator's view: command line, configuration, signals and log.
public sealed class FleetdCommandTests : IAsyncLifetime
{
    private const int HangUp = 1;
    private const int User = 10;

    // A signal that arrives before the daemon handles it must not end the test process.
    private static readonly PosixSignalRegistration[] _guards =
        [.. ((PosixSignal[])[PosixSignal.SIGHUP, (PosixSignal)User]).Select(signal => PosixSignalRegistration.Create(signal, received => received.Cancel = true))];

    private readonly FakeMachine _machine = new();
    private readonly string _directory = Directory.CreateTempSubdirectory("fleetd").FullName;
    private readonly SharedText _output = new();
    private readonly SharedText _error = new();
    private readonly AppletContext _context;
    private LoopbackServer? _store;

    public FleetdCommandTests()
    {
        Assert.NotEmpty(_guards); // creates the guards
        _context = new()
        {
            Out = _output,
            Error = _error,
            In = TextReader.Null,
            InvokedAs = "fleetd",
            ExecutablePath = "/none/coreutil",
            Environment = [],
        };
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string ConfigFile => Path.Combine(_directory, "fleet.conf");

    public async ValueTask InitializeAsync() => _store = await FakeKeysServer.StartAsync(_machine.Keys);

    public async ValueTask DisposeAsync()
    {
        await _store!.DisposeAsync();
        await _machine.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task Each_SIGHUP_reloads_the_configuration_and_an_invalid_one_changes_nothing()
    {
        Assert.SkipWhen(IsIgnored(HangUp), "this process ignores SIGHUP, as below nohup");
        await using var unitd = new MemoryUnitd(Path.Combine(_directory, "unitd"));
        using var client = new FleetApiClient(new($"unix://{_directory}/fleet.sock"));
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        Configure("verbosity=0\nmetadata=disk=hdd\nleave_running=true\nagent-ttl=50s");
        var options = ImmutableDictionary<string, string>.Empty.Add("machine_id", "m1");
        var running = FleetdCommand.RunAsync(_context, new(ConfigFile, IsVersionAsked: false, options), stop.Token);
        await client.UntilServingAsync(machine => machine.Metadata["disk"] == "hdd");
        Assert.Equal(1, Count($"WARN fleetd: {ConfigFile}:11: unknown option \"agent-ttl\" has no effect: write agent_ttl="));
        Assert.DoesNotContain("DEBUG", _error.ToString(), StringComparison.Ordinal);

        foreach (string disk in (string[])["ssd", "tape"])
        {
            Configure($"verbosity=1\nmetadata=disk={disk}");
            await SignalUntilAsync(HangUp, () => Count($"Reloading configuration from {ConfigFile}") > 0);
            await client.UntilServingAsync(machine => machine.Metadata["disk"] == disk);
            await Eventually.IsTrueAsync(() => Count("DEBUG fleetd: HTTP GET /fleet/v1/machines") > 0, "the new verbosity does not count");

            Configure("verbosity=much");
            await SignalUntilAsync(HangUp, () => Count("ERROR fleetd: Configuration not reloaded, the one before stays in use") > 0);
            await client.UntilServingAsync(machine => machine.Metadata["disk"] == disk);
            _error.Clear();
        }

        Configure("verbosity=0\nmetdata=a=b");
        await SignalUntilAsync(HangUp, () => Count("Restarting server components") > 0 && Count(":9: unknown option \"metdata\"") > 0);
        await client.UntilServingAsync(machine => machine.Metadata.IsEmpty);
        await SignalUntilAsync(User, () => _output.ToString().Contains("\"MachineID\": \"m1\"", StringComparison.Ordinal));

        await stop.CancelAsync();
        Assert.Equal(0, await running.Soon());
        Assert.Equal(1, Count("Gracefully shutting down"));
        Assert.Null(_machine.Keys[_machine.Layout.MachineObject("m1")]);
    }

    [Theory]
    [InlineData("-version", 0, "fleetd version 1.0.0\n", "")]
    [InlineData("version", 0, "fleetd version 1.0.0\n", "")]
    [InlineData("--help", 0, "Usage of fleetd:\n", "")]
    [InlineData("word", 1, "", "unexpected argument: word\nUsage of fleetd:\n")]
    [InlineData("-nonsense", 1, "", "flag provided but not defined: -nonsense\nUsage of fleetd:\n")]
    [InlineData("-config /none/at/all", 1, "", "fleetd: cannot read the configuration /none/at/all: ")]
    [InlineData("--token-limit=0", 1, "", "fleetd: --token-limit: \"0\" is not a number from 1 to 65535")]
    [InlineData("--token-limit=0 --token-limit=many", 1, "", "fleetd: --token-limit: \"many\" is not a number")] // the last one counts
    public async Task A_command_line_is_read_as_upstream_fleetd_reads_it(string arguments, int code, string output, string error)
    {
        Assert.Equal(code, await Multicall.RunAsync(AppletTable.All, _context, ["fleetd", .. arguments.Split(' ')], Cancel));
        Assert.StartsWith(output, _output.ToString(), StringComparison.Ordinal);
        Assert.StartsWith(error, _error.ToString(), StringComparison.Ordinal);
        Assert.Equal((output.Length == 0, error.Length == 0), (_output.ToString().Length == 0, _error.ToString().Length == 0));
    }

    [Theory]
    [InlineData(UnitManagerKind.Embedded, true, false)]
    [InlineData(UnitManagerKind.Systemd, false, true)]
    [InlineData(UnitManagerKind.Auto, true, true)] // an explicit request for the user's systemd is enough
    public async Task The_configuration_selects_the_unit_manager(UnitManagerKind kind, bool isUser, bool isSystemd)
    {
        var manager = LocalUnitManager.Choose(_context, new() { UnitManager = kind, SystemdUser = isUser, StateDirectory = _directory });

        Assert.Equal(isSystemd ? typeof(SystemdUnitManager) : typeof(UnitdClient), manager.GetType());
        await ((manager as IAsyncDisposable)?.DisposeAsync() ?? default);
    }

    private int Count(string words) => _error.ToString().Split(words).Length - 1;

    private void Configure(string lines) => File.WriteAllText(ConfigFile, $"""
        etcd_servers={_store!.Url}
        etcd_request_timeout=10
        state_dir={_directory}
        listen=unix://{_directory}/fleet.sock
        docker_endpoint=unix://{_directory}/docker.sock
        unit_manager=embedded
        public_ip=127.0.0.1
        {lines}
        """);

    private static bool IsIgnored(int signal)
    {
        string mask = File.ReadLines("/proc/self/status").First(line => line.StartsWith("SigIgn:", StringComparison.Ordinal)).Split('\t')[1];
        return (Convert.ToUInt64(mask, 16) >> (signal - 1) & 1) == 1;
    }

    /// <summary>Repeats the signal, because the daemon begins to handle signals a moment after its API answers.</summary>
    private static Task SignalUntilAsync(int signal, Func<bool> isReached)
    {
        int looks = 0;
        return Eventually.IsTrueAsync(
            () =>
            {
                if (looks++ % 500 == 0)
                {
                    Assert.Equal(0, LibC.Kill(Environment.ProcessId, signal));
                }

                return isReached();
            },
            "the signal does nothing");
    }
}
