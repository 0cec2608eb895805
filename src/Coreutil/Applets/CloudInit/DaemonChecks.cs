using Coreutil.Applets.Etcd;
using Coreutil.CloudInit;
using Coreutil.Core.Go;
using Coreutil.Fleet.Settings;

namespace Coreutil.Applets.CloudInit;

/// <summary>Lets the daemons' own readers judge the settings in a cloud-config, so it accepts exactly what they start with.</summary>
internal static class DaemonChecks
{
    private static readonly Dictionary<string, string> _noFlags = [];

    /// <summary>Settings of etcd 0.4 in upstream's <c>coreos.etcd</c> for which etcd has no flag. They have no effect.</summary>
    private static readonly string[] _etcdWithoutFlag =
    [
        "ETCD_VERBOSE", "ETCD_VERY_VERBOSE", "ETCD_VERY_VERY_VERBOSE", "ETCD_TRACE", "ETCD_GRAPHITE_HOST", "ETCD_HTTP_READ_TIMEOUT",
        "ETCD_HTTP_WRITE_TIMEOUT",
    ];

    public static Daemons All { get; } = new(
        Etcd: new(
            "etcd", "ETCD_", [.. EtcdFlags.All.Select(flag => flag.Variable), .. _etcdWithoutFlag],
            RefuseEtcdValue, RefuseEtcd, (_, _) => []),
        Fleet: new(
            "fleetd", "FLEET_", [.. FleetConfigReader.Options.Select(FleetConfigReader.VariableOf)],
            RefuseFleetValue, RefuseFleet, FindFleetWarnings));

    private static string? RefuseEtcdValue(string variable, string value) =>
        !_etcdWithoutFlag.Contains(variable)
        && EtcdFlags.All.First(known => known.Variable == variable) is var flag
        && EtcdFlagValues.Refuse(flag.Name, value) is { } reason
            ? $"invalid value {GoQuote.Quote(value)} for {variable}: {reason}"
            : null;

    /// <summary>Files are left out, because they are on the machine that the text is meant for.</summary>
    private static string? RefuseEtcd(IReadOnlyDictionary<string, string> variables) =>
        EtcdSettings.Read(_noFlags, name => name is "ETCD_PEERS_FILE" or "ETCD_CONFIG_FILE" ? null : variables.GetValueOrDefault(name))
            .Failure;

    private static string? RefuseFleetValue(string variable, string value) =>
        RefuseFleet(new Dictionary<string, string> { [variable] = value });

    private static IEnumerable<string> FindFleetWarnings(string variable, string value) =>
        FleetConfigWarnings.Find(fileText: "", FleetConfig.DefaultFile, new Dictionary<string, string> { [variable] = value }, _noFlags);

    private static string? RefuseFleet(IReadOnlyDictionary<string, string> variables)
    {
        try
        {
            FleetConfigReader.Read(fileText: null, FleetConfig.DefaultFile, variables.GetValueOrDefault, _noFlags);
            return null;
        }
        catch (FleetStartException refused)
        {
            return refused.Message;
        }
    }
}
