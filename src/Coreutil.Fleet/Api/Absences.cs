using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>Finds machines that vanished, and units that should run but have no machine.</summary>
internal static class Absences
{
    public static AbsenceReport Of(RegistrySnapshot snapshot)
    {
        var lost = snapshot.LostMachines
            .Select(id => (Id: id, snapshot.Absent.GetValueOrDefault(id)?.LastSight))
            .Select(machine => new LostMachine(machine.Id, machine.LastSight?.PublicIp, machine.LastSight?.Time));

        var homeless = snapshot.Jobs.Values.Where(job => job is { IsGlobal: false, TargetMachine: null } && job.TargetState != TargetState.Inactive).ToArray();
        var reasons = homeless.Length == 0 ? [] : Schedule.Decide(ClusterState.Of(snapshot)).OfType<Decision.Wait>()
            .ToDictionary(wait => wait.UnitName, wait => wait.Reason, StringComparer.Ordinal);
        var stuck = snapshot.Jobs.Values
            .Where(job => job is { Requirements.IsSticky: true, TargetMachine: { } id } && !snapshot.Machines.ContainsKey(id) && !snapshot.StatesByUnit.ContainsKey(job.Name))
            .Select(job => new WaitingUnit(job.Name, Schedule.WhyStuck(job.TargetMachine!)));
        return new([.. lost], [.. homeless.Select(job => new WaitingUnit(job.Name, reasons.GetValueOrDefault(job.Name, Schedule.NotYet))), .. stuck])
        {
            Drained = [.. snapshot.Drained],
        };
    }
}
