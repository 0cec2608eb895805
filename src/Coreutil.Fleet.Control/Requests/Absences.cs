using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Requests;

/// <summary>Finds machines that vanished, and units that should run but have no machine or lack a download.</summary>
public static class Absences
{
    public static AbsenceReport Of(RegistrySnapshot snapshot)
    {
        string[] lost = [.. snapshot.LostMachines];
        var away = snapshot.Hosts.Keys.Where(id => !snapshot.Machines.ContainsKey(id)).Except(lost);

        var cluster = ClusterState.Of(snapshot);
        var homeless = snapshot.Jobs.Values.Where(job => !job.IsGlobal && job.TargetState != TargetState.Inactive)
            .Where(job => job.TargetMachine is not { } id || (IsGone(snapshot, id) && !job.Requirements.IsSticky)).ToArray();
        var reasons = homeless.Length == 0 ? [] : Schedule.Decide(cluster).OfType<Decision.Wait>()
            .ToDictionary(wait => wait.UnitName, wait => wait.Reason, StringComparer.Ordinal);
        var board = new Lazy<Board>(() => new(cluster));
        var stuck = snapshot.Jobs.Values
            .Where(job => job is { Requirements.IsSticky: true, TargetMachine: { } id } && !snapshot.Machines.ContainsKey(id))
            .Where(job => snapshot.StatesOf(job.Name).All(state => IsGone(snapshot, state.MachineId)))
            .Select(job => new WaitingUnit(job.Name, Schedule.WhyStuck(job, cluster, board.Value)));
        var waiting = homeless.Select(job => new WaitingUnit(job.Name, reasons.GetValueOrDefault(job.Name, Schedule.NotYet)));
        var unprepared =
            from job in snapshot.SupplyNotes.Keys.Select(snapshot.Jobs.GetValueOrDefault).OfType<Job>()
            where job.TargetMachine is { } id && snapshot.Machines.ContainsKey(id) && !snapshot.StatesOf(job.Name).Any()
            let note = snapshot.SupplyNotes[job.Name].GetValueOrDefault(job.TargetMachine!)
            where note is { HasFailed: true } && note.Hash == job.Unit.Hash
            select new WaitingUnit(job.Name, $"it {note.Text}");
        return new([.. lost.Select(id => Describe(snapshot, id))], [.. waiting, .. stuck, .. unprepared])
        {
            Drained = [.. snapshot.Drained],
            Away = [.. away.Select(id => Describe(snapshot, id))],
        };
    }

    /// <summary>The units of such a machine wait at once, although the engine has not removed their places and states yet.</summary>
    private static bool IsGone(RegistrySnapshot snapshot, string id) => snapshot.Absent.GetValueOrDefault(id)?.IsGone == true;

    private static LostMachine Describe(RegistrySnapshot snapshot, string id)
    {
        var (address, name) = snapshot.HostOf(id);
        return new(id, address.Length > 0 ? address : null, snapshot.Absent.GetValueOrDefault(id)?.LastSight?.Time, name);
    }
}
