using System.Collections.Immutable;
using System.Globalization;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>The etcd of a fleet.</summary>
public enum StoreKind
{
    /// <summary>coreutil's etcd, with the v2 API.</summary>
    BuiltIn,

    /// <summary>Debian's etcd 3.4, which offers only the v3 API by default.</summary>
    Etcd3,

    /// <summary>The same with etcd 3.5.</summary>
    Etcd35,
}

/// <summary>An etcd and three machines of a fleet, all on this host. The etcd can be stopped and started again.</summary>
internal sealed class FleetCluster : IAsyncDisposable
{
    private static readonly string[] _arguments = ["--heartbeat-interval", "100", "--election-timeout", "1000"];
    private readonly TemporaryDirectory _directory;
    private readonly int _port = FreePorts.Next();
    private Daemon? _etcd;

    private readonly StoreKind _store;

    private FleetCluster(TemporaryDirectory directory, StoreKind store) => (_directory, _store) = (directory, store);

    public ImmutableArray<FleetMachine> Machines { get; private set; } = [];

    public string Etcd => string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{_port}");

    public FleetMachine this[int number] => Machines[number];

    public static Task<FleetCluster> StartAsync(TemporaryDirectory directory, int machines = 3, params string[] arguments) =>
        StartAsync(directory, StoreKind.BuiltIn, machines, arguments);

    public static Task<FleetCluster> StartAsync(
        TemporaryDirectory directory, StoreKind store, int machines = 3, params string[] arguments) =>
        StartAsync(directory, store, machines, hasNames: false, arguments);

    /// <summary>If the test runs as root, the machines have the host names n1, n2 and so on.</summary>
    public static Task<FleetCluster> StartNamedAsync(TemporaryDirectory directory, int machines, params string[] arguments) =>
        StartAsync(directory, StoreKind.BuiltIn, machines, hasNames: Environment.IsPrivilegedProcess, arguments);

    private static async Task<FleetCluster> StartAsync(
        TemporaryDirectory directory, StoreKind store, int machines, bool hasNames, string[] arguments)
    {
        var cluster = new FleetCluster(directory, store);
        await cluster.StartEtcdAsync();
        cluster.Machines =
        [
            .. Enumerable.Range(1, machines).Select(number => new FleetMachine(
                directory[$"m{number}"], string.Create(CultureInfo.InvariantCulture, $"{number}{new string('a', 31)}"), cluster.Etcd,
                [$"--metadata=number={number}", .. arguments])
            {
                HostName = hasNames ? $"n{number}" : null,
            }),
        ];
        foreach (var machine in cluster.Machines)
        {
            await machine.StartAsync();
        }

        foreach (var machine in cluster.Machines)
        {
            await machine.UntilRegisteredAsync();
        }

        return cluster;
    }

    public async Task StartEtcdAsync()
    {
        if (_store == StoreKind.BuiltIn)
        {
            (_etcd, _) = await Daemon.StartEtcdAsync(_directory["etcd"], _port, _arguments);
            return;
        }

        var version = _store == StoreKind.Etcd35 ? EtcdVersion.V35 : EtcdVersion.V34;
        (_etcd, _) = await Daemon.StartAsync(new DebianEtcd(version) { Url = Etcd }, _directory["etcd"]);
    }

    /// <summary>Stops etcd for a while. Its connections stay open, and it answers nothing.</summary>
    public async Task PauseEtcdAsync(TimeSpan pause)
    {
        await _etcd!.SignalAsync("STOP");
        await Task.Delay(pause);
        await _etcd.SignalAsync("CONT");
    }

    public async Task KillEtcdAsync()
    {
        await _etcd!.EndAsync("KILL");
        await _etcd.DisposeAsync();
    }

    public async Task<string> WriteUnitAsync(string name, string text)
    {
        await File.WriteAllTextAsync(_directory[name], text);
        return _directory[name];
    }

    /// <summary>Waits until list-units on the first machine prints exactly these lines of unit, machine and state.</summary>
    public Task UntilUnitsAsync(string[] lines, int seconds = 60) => Machines[0].Process.UntilAsync(
        async () => (await Machines[0].FleetctlAsync("list-units", "--no-legend", "--full", "--fields=unit,machine,active")).Output
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => string.Join(' ', line.Split('\t', StringSplitOptions.RemoveEmptyEntries)))
            .SequenceEqual(lines),
        TimeSpan.FromSeconds(seconds),
        $"the units are not {string.Join(", ", lines)}");

    public async Task<SortedDictionary<string, string>> MainPidsAsync(params string[] units)
    {
        var all = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (var machine in Machines)
        {
            foreach (var (unit, pid) in await machine.MainPidsAsync(units))
            {
                all[unit] = pid;
            }
        }

        return all;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var machine in Machines)
        {
            await machine.DisposeAsync();
        }

        if (_etcd is not null)
        {
            await _etcd.DisposeAsync();
        }
    }
}
