using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Failover;

/// <summary>Notes what is healthy before a machine is taken down, and tells later whether all of that is healthy again.</summary>
/// <param name="takenDown">The ID of that machine.</param>
internal sealed class RecoveryRule(string takenDown, RegistrySnapshot snapshot, ClusterState state, EtcdHealth etcd)
{
    public Baseline Measure(DowntimeCause cause)
    {
        MachineState[] machines = [.. state.Machines.Values.Where(machine => state.HasAgent(machine.Id))];
        var healthy = machines.ToDictionary(machine => machine.Id, ListHealthy);
        var replicas = healthy.Values.SelectMany(units => units).Where(unit => state.Jobs[unit].Requirements.Service.HasPrimary);
        return new(
            cause,
            healthy,
            Members: [.. etcd.Members.Where(member => member.State == MemberRow.Healthy).Select(member => member.Id)],
            Ingresses: [.. machines.Where(machine => machine.Ingress is { Error: null }).Select(machine => machine.Id)],
            Primaries: [.. replicas.DistinctBy(Instance.ServiceOf).Where(unit => Primaries.FindMissing(state, unit) is null)]);
    }

    /// <summary>Names the first thing that was healthy and is not now, or returns null. A removed machine is not missed.</summary>
    public string? FindMissing(Baseline baseline)
    {
        var kept = baseline.Machines.Where(machine => !snapshot.HostOf(machine.Key).IsForgotten).ToArray();
        if (kept.Select(machine => machine.Key).FirstOrDefault(IsAbsent) is { } absent)
        {
            return $"{DataTexts.Label(absent, state)} is not back";
        }

        return new Quorum(snapshot, etcd).FindTrouble(baseline.Members)
            ?? baseline.Ingresses.Select(FindIngressTrouble).OfType<string>().FirstOrDefault()
            ?? kept.SelectMany(machine => FindUnitTroubles(machine.Key, machine.Value)).FirstOrDefault()
            ?? Primaries.FindMissing(state, baseline.Primaries).FirstOrDefault()?.Text;
    }

    private string[] ListHealthy(MachineState machine)
    {
        // A check that has not answered yet counts only where the downtime cuts it short.
        bool IsHealthy(Job job) => FindTrouble(job, machine.Id) is null
            || (machine.Id == takenDown && state.StateOf(job, machine.Id) is { TroubleCode: TroubleCode.CheckPending });

        return [.. state.UnitsOn(machine).Where(job => IsWanted(job) && IsHealthy(job)).Select(job => job.Name)];
    }

    private static bool IsWanted(Job job) => job is { TargetState: TargetState.Launched, Requirements.IsOneTime: false };

    /// <summary>A machine that no list has any more cannot be removed, so nobody waits for it.</summary>
    private bool IsAbsent(string id) =>
        !state.HasAgent(id) && (state.Machines.ContainsKey(id) || snapshot.Absent.ContainsKey(id) || snapshot.Hosts.ContainsKey(id));

    private string? FindIngressTrouble(string id) => state.Machines.GetValueOrDefault(id)?.Ingress?.Error is { } error
        ? $"the ingress of {DataTexts.Label(id, state)} does not serve: {error}"
        : null;

    private IEnumerable<string> FindUnitTroubles(string formerMachine, string[] units)
    {
        foreach (var job in units.Select(state.Jobs.GetValueOrDefault).OfType<Job>().Where(IsWanted))
        {
            // A unit may recover on any machine.
            string? machineId = job.IsGlobal ? formerMachine : job.TargetMachine;
            if (FindTrouble(job, machineId) is { } trouble && !IsExcused(job, formerMachine))
            {
                yield return $"{job.Name} {trouble}";
            }
        }
    }

    private string? FindTrouble(Job job, string? machineId)
    {
        // The unit may still run, because the engine has not seen the new metadata yet. A sticky unit stays.
        var machine = machineId is null ? null : state.Machines.GetValueOrDefault(machineId);
        if (machine is not null && !job.Requirements.IsSticky && Placement.ChoosesOthers(job, machine))
        {
            return $"does not fit {DataTexts.Label(machine.Id, state)} any more";
        }

        bool keepsEnding = state.StateOf(job, machineId) is { IsInCrashLoop: true };
        return keepsEnding ? "keeps ending" : Readiness.FindTrouble(state, job, machineId);
    }

    private bool IsExcused(Job job, string formerMachine)
    {
        if (Readiness.IsLeftBehind(state, Instance.Of(job, formerMachine)))
        {
            return true;
        }

        if (job.IsGlobal)
        {
            // New metadata may take a global unit off a machine, but not off the last one.
            bool Fits(MachineState machine) => !Placement.ChoosesOthers(job, machine);
            return !state.Machines.TryGetValue(formerMachine, out var former) || (!Fits(former) && state.Machines.Values.Any(Fits));
        }

        // A user's drain keeps out the units that have lost their place in the shutdown.
        bool isKeptOut = job.NeedsMachine && state.Drains.GetValueOrDefault(formerMachine) is { Reboot: null };
        bool hasEnded = state.StateOf(job, job.TargetMachine) is { Start: StartResult.Done, State.Activity: Activity.Inactive };
        return isKeptOut || (hasEnded && formerMachine != takenDown);
    }
}
