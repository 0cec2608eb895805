using System.Collections.Concurrent;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Health;

/// <summary>Asks the <c>CheckPrimary=</c> of this machine's units, and compares their claims with those in the registry.</summary>
public sealed class PrimaryClaims(HttpChecks checks, IRegistry registry, TimeProvider time)
{
    private readonly ConcurrentDictionary<string, PrimaryCandidate> _candidates = new(StringComparer.Ordinal);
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

        if (!await registry.WaitUntilLiveAsync(TimeSpan.Zero, cancel))
        {
            return candidate.Role;
        }

        var table = new RoutingTable(registry.Snapshot);
        var isOwn = table.FindClaims(table.InstancesOf(Instance.ServiceOf(state.UnitName)))
            .ToLookup(one => (one.UnitName, one.MachineId) == (state.UnitName, state.MachineId));
        var published = isOwn[true].FirstOrDefault(one => (one.UnitHash, one.State.Restarts) == (state.UnitHash, state.State.Restarts));
        long rival = isOwn[false].FirstOrDefault()?.PrimaryClaim ?? 0;
        return candidate.Judge(published?.PrimaryClaim, rival, time.GetUtcNow().ToUnixTimeMilliseconds());
    }

    public bool IsStandby(string unit) => _candidates.TryGetValue(unit, out var candidate) && candidate.Role?.IsPrimary != true;

    public string[] ListDeclining() => [.. _candidates.Where(one => one.Value.HasDeclined).Select(one => one.Key)];

    public void Forget(string unit)
    {
        if (_candidates.TryRemove(unit, out _))
        {
            checks.Forget(NameOfCheck(unit));
        }
    }

    private static string NameOfCheck(string unit) => $"{unit} as primary";

    private void Add(PrimaryCandidate candidate, CheckResult result)
    {
        if (candidate.Add(result))
        {
            Interlocked.Exchange(ref _changed, Waiting.NewSignal()).SetResult();
        }
    }
}
