using Coreutil.Applets.Etcd;
using Coreutil.CloudInit;
using Coreutil.Core.Go;
using Coreutil.Fleet.Settings;

namespace Coreutil.Applets.CloudInit;

/// <summary>Lets the daemons' own readers judge the settings in a cloud-config, so it accepts exactly what they start with.</summary>
internal static class DaemonChecks
{
    private static readonly Dictionary<string, string> _noFlags = [];

    public static Daemons All { get; } = new(
        Etcd: new("etcd", "ETCD_", [.. EtcdFlags.All.Select(flag => flag.Variable)], RefuseEtcdValue, RefuseEtcd, (_, _) => []),
        Fleet: new(
            "fleetd", "FLEET_", [.. FleetConfigReader.Options.Select(FleetVariable)], RefuseFleetValue, RefuseFleet, FindFleetWarnings));

    private static string FleetVariable(string option) => $"FLEET_{option.ToUpperInvariant()}";

    private static string? RefuseEtcdValue(string variable, string value) =>
        EtcdFlagValues.Refuse(EtcdFlags.All.First(flag => flag.Variable == variable).Name, value) is { } reason
            ? $"invalid value {GoQuote.Quote(value)} for {variable}: {reason}"
            : null;

    /// <summary>The file of peers is left out, because it is on the machine that the text is meant for.</summary>
    private static string? RefuseEtcd(IReadOnlyDictionary<string, string> variables) =>
        EtcdSettings.Read(_noFlags, name => name == "ETCD_PEERS_FILE" ? null : variables.GetValueOrDefault(name)).Failure;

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
