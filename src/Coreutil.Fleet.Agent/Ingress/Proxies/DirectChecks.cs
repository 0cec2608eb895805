using Coreutil.Fleet.Health;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>
/// Decides which instances the clients' machine must ask by itself, because their own fleetd may be unable to speak for them. These are
/// the instances whose state is unknown, and the standbys of a service whose primary is missing or in doubt. A healthy cluster has
/// neither, so its instances are checked only by their own machines. Not thread-safe.
/// </summary>
internal sealed class DirectChecks(HttpChecks checks)
{
    private Dictionary<Instance, DirectCheck> _running = [];
    private RegistrySnapshot _snapshot = RegistrySnapshot.Empty;

    // The instances of each service that has CheckPrimary= or an unknown state, each with its last state.
    private (Job Job, PublishedState State)[][] _services = [];

    /// <summary>Takes a new registry.</summary>
    /// <param name="units">The units to which the proxy leads.</param>
    public void Follow(RegistrySnapshot snapshot, IEnumerable<Job> units)
    {
        var earlier = _services.SelectMany(service => service).ToLookup(one => one.Job.Name, one => one.State);
        var instances =
            from job in units.DistinctBy(job => job.Name)
            where job.TargetState == TargetState.Launched
            from state in StatesOf(job, snapshot, earlier[job.Name])
            where job.Requirements.Service.HasPrimary || state.Staleness == Staleness.StalledMachine
            group (job, state) by job.Service;
        (_snapshot, _services) = (snapshot, [.. instances.Select(service => service.ToArray())]);
    }

    /// <summary>Returns the states that differ from those of the registry. It waits for no answer.</summary>
    /// <param name="unreachable">The endpoints that accept no connection from this machine.</param>
    public PublishedState[] Correct(string[] unreachable)
    {
        var earlier = _running;
        _running = [];
        List<PublishedState> corrected = [];
        foreach (var service in _services)
        {
            long latestClaim = service.Max(one => one.State.PrimaryClaim ?? earlier.GetValueOrDefault(KeyOf(one.State))?.Claim) ?? 0;
            bool hasSurePrimary = service.Any(one => one.State.PrimaryClaim == latestClaim && IsSure(one.State, unreachable));
            foreach (var (job, state) in service)
            {
                if (!NeedsCheck(state, hasSurePrimary) || Continue(job, state, earlier) is not { } check)
                {
                    continue;
                }

                if (check.Correct(state, latestClaim) is { } seen && IsNews(seen))
                {
                    corrected.Add(seen);
                }
            }
        }

        foreach (var ended in earlier.Where(one => !_running.ContainsKey(one.Key)))
        {
            ended.Value.End();
        }

        return [.. corrected];
    }

    private static Instance KeyOf(PublishedState state) => new(state.UnitName, state.MachineId);

    /// <summary>
    /// The engine removes the states of a lost machine, but a sticky unit stays assigned to it, and may still run without its fleetd. So
    /// its last state is kept here.
    /// </summary>
    private static IEnumerable<PublishedState> StatesOf(Job job, RegistrySnapshot snapshot, IEnumerable<PublishedState> earlier)
    {
        var remembered = earlier.Where(state => !job.IsGlobal && !snapshot.Machines.ContainsKey(state.MachineId));
        return snapshot.StatesOf(job.Name).UnionBy(remembered, state => state.MachineId)
            .Where(state => job.IsGlobal || job.TargetMachine == state.MachineId)
            .Where(state => snapshot.Absent.GetValueOrDefault(state.MachineId) is not { IsGone: true });
    }

    /// <summary>True if a working fleetd says that the instance takes clients, and this machine reaches it.</summary>
    private bool IsSure(PublishedState state, string[] unreachable)
    {
        string? endpoint = state.IsBusy ? state.Withdrawal!.Endpoint : state.Endpoint;
        return endpoint is not null && !unreachable.Contains(endpoint) && HasSpeaker(state);
    }

    /// <summary>A state that the registry has dropped returns only for a primary that works.</summary>
    private bool IsNews(PublishedState seen) =>
        _snapshot.StatesByUnit.GetValueOrDefault(seen.UnitName)?.GetValueOrDefault(seen.MachineId) is { } published
            ? seen != published
            : seen is { Endpoint: not null, PrimaryClaim: not null };

    private bool HasSpeaker(PublishedState state) =>
        state.Staleness is null && _snapshot.Machines.GetValueOrDefault(state.MachineId) is { LeavesWith: null };

    private bool NeedsCheck(PublishedState state, bool hasSurePrimary)
    {
        if (state.Withdrawal?.Reason == WithdrawalReason.Stopping)
        {
            return false;
        }

        // A fleetd that hangs or was killed stays registered for a while, so each standby counts.
        return state.IsStandby ? !hasSurePrimary : !HasSpeaker(state);
    }

    private DirectCheck? Continue(Job job, PublishedState state, Dictionary<Instance, DirectCheck> earlier)
    {
        var check = earlier.GetValueOrDefault(KeyOf(state));
        if (check?.Run != DirectCheck.RunOf(state))
        {
            check?.End();
            var running = state.UnitHash == job.Unit.Hash || _snapshot.FindFile(state.UnitHash) is not { } file ? job : job.With(file);
            check = DirectCheck.TryBegin(checks, running.Requirements.Service, state);
        }

        if (check is not null)
        {
            _running[KeyOf(state)] = check;
        }

        return check;
    }
}
