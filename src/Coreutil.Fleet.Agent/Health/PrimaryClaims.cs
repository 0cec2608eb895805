using System.Collections.Concurrent;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Health;

/// <param name="Claim">See <see cref="PublishedState.PrimaryClaim"/>.</param>
/// <param name="IsPrimary">It has a claim, and no other instance has a later one.</param>
public sealed record ReplicaRole(long? Claim, bool IsPrimary);

/// <summary>
/// Asks the <c>CheckPrimary=</c> of this machine's units. An instance makes one claim when it begins to pass, and keeps it until it says
/// no, also through a timeout or a restart of fleetd. So a former primary that has missed its demotion never overtakes its successor.
/// </summary>
public sealed class PrimaryClaims(HttpChecks checks, IRegistry registry, TimeProvider time)
{
    private readonly ConcurrentDictionary<string, Candidate> _candidates = new(StringComparer.Ordinal);
    private readonly Lock _lock = new();
    private volatile TaskCompletionSource _changed = Waiting.NewSignal();

    /// <summary>Completes when an instance next changes its answer.</summary>
    public Task Changed => _changed.Task;

    /// <summary>Returns null until the check and the registry have answered.</summary>
    public async Task<ReplicaRole?> FollowAsync(PublishedState state, CheckTarget target, CancellationToken cancel)
    {
        if (!_candidates.TryGetValue(state.UnitName, out var candidate) || candidate.Target != target)
        {
            _candidates[state.UnitName] = candidate = new(target);
            checks.Follow(NameOfCheck(state.UnitName), target, result => Add(candidate, result));
        }

        bool isLive = await registry.WaitUntilLiveAsync(TimeSpan.Zero, cancel);
        lock (_lock)
        {
            if (isLive && candidate.HasResult)
            {
                candidate.Role = Judge(candidate, state, new(registry.Snapshot));
            }

            return candidate.Role;
        }
    }

    public bool IsStandby(string unit) => _candidates.TryGetValue(unit, out var candidate) && candidate.Role?.IsPrimary != true;

    public void Forget(string unit)
    {
        if (_candidates.TryRemove(unit, out _))
        {
            checks.Forget(NameOfCheck(unit));
        }
    }

    private static string NameOfCheck(string unit) => $"{unit} as primary";

    private ReplicaRole Judge(Candidate candidate, PublishedState own, RoutingTable table)
    {
        var isOwn = table.FindClaims(table.InstancesOf(Instance.ServiceOf(own.UnitName)))
            .ToLookup(state => (state.UnitName, state.MachineId) == (own.UnitName, own.MachineId));
        var inherited = isOwn[true].FirstOrDefault(state => (state.UnitHash, state.State.Restarts) == (own.UnitHash, own.State.Restarts));
        long rival = isOwn[false].FirstOrDefault()?.PrimaryClaim ?? 0;
        long? claim = candidate.Role is null ? inherited?.PrimaryClaim : candidate.Role.Claim;
        if (claim is null && candidate.Passes)
        {
            // The rival outranks a slow clock. The clock outranks a claim that the registry has dropped with its lost machine.
            claim = Math.Max(rival + 1, time.GetUtcNow().ToUnixTimeMilliseconds());
        }

        return new(claim, IsPrimary: claim >= rival);
    }

    private void Add(Candidate candidate, CheckResult result)
    {
        lock (_lock)
        {
            bool passedBefore = candidate.Passes;
            candidate.HasResult = true;
            if (result.Outcome == CheckOutcome.TimedOut)
            {
                return;
            }

            // Many standbys redirect to their primary.
            candidate.Passes = result is { Outcome: CheckOutcome.Passed, IsRedirect: false };
            if (!candidate.Passes)
            {
                candidate.Role = new(Claim: null, IsPrimary: false);
            }

            if (candidate.Passes != passedBefore)
            {
                Interlocked.Exchange(ref _changed, Waiting.NewSignal()).SetResult();
            }
        }
    }

    private sealed class Candidate(CheckTarget target)
    {
        public CheckTarget Target => target;

        public bool HasResult { get; set; }

        public bool Passes { get; set; }

        public ReplicaRole? Role { get; set; }
    }
}
