using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Finds the files of a deployment that are valid, and would not work as their author expects.</summary>
/// <param name="stored">The units of the cluster. They never add a remark, but an instance or a timer may remove one.</param>
public sealed class DeployRemarks(List<LocalUnit> units, string? app, IReadOnlyCollection<UnitEntry> stored)
{
    private readonly HashSet<string> _names = [.. units.Select(unit => unit.Name)];

    private readonly HashSet<string?> _usedTemplates =
        [.. units.Select(unit => UnitName.Template(unit.Name)), .. stored.Select(unit => UnitName.Template(unit.Name))];

    private readonly HashSet<string?> _triggered =
    [
        .. units.Select(unit => XFleetRequirements.Read(unit.Name, unit.File).Triggered),
        .. stored.Select(unit => XFleetRequirements.Read(unit.Name, unit.File).Triggered),
    ];

    public bool IsEmpty => !Notes.Any() && !units.SelectMany(HarmsOf).Any();

    public IEnumerable<string> Notes => units.SelectMany(NotesOf);

    /// <summary>Returns the units with the harms that this class finds.</summary>
    public List<LocalUnit> AddHarms() => units.ConvertAll(unit => unit with { Harms = [.. unit.Harms, .. HarmsOf(unit)] });

    private IEnumerable<Harm> HarmsOf(LocalUnit unit)
    {
        var (name, path, file, _) = unit;
        bool isAccepting = file.Value("Socket", "Accept") is "yes" or "true" or "on" or "1";
        if (isAccepting && _names.Contains($"{UnitName.WithoutSuffix(name)}@.service"))
        {
            yield return new(
                $"{path} has Accept=yes, but fleet loads no templates, so each connection would fail",
                Advice: "Write Accept=no, or install the template on the hosts and leave it out of the deployment.");
        }

        bool isCommand = XFleetRequirements.Read(name, file) is { IsOneTime: true, IsGlobal: false };
        bool hasChosen = file.Value(XFleetRequirements.Section, XFleetTable.Once.Name) is { Length: > 0 };
        if (isCommand && !hasChosen && !_triggered.Contains(name))
        {
            yield return new(
                $"{path} has Type=oneshot, so each reboot or failover runs it again",
                Advice: "Add Once=true to [X-Fleet], or a timer. If the command may run again, add Once=false.");
        }
    }

    private IEnumerable<string> NotesOf(LocalUnit unit)
    {
        var (name, path, file, _) = unit;

        // A user who scales by hand deploys the template first.
        if (app is not null && UnitName.IsTemplate(name) && InstanceCount.Read(file) is null && !_usedTemplates.Contains(name))
        {
            yield return $"{path} has no instance, so nothing runs: add Instances=1 to [X-Fleet]";
        }

        bool isCommand = file.Value("Service", "Type") == "oneshot" || XFleetRequirements.Read(name, file).IsOneTime;
        if (!isCommand && !_triggered.Contains(name) && ContainerPaths.IsContainer(path) && file.Value("Service", "Restart") is null)
        {
            yield return $"{path} stays down after a crash, or a restart of the engine: add Restart=always to [Service]";
        }
    }
}
