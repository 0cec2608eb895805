using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>The old files that undo a deployment.</summary>
public sealed class RollbackPlan
{
    /// <param name="selected">The units that go back. Null: all.</param>
    /// <param name="present">The names of the cluster's units.</param>
    public RollbackPlan(Deployment undone, IReadOnlySet<string>? selected, IReadOnlySet<string> present, bool isPruning)
    {
        var (number, plan, progress) = undone;
        var renamed = UndoRenames(plan, present, IsSelected);
        var steps = plan.Steps.Where(step => step is { Machine: null, IsCheck: false } && IsSelected(step.Unit));
        foreach (var step in steps.IntersectBy(present.Except(renamed), step => step.Unit))
        {
            string? old = UnitName.IsTemplate(step.Unit) ? plan.FindOldFile(step.Unit) : step.From;
            if (old is not null && step.RunsOnce)
            {
                Remarks.Add(KeepsFile(step.Unit));
            }
            else if (old is not null)
            {
                Files.Add(new(step.Unit, Hash: old));
            }
            else if (isPruning || RaisesCount(step))
            {
                Remove.Add(step.Unit);
            }
            else
            {
                Remarks.Add($"Deployment {number} created {step.Unit}. It stays until you destroy it.");
            }
        }

        var removals = plan.Removals.ExceptBy(renamed, removal => removal.Unit);
        foreach (var removal in removals.Where(one => progress.IsCommitted && IsSelected(one.Unit) && !present.Contains(one.Unit)))
        {
            if (removal.CanReturn)
            {
                Files.Add(new(removal.Unit, Hash: removal.From));
            }
            else
            {
                Remarks.Add(StaysAway(removal.Unit));
            }
        }

        bool IsSelected(string unit) => selected is null || selected.Contains(unit);

        bool RaisesCount(DeployStep step) => plan.App is not null && !step.RunsOnce
            && UnitName.Template(step.Unit) is { } template && present.Contains(template) && !plan.Creates(template);
    }

    public List<DeployFile> Files { get; } = [];

    public List<string> Remove { get; } = [];

    /// <summary>A sentence for each unit that does not go back.</summary>
    public List<string> Remarks { get; } = [];

    public bool IsEmpty => Files.Count + Remove.Count == 0;

    public static string NothingGoesBack(int number, IEnumerable<string> remarks) =>
        string.Join('\n', remarks.Prepend($"no unit of deployment {number} can go back"));

    internal static string KeepsFile(string unit) => $"{unit} keeps its file, because the old command would run again.";

    internal static string StaysAway(string unit) => $"{unit} does not come back, because it was stopped or would run again.";

    /// <summary>Adds the old file of each rename, whose return removes the new unit. Returns the units of both sides.</summary>
    private HashSet<string> UndoRenames(DeployPlan plan, IReadOnlySet<string> present, Func<string, bool> isSelected)
    {
        var units = new HashSet<string>(StringComparer.Ordinal);
        foreach (var step in plan.Steps.Where(step => present.Contains(step.Unit)))
        {
            if (step.Renames is { Unit: var old } && (isSelected(step.Unit) || isSelected(old)))
            {
                units.UnionWith(new[] { step.Unit, Instance.ServiceOf(step.Unit) }.Where(plan.Creates));
                var removed = plan.Removals.Where(removal => removal.Unit == old || removal.Unit == Instance.ServiceOf(old));
                foreach (var removal in removed.Where(removal => !units.Contains(removal.Unit)))
                {
                    units.Add(removal.Unit);
                    Files.Add(new(removal.Unit, Hash: removal.From));
                }
            }
        }

        return units;
    }
}
