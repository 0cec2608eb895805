using System.Collections.Immutable;
using Coreutil.Units.Files;

namespace Coreutil.CloudInit;

/// <summary>Fits the units of etcd and fleet in a file for CoreOS to the units that coreutil installs.</summary>
public static class DaemonUnits
{
    public const string Etcd = "etcd.service";
    public const string Etcd2 = "etcd2.service";
    public const string Fleet = "fleet.service";
    public const string FleetSocket = "fleet.socket";

    /// <summary>The drop-in with the settings of a daemon. It exists until the next boot.</summary>
    public const string Settings = "20-cloudinit.conf";

    private const string LastingSettings = "19-cloudinit.conf";

    /// <summary>
    /// CoreOS had two versions of etcd with a unit each, and coreutil has one unit. Many files configure both versions, or mask the old one. Only the entries of
    /// the version that runs may count.
    /// </summary>
    public static ImmutableArray<ConfigUnit> WithOneEtcd(ImmutableArray<ConfigUnit> units)
    {
        bool hasOwnEtcd2 = units.Any(unit => unit is { Name: Etcd2, Content.Length: > 0 });
        return hasOwnEtcd2 || !Runs(units, Etcd2)
            ? units
            : [.. units.Where(unit => unit.Name != Etcd).Select(unit => unit.Name == Etcd2 ? unit with { Name = Etcd } : unit)];
    }

    /// <summary>
    /// Adds a lasting copy of the settings if a daemon is enabled. It then starts at boot before coreos-cloudinit, and an etcd without settings would begin its own
    /// cluster. fleet starts etcd too.
    /// </summary>
    /// <param name="exists">Tells whether a file exists. An earlier copy is always replaced, because its removed settings would still apply.</param>
    public static ImmutableArray<ConfigUnit> WithLastingSettings(ImmutableArray<ConfigUnit> units, Func<string, bool> exists)
    {
        bool isEnabled = units.Any(unit => unit is { IsEnabled: true, Name: Etcd or Etcd2 or Fleet or FleetSocket });
        var copies = units.Where(unit => HasSettings(unit) && (isEnabled || exists($"/etc/systemd/system/{unit.Name}.d/{LastingSettings}")))
            .Select(unit => new ConfigUnit { Name = unit.Name, DropIns = [(LastingSettings, unit.DropIns[0].Content)] });
        return [.. copies, .. units];
    }

    /// <summary>Tells unitd to run the daemons that the file starts. unitd would otherwise expect that the host runs them.</summary>
    public static ImmutableArray<ConfigUnit> ForUnitd(ImmutableArray<ConfigUnit> units) =>
    [
        .. ((string[])[Etcd, Fleet]).Where(name => Runs(units, name))
            .Select(name => new ConfigUnit { Name = name, IsRuntime = true, DropIns = [(DropInNames.OwnDaemon, "")] }),
        .. units,
    ];

    /// <summary>True for the entry that a section such as <c>coreos.fleet</c> has become.</summary>
    internal static bool HasSettings(ConfigUnit unit) => unit is { IsRuntime: true, DropIns: [(Settings, _)] };

    private static bool Runs(ImmutableArray<ConfigUnit> units, string name) =>
        units.Any(unit => unit.Name == name && (unit.IsEnabled || unit.Command is not ("" or "stop")));
}
