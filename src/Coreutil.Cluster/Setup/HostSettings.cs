using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Setup;

/// <summary>The administrator's settings of the services. In the lines of variables, a later one has priority.</summary>
/// <param name="FleetFile">The text of fleet.conf.</param>
internal sealed record HostSettings(string StoreVariables, string FleetVariables, string FleetFile)
{
    public const string Fence = "FLEET_FENCE";

    private const string ProtectedKeys = "ETCD_PROTECTED_KEYS";
    private const string FenceMargin = "FLEET_FENCE_MARGIN";

    private static readonly string[] _readOptions =
    [
        "units_directory", "state_dir", "etcd_key_prefix", "secret_key_file", "fetch_dir", "fence", "fence_margin", "socket_group",
        "container_engine", "docker_endpoint",
    ];

    /// <summary>The directories of etcd.</summary>
    public EtcdConfig Store => new()
    {
        DataDirectory = VariableLines.Get(StoreVariables, "ETCD_DATA_DIR") ?? InstalledServices.StoreDirectory,
        WalDirectory = VariableLines.Get(StoreVariables, "ETCD_WAL_DIR") ?? "",
    };

    public bool ClosesV2 => GoFlags.ParseBoolean(VariableLines.Get(StoreVariables, "ETCD_ENABLE_V2") ?? "") == false;

    /// <summary>Has only the variables that the commands need, so that <c>coreutil setup</c> can replace an invalid other one.</summary>
    public FleetConfig Fleet
    {
        get
        {
            var config = FleetConfigReader.Read(FleetFile, FleetConfig.DefaultFile, Find, new Dictionary<string, string>());
            string metrics = VariableLines.Get(FleetVariables, "FLEET_METRICS_LISTEN") ?? "";
            return MetricsAddress.TryParse(metrics, out var endpoint, out _) ? config with { MetricsListen = endpoint } : config;

            string? Find(string name) =>
                _readOptions.Select(FleetConfigReader.VariableOf).Contains(name) ? VariableLines.Get(FleetVariables, name) : null;
        }
    }

    /// <summary>Null unless the settings turn on a valid ingress.</summary>
    public string? IngressOptions
    {
        get
        {
            var values = ReadValues();
            var given = IngressConfig.Options.Select(option => (option.Name, Variable: FleetConfigReader.VariableOf(option.Name)))
                .Where(option => values.ContainsKey(option.Variable))
                .ToDictionary(option => option.Name, option => values[option.Variable]);
            try
            {
                return IngressConfig.Of(given) is { IsEnabled: true } ingress ? ingress.FormatOptions() : null;
            }
            catch (FleetStartException)
            {
                return null;
            }
        }
    }

    public Protection Protection => Protection.Of(VariableLines.Get(StoreVariables, ProtectedKeys) ?? "", Fleet);

    /// <summary>Reads the files of this machine, and the variables of its units.</summary>
    public static async Task<HostSettings> ReadAsync(CancellationToken cancel)
    {
        var files = ReadFiles("/");
        return files with
        {
            StoreVariables = $"{await ReadUnitAsync(DaemonUnits.Etcd, cancel)}\n{files.StoreVariables}",
            FleetVariables = $"{await ReadUnitAsync(DaemonUnits.Fleet, cancel)}\n{files.FleetVariables}",
        };
    }

    /// <param name="root">The root directory of a machine, or the folder of a backup that has the same files.</param>
    public static HostSettings ReadFiles(string root) => new(
        VariableLines.Read(Path.Join(root, InstalledServices.StoreVariables)),
        VariableLines.Read(Path.Join(root, InstalledServices.FleetVariables)),
        VariableLines.Read(Path.Join(root, FleetConfig.DefaultFile)));

    /// <summary>Returns the variables that add a protection to these settings.</summary>
    public IEnumerable<(string File, string Name, string Value)> VariablesFor(Protection wanted)
    {
        var missing = wanted.Beyond(Protection);
        if (missing.Keys.Length > 0)
        {
            string present = VariableLines.Get(StoreVariables, ProtectedKeys) ?? Protection.KeysOfFleet;
            yield return (InstalledServices.StoreVariables, ProtectedKeys, string.Join(',', missing.Keys.Prepend(present)));
        }

        if (missing.FenceMargin is { } margin)
        {
            yield return (InstalledServices.FleetVariables, FenceMargin, GoDuration.Format(margin));
            yield return (InstalledServices.FleetVariables, Fence, "true");
        }
    }

    /// <summary>Names the settings that the other machine lacks, or has with another value. A restore applies the protection.</summary>
    public string[] FindMissingIn(HostSettings other)
    {
        string[] applied = Protection.FenceMargin is null ? [] : [Fence, FenceMargin];
        applied = Protection.Keys.Length == 0 ? applied : [.. applied, ProtectedKeys];
        var theirs = other.ReadValues();
        var differing = ReadValues().Where(setting => setting.Value != theirs.GetValueOrDefault(setting.Key, ""));
        return [.. differing.Select(setting => setting.Key).Except(applied)];
    }

    /// <summary>Returns a warning about the ingress that fleetd will have with these flags, or null.</summary>
    public string? FindIngressMistake(IReadOnlyDictionary<string, string> flags)
    {
        try
        {
            return FleetConfigReader.Read(FleetFile, FleetConfig.DefaultFile, Find, flags).Ingress.FindMistake();
        }
        catch (FleetStartException invalid)
        {
            return invalid.Message;
        }

        string? Find(string name) => name is "FLEET_ACME_EMAIL" or "FLEET_ACME_URL" ? VariableLines.Get(FleetVariables, name) : null;
    }

    private static async Task<string> ReadUnitAsync(string service, CancellationToken cancel) =>
        string.Join('\n', await HostPrograms.ReadWordsAsync("systemctl", ["show", "--property=Environment", "--value", service], cancel));

    private static IEnumerable<(string Name, string Value)> Assignments(string text) =>
        from line in text.Split('\n')
        let halves = line.Split('=', 2, StringSplitOptions.TrimEntries)
        where halves is [[_, ..], _] && halves[0].All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '_')
        select (halves[0], halves[1].Trim('"', '\''));

    /// <summary>An option of fleet.conf gets the name of its variable.</summary>
    private SortedDictionary<string, string> ReadValues()
    {
        var values = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var options = Assignments(FleetFile).Select(option => (FleetConfigReader.VariableOf(option.Name), option.Value));
        foreach (var (name, value) in options.Concat(Assignments($"{StoreVariables}\n{FleetVariables}")))
        {
            values[name] = value;
        }

        return values;
    }
}
