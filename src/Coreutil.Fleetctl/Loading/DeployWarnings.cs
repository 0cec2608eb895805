using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Finds the files of a deployment that are valid, and would not work as their author expects.</summary>
public static class DeployWarnings
{
    /// <param name="stored">The units of the cluster. They never add a warning, but an instance or a timer may remove one.</param>
    public static IEnumerable<string> Find(List<LocalUnit> units, string? app, IReadOnlyCollection<UnitEntry> stored)
    {
        var names = units.Select(unit => unit.Name).ToHashSet(StringComparer.Ordinal);
        var usedTemplates = names.Concat(stored.Select(unit => unit.Name)).Select(UnitName.Template).ToHashSet();
        var triggered = units.Select(unit => XFleetRequirements.Read(unit.Name, unit.File).Triggered).ToHashSet();
        triggered.UnionWith(stored.Select(unit => XFleetRequirements.Read(unit.Name, unit.File).Triggered));
        foreach (var (name, path, file, _) in units)
        {
            if (app is not null && UnitName.IsTemplate(name) && InstanceCount.Read(file) is null && !usedTemplates.Contains(name))
            {
                yield return $"{path} has no instance, so nothing runs: add Instances=1 to [X-Fleet]";
            }

            bool isAccepting = file.Value("Socket", "Accept") is "yes" or "true" or "on" or "1";
            if (isAccepting && names.Contains($"{UnitName.WithoutSuffix(name)}@.service"))
            {
                yield return $"{name} has Accept=yes, but fleet loads no templates: install it on the hosts, or use Accept=no";
            }

            if (triggered.Contains(name))
            {
                continue;
            }

            var requirements = XFleetRequirements.Read(name, file);
            bool isDaemon = file.Value("Service", "Type") != "oneshot" && !requirements.IsOneTime;
            if (isDaemon && ContainerPaths.IsContainer(path) && file.Value("Service", "Restart") is null)
            {
                yield return $"{path} stays down after a crash, or a restart of the engine: add Restart=always to [Service]";
            }

            if (requirements is { IsOneTime: true, IsGlobal: false, Application.IsJob: false })
            {
                yield return $"{name} has Type=oneshot, so each reboot or failover runs it again: add Once=true to [X-Fleet], or a timer";
            }
        }
    }
}
