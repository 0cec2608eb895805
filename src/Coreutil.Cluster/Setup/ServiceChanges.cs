using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Setup;

/// <summary>
/// Finds what a run of <c>coreutil setup</c> must still do. After a start it records a checksum of all that the service has read, so a
/// later run also sees the administrator's edits, and the work that an interrupted run has left.
/// </summary>
/// <param name="executable">The binary that the services should run.</param>
internal sealed class ServiceChanges(ClusterDirectory cluster, string executable)
{
    private readonly Lazy<string> _program = new(() => SumOf(executable));

    public SystemdHost Systemd { get; init; } = SystemdHost.Local;

    private string UnitDirectory => $"{Systemd.Root}/etc/systemd/system";

    /// <summary>Returns the unit with only the command that it needs, or null if it is as it should be.</summary>
    /// <param name="isCurrent">The service runs with the present program and settings.</param>
    internal static ConfigUnit? Reduce(ConfigUnit unit, bool isWritten, bool isEnabled, bool isRunning, bool isCurrent)
    {
        bool needsCommand = unit.Command switch
        {
            "" => false,
            "restart" => !(isWritten && isCurrent),
            "start" => !isRunning,
            "stop" => isRunning,
            _ => true,
        };
        if (needsCommand)
        {
            return unit;
        }

        return isWritten && (isEnabled || !unit.IsEnabled) ? null : unit with { Command = "" };
    }

    public bool IsProgram(string path) => SumOf(path) == _program.Value;

    /// <summary>Leaves out the units and the commands that would change nothing.</summary>
    public async Task<ImmutableArray<ConfigUnit>> ReduceAsync(IEnumerable<ConfigUnit> units, CancellationToken cancel) =>
        [.. (await Task.WhenAll(units.Select(unit => ReduceAsync(unit, cancel)))).OfType<ConfigUnit>()];

    /// <summary>Call it when the service is known to work.</summary>
    public async Task RecordAsync(string service, CancellationToken cancel)
    {
        string sum = SumOfSettings(service, (await ShowAsync(service, cancel))["MainPID"].FirstOrDefault());
        if (SmallFile.TryReadText(RecordOf(service)) != sum)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(RecordOf(service))!, PrivateFiles.DirectoryMode);
            AtomicFile.WriteAllText(RecordOf(service), sum);
        }
    }

    private async Task<ConfigUnit?> ReduceAsync(ConfigUnit unit, CancellationToken cancel)
    {
        var state = await ShowAsync(unit.Name, cancel);
        string? process = state["MainPID"].FirstOrDefault();
        bool isRunning = state["ActiveState"].FirstOrDefault() is not ("inactive" or "failed");
        bool isCurrent = state["ActiveState"].Contains("active")
            && SmallFile.TryReadText(RecordOf(unit.Name)) == SumOfSettings(unit.Name, process)
            && IsProgram($"{Systemd.Root}/proc/{process}/exe");
        return Reduce(unit, IsWritten(unit), state["UnitFileState"].Contains("enabled"), isRunning, isCurrent);
    }

    private async Task<ILookup<string, string>> ShowAsync(string unit, CancellationToken cancel)
    {
        string[] lines = await Systemd.AskAsync(["show", "-p", "MainPID,ActiveState,UnitFileState", unit], cancel);
        return lines.Select(line => line.Split('=')).ToLookup(halves => halves[0], halves => halves[^1]);
    }

    private bool IsWritten(ConfigUnit unit) =>
        (unit.Content.Length == 0 || SmallFile.TryReadText($"{UnitDirectory}/{unit.Name}") == unit.Content)
        && unit.DropIns.All(file => SmallFile.TryReadText($"{UnitDirectory}/{unit.Name}.d/{file.Name}") == file.Content);

    private string RecordOf(string service) => $"{cluster.Location}-started/{service}";

    /// <summary>The variables of the process count too, because it may have been restarted with an edit that was undone since.</summary>
    private string SumOfSettings(string service, string? process)
    {
        string root = Systemd.Root;
        string[] keys = [cluster.Tls.CertificateFile, cluster.Tls.TrustedCaFile, cluster.RosterPath];
        string[] places = service switch
        {
            DaemonUnits.Etcd => [root + InstalledServices.StoreVariables, .. keys],
            DaemonUnits.Fleet => [root + InstalledServices.FleetVariables, root + FleetConfig.DefaultFile, cluster.EtcdDirectory, .. keys],
            _ => [$"{root}/etc/confd/confd.toml", $"{root}/etc/confd/conf.d", cluster.EtcdDirectory],
        };
        var files = places.Concat(Requirements.PlacesOf(service).Select(place => root + place))
            .SelectMany(place => PrivateFiles.List(place).Select(name => $"{place}/{name}").Append(place))
            .Where(File.Exists);

        // The first member gets ETCD_INITIAL_CLUSTER with its next start, and needs it only after a loss of its data.
        var variables = (SmallFile.TryReadText($"{root}/proc/{process}/environ") ?? "").Split('\0')
            .Where(variable => variable.Split('_')[0] is "ETCD" or "FLEET" or "CONFD")
            .Where(variable => !variable.StartsWith("ETCD_INITIAL_CLUSTER", StringComparison.Ordinal));
        var lines = files.Select(file => $"{file} {SumOf(file)}").Concat(variables).Order(StringComparer.Ordinal);
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', lines))));
    }

    private static string SumOf(string path)
    {
        try
        {
            using var file = File.OpenRead(path);
            return Convert.ToHexStringLower(SHA256.HashData(file));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return "unreadable";
        }
    }
}
