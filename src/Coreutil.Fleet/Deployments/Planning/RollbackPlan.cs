using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments.Planning;

/// <summary>The old files that undo a deployment. fleetd plans this, and so does fleetctl for a fleetd before revision 6.</summary>
public sealed class RollbackPlan
{
    /// <param name="selected">The units that go back. Null: all.</param>
    /// <param name="present">The names of the cluster's units.</param>
    public RollbackPlan(Deployment undone, IReadOnlySet<string>? selected, IReadOnlySet<string> present, bool isPruning)
    {
        var (number, plan, progress) = undone;
        var steps = plan.Steps.Where(step => step is { Machine: null, IsCheck: false } && IsSelected(step.Unit));
        foreach (var step in steps.IntersectBy(present, step => step.Unit))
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

        foreach (var removal in plan.Removals.Where(one => progress.IsCommitted && IsSelected(one.Unit) && !present.Contains(one.Unit)))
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
}
