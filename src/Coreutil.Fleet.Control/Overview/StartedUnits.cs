using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Overview;

/// <summary>
/// The units that a unit manager starts for a wanted unit: as its dependency, or when it triggers them. The files of a machine are read
/// once, at the first question about it.
/// </summary>
internal sealed class StartedUnits(Board board)
{
    private readonly Dictionary<string, HashSet<string>> _byMachine = new(StringComparer.Ordinal);

    public bool Contains(string name, string machineId)
    {
        if (!_byMachine.TryGetValue(machineId, out var names))
        {
            var wanted = board.UnitsOn(machineId).Where(job => job.TargetState == TargetState.Launched);
            _byMachine[machineId] = names = [.. wanted.SelectMany(StartedBy)];
        }

        return names.Contains(name);
    }

    private static IEnumerable<string> StartedBy(Job job)
    {
        var file = new UnitFile(UnitText.Read(job.Unit.Text));
        var needed = Dependents.ReadNames(job.Name, file, "Requires", "Wants", "BindsTo", "OnFailure");
        return job.Requirements.Triggered is { } triggered ? needed.Append(triggered) : needed;
    }
}
