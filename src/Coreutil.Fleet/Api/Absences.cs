using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>Finds machines that vanished, and units that should run but have no machine.</summary>
internal static class Absences
{
    public static AbsenceReport Of(RegistrySnapshot snapshot)
    {
        string[] lost = [.. snapshot.LostMachines];
        var away = snapshot.Hosts.Keys.Where(id => !snapshot.Machines.ContainsKey(id)).Except(lost);

        var homeless = snapshot.Jobs.Values.Where(job => job is { IsGlobal: false, TargetMachine: null } && job.TargetState != TargetState.Inactive).ToArray();
        var reasons = homeless.Length == 0 ? [] : Schedule.Decide(ClusterState.Of(snapshot)).OfType<Decision.Wait>()
            .ToDictionary(wait => wait.UnitName, wait => wait.Reason, StringComparer.Ordinal);
        var stuck = snapshot.Jobs.Values
            .Where(job => job is { Requirements.IsSticky: true, TargetMachine: { } id } && !snapshot.Machines.ContainsKey(id) && !snapshot.StatesByUnit.ContainsKey(job.Name))
            .Select(job => new WaitingUnit(job.Name, Schedule.WhyStuck(job.TargetMachine!)));
        var waiting = homeless.Select(job => new WaitingUnit(job.Name, reasons.GetValueOrDefault(job.Name, Schedule.NotYet)));
        return new([.. lost.Select(id => Describe(snapshot, id))], [.. waiting, .. stuck])
        {
            Drained = [.. snapshot.Drained],
            Away = [.. away.Select(id => Describe(snapshot, id))],
        };
    }

    private static LostMachine Describe(RegistrySnapshot snapshot, string id)
    {
        var (address, name) = snapshot.HostOf(id);
        return new(id, address.Length > 0 ? address : null, snapshot.Absent.GetValueOrDefault(id)?.LastSight?.Time, name);
    }
}
