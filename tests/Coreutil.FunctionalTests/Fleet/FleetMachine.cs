using System.Globalization;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>A fleetd with its own supervisor and its own directory. Several of them form a fleet on one host.</summary>
internal sealed class FleetMachine : IAsyncDisposable
{
    private readonly string _directory;
    private readonly string[] _arguments;
    private Daemon? _daemon;
    private string _ended = "";

    public FleetMachine(string directory, string id, string etcd, params string[] arguments)
    {
        (_directory, Id) = (directory, id);
        Port = FreePorts.Next();
        Directory.CreateDirectory(directory);
        _arguments =
        [
            $"--etcd-servers={etcd}", $"--machine-id={id}", "--public-ip=127.0.0.1", $"--state-dir={directory}", "--unit-manager=embedded", "--agent-ttl=3s",
            "--engine-reconcile-interval=0.5", "--leave-running=true", $"--listen=unix://{Socket},http://127.0.0.1:{Port.ToString(CultureInfo.InvariantCulture)}?insecure=true",
            .. arguments,
        ];
    }

    public string Id { get; }

    public int Port { get; }

    /// <summary>Gives fleetd a host name of its own, which needs root. Null: it has the name of this host.</summary>
    public string? HostName { get; init; }

    /// <summary>Further variables of fleetd, as <c>NAME=VALUE</c>.</summary>
    public string[] Variables { get; init; } = [];

    public string Socket => Path.Combine(_directory, "fleet.sock");

    public string Log => _daemon?.Log ?? _ended;

    public Daemon Process => _daemon ?? throw new InvalidOperationException("not started");

    /// <summary>The IDs of unitd's processes.</summary>
    public string[] SupervisorPids => UnitdPids(_directory);

    public async Task StartAsync(params string[] arguments)
    {
        string[] naming = HostName is null ? [] : ["unshare", "--uts", "sh", "-ec", "hostname \"$0\"; exec \"$@\"", HostName];
        string[] command = [.. naming, "env", .. Variables, Published.Link("fleetd"), .. _arguments, .. arguments];
        _daemon = await Daemon.StartAsync(command[0], command[1..], () => Task.FromResult(File.Exists(Socket)));
    }

    /// <summary>Waits until the cluster knows the machine. The machine's own API reports this.</summary>
    public Task UntilRegisteredAsync() => Process.UntilAsync(
        async () => (await FleetctlAsync("list-machines", "--no-legend", "--full", "--fields=machine")).Output.Contains(Id, StringComparison.Ordinal),
        TimeSpan.FromSeconds(60),
        "the machine does not register");

    public Task<Outcome> FleetctlAsync(params string[] arguments) => Published.RunAsync(
        Published.Link("fleetctl"), arguments, environment: new Dictionary<string, string> { ["FLEETCTL_ENDPOINT"] = $"unix://{Socket}" });

    /// <summary>Ends only fleetd. The units keep running.</summary>
    public async Task<int> EndAsync(string signal)
    {
        int code = await Process.EndAsync(signal);
        await Process.DisposeAsync();
        _ended = Process.Log;
        _daemon = null;
        return code;
    }

    /// <summary>The main processes of the units on this machine, by unit.</summary>
    public async Task<SortedDictionary<string, string>> MainPidsAsync(params string[] units)
    {
        var pids = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (string unit in units)
        {
            var shown = await Published.RunAsync(Published.Binary, ["unitctl", "--state-dir", Path.Combine(_directory, "unitd"), "show", "-p", "MainPID", unit]);
            if (shown.Output.Trim().Replace("MainPID=", "", StringComparison.Ordinal) is { Length: > 0 } pid and not "0")
            {
                pids[$"{Id}/{unit}"] = pid;
            }
        }

        return pids;
    }

    public async ValueTask DisposeAsync()
    {
        if (_daemon is not null)
        {
            await _daemon.DisposeAsync();
        }

        // The supervisor and the units are separate processes. The test ends both.
        if (File.Exists(Path.Combine(_directory, "unitd", "unitd.sock")))
        {
            _daemon = await Daemon.StartAsync(
                Published.Link("fleetd"), [.. _arguments, "--leave-running=false", "--disable-engine=true"], () => Task.FromResult(File.Exists(Socket)));
            await _daemon.EndAsync("TERM");
            await _daemon.DisposeAsync();
        }

        await EndSupervisorAsync(_directory);
    }

    /// <summary>Ends the supervisor that a fleetd with this state directory has started, and its units.</summary>
    public static async Task EndSupervisorAsync(string directory)
    {
        foreach (string pid in UnitdPids(directory))
        {
            await Published.SignalAsync("TERM", pid);
        }

        // The supervisor still writes to the directory, which the test deletes next.
        for (int attempt = 0; attempt < 300 && UnitdPids(directory).Length > 0; attempt++)
        {
            await Task.Delay(100);
        }
    }

    private static string[] UnitdPids(string directory) =>
    [
        .. Directory.GetDirectories("/proc").Where(process => int.TryParse(Path.GetFileName(process), NumberStyles.None, CultureInfo.InvariantCulture, out _))
            .Where(process => CommandLine(process).Contains($"--state-dir\0{Path.Combine(directory, "unitd")}\0", StringComparison.Ordinal))
            .Select(process => Path.GetFileName(process)),
    ];

    private static string CommandLine(string process)
    {
        try
        {
            return File.ReadAllText(Path.Combine(process, "cmdline"));
        }
        catch (IOException)
        {
            return "";
        }
    }
}
