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
            // Each instance that becomes the primary gets a higher number than all before it, its claim. So the highest one is the
            // present primary, even if an earlier one still says so too. A direct check numbers a new primary in the same way.
            long latestClaim = service.Max(one => one.State.PrimaryClaim ?? earlier.GetValueOrDefault(KeyOf(one.State))?.Claim) ?? 0;
            bool hasSurePrimary = service.Any(one => one.State.PrimaryClaim == latestClaim && IsSure(one.State, unreachable));
            foreach (var (job, state) in service)
            {
                if (!NeedsCheck(state, hasSurePrimary) || FindOrBegin(job, state, earlier) is not { } check)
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
        // A busy instance has failed its check by slowness alone. It still gets clients while no other one can take them.
        string? endpoint = state.IsBusy ? state.Withdrawal!.Endpoint : state.Endpoint;
        return endpoint is not null && !unreachable.Contains(endpoint) && HasWorkingFleetd(state);
    }

    /// <summary>A state that the registry has dropped returns only for a primary that works.</summary>
    private bool IsNews(PublishedState seen) =>
        _snapshot.StatesByUnit.GetValueOrDefault(seen.UnitName)?.GetValueOrDefault(seen.MachineId) is { } published
            ? seen != published
            : seen is { Endpoint: not null, PrimaryClaim: not null };

    /// <summary>True if the state is fresh, and its fleetd is registered and not shutting down.</summary>
    private bool HasWorkingFleetd(PublishedState state) =>
        state.Staleness is null && _snapshot.Machines.GetValueOrDefault(state.MachineId) is { LeavesWith: null };

    private bool NeedsCheck(PublishedState state, bool hasSurePrimary)
    {
        if (state.Withdrawal?.Reason == WithdrawalReason.Stopping)
        {
            return false;
        }

        // A fleetd that hangs or was killed stays registered for a while, so each standby counts.
        return state.IsStandby ? !hasSurePrimary : !HasWorkingFleetd(state);
    }

    /// <summary>Returns the check of the instance, and keeps it for the next pass. Null if it cannot be asked from here.</summary>
    private DirectCheck? FindOrBegin(Job job, PublishedState state, Dictionary<Instance, DirectCheck> earlier)
    {
        var check = earlier.GetValueOrDefault(KeyOf(state));

        // After a restart, or with another file or endpoint, the earlier answers say nothing.
        bool isSameRun = check?.Run == DirectCheck.RunOf(state);
        if (!isSameRun)
        {
            check?.End();
            check = DirectCheck.TryBegin(checks, WithRunningFile(job, state).Requirements.Service, state);
        }

        if (check is not null)
        {
            _running[KeyOf(state)] = check;
        }

        return check;
    }

    /// <summary>During a deployment an instance may still run its old file, whose checks then apply.</summary>
    private Job WithRunningFile(Job job, PublishedState state)
    {
        if (state.UnitHash == job.Unit.Hash)
        {
            return job;
        }

        return _snapshot.FindFile(state.UnitHash) is { } file ? job.With(file) : job;
    }
}
