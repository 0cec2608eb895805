using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Cluster.Rolling;

/// <summary>
/// Takes one command through the <see cref="Gate"/>: the turn, the check of earlier outages, the baseline, and the wait for the recovery.
/// </summary>
/// <param name="readFacts">Reads the cluster. It may fail like any request to etcd.</param>
/// <param name="machineId">The machine that the command takes down.</param>
public sealed class GatePass(
    GateStore store, Func<CancellationToken, Task<ClusterFacts>> readFacts, string machineId, Action<string> report, TimeProvider time)
    : IAsyncDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan _election = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _ended = Waiting.NewSignal();
    private Task _holding = Task.CompletedTask;
    private Baseline? _baseline;
    private bool _acceptsMissing;

    /// <summary>A worker waits for the turn, but may not hold it or forget the baseline of another machine.</summary>
    public bool IsWorker { get; init; }

    public static GatePass For(ClusterStore store, string applet, string machineId, Action<string> report, TimeProvider time) =>
        new(new(store.Keys, store.Paths), cancel => ClusterFacts.ReadAsync(store, applet, cancel), machineId, report, time)
        {
            IsWorker = store.Own.IsWorker,
        };

    /// <summary>Returns false if the store does not work. It asks again, because another command may have caused an election.</summary>
    public async Task<bool> CanReadAsync(CancellationToken cancel) => await TryReadWithinAsync(_election, cancel) is not null;

    /// <summary>Waits until no other command has the turn, and keeps it until the disposal.</summary>
    public async Task TakeTurnAsync(string holder, CancellationToken cancel)
    {
        string? told = null;
        while (true)
        {
            string? other = (await ReadPatientlyAsync(cancel)).FindOtherHolder(holder);
            if (other is null && IsWorker)
            {
                return;
            }

            if (other is null && await store.TryTakeTurnAsync(holder, cancel))
            {
                _holding = HoldAsync(holder);
                return;
            }

            if (other is not null && other != told)
            {
                told = other;
                report($"waiting for {other}");
            }

            await Task.Delay(_pause, time, cancel);
        }
    }

    /// <summary>Forgets all baselines, so that the present state counts as the normal one.</summary>
    public async Task AcceptMissingAsync(CancellationToken cancel)
    {
        _acceptsMissing = true;
        await ForgetAsync((await ReadPatientlyAsync(cancel)).TakenDown, cancel);
    }

    /// <summary>Waits until the cluster has recovered from the machines that were taken down before.</summary>
    /// <param name="acceptance">The command that goes on without the recovery.</param>
    /// <exception cref="JoinException">It has not recovered.</exception>
    public async Task AdmitAsync(string acceptance, CancellationToken cancel)
    {
        var gate = await ReadPatientlyAsync(cancel);
        if (gate.FindAbsence(machineId) is { } absence)
        {
            throw new JoinException(absence);
        }

        bool mustWait = !_acceptsMissing && gate.FindOutage(machineId) is not null;
        if (mustWait && await WaitAsync(now => now.FindOutage(machineId), cancel) is { } outage)
        {
            throw new JoinException($"{outage}. {Advise(acceptance)}");
        }

        await ForgetAsync(gate.TakenDown.Where(id => id != machineId), cancel);
    }

    /// <summary>Stores what is healthy. Call it before the machine goes down.</summary>
    public async Task RecordAsync(DowntimeCause cause, CancellationToken cancel)
    {
        _baseline = (await ReadPatientlyAsync(cancel)).Measure(machineId, cause);
        await store.WriteAsync(machineId, _baseline, cancel);
    }

    /// <summary>Returns null once all of this machine's baseline is healthy again, and otherwise what is missing.</summary>
    /// <param name="acceptance">The command that goes on without the recovery.</param>
    public async Task<string?> AwaitRecoveryAsync(string acceptance, CancellationToken cancel)
    {
        _baseline ??= (await ReadPatientlyAsync(cancel)).BaselineOf(machineId);
        if (_baseline is not { } baseline)
        {
            return null;
        }

        report("waiting until the machines and units are as healthy as before");
        if (await WaitAsync(gate => gate.FindMissing(machineId, baseline), cancel) is not { } missing)
        {
            await ForgetAsync([machineId], cancel);
            return null;
        }

        return $"not healthy again: {missing}. {Advise(acceptance)}";
    }

    public async ValueTask DisposeAsync()
    {
        _ended.TrySetResult();
        await _holding;
    }

    private static string Advise(string acceptance) => $"See 'fleetctl status' and repair that, or go on without it: {acceptance}";

    private static bool IsFailure(Exception failure) => failure is JoinException or FleetApiException || ClusterStore.IsFailure(failure);

    /// <summary>A renewal may fail while etcd restarts, and a turn that is not given back expires.</summary>
    private async Task HoldAsync(string holder)
    {
        while (!_ended.Task.IsCompleted)
        {
            await store.TryTakeTurnAsync(holder, CancellationToken.None).EndAsync();
            await Waiting.AnyAsync(time, GateStore.Renewal, CancellationToken.None, _ended.Task);
        }

        await store.EndTurnAsync(holder, CancellationToken.None).EndAsync();
    }

    /// <summary>Returns null once nothing is missing, or what is missing at the timeout.</summary>
    private async Task<string?> WaitAsync(Func<Gate, string?> findMissing, CancellationToken cancel)
    {
        // A unit that fails in its first second is also active before, so one good look proves little.
        const int NeededLooks = 3;
        string? told = null;
        long begun = time.GetTimestamp();
        for (int goodLooks = 0; goodLooks < NeededLooks;)
        {
            await Task.Delay(_pause, time, cancel);
            var gate = await TryReadAsync(cancel);
            await KeepBaselineAsync(gate, cancel);
            string? missing = gate is null ? "etcd does not answer" : findMissing(gate);
            goodLooks = missing is null ? goodLooks + 1 : 0;
            if (missing is not null && time.GetElapsedTime(begun) > _timeout)
            {
                return missing;
            }

            if (missing is not null && missing != told)
            {
                told = missing;
                report($"waiting: {missing}");
            }
        }

        return null;
    }

    /// <summary>
    /// Stores the baseline again if it is gone. A worker has no turn, so another command may have found the baseline healthy before the
    /// restart, and forgotten it. The next look repeats a failed write.
    /// </summary>
    private async Task KeepBaselineAsync(Gate? gate, CancellationToken cancel)
    {
        if (_baseline is not null && gate is not null && gate.BaselineOf(machineId) is null)
        {
            await store.WriteAsync(machineId, _baseline, cancel).EndAsync();
        }
    }

    /// <summary>A worker may delete only its own baseline.</summary>
    private Task ForgetAsync(IEnumerable<string> machineIds, CancellationToken cancel) =>
        store.ForgetAsync(machineIds.Where(id => !IsWorker || id == machineId), cancel);

    /// <summary>The command that has the turn may be restarting a member, so an election is no failure.</summary>
    private async Task<Gate> ReadPatientlyAsync(CancellationToken cancel) =>
        await TryReadWithinAsync(GateStore.TurnTtl, cancel) ?? await ReadAsync(cancel);

    private async Task<Gate?> TryReadWithinAsync(TimeSpan limit, CancellationToken cancel)
    {
        for (long begun = time.GetTimestamp(); time.GetElapsedTime(begun) < limit; await Task.Delay(_pause, time, cancel))
        {
            if (await TryReadAsync(cancel) is { } gate)
            {
                return gate;
            }
        }

        return null;
    }

    private async Task<Gate?> TryReadAsync(CancellationToken cancel)
    {
        try
        {
            return await ReadAsync(cancel);
        }
        catch (Exception failure) when (IsFailure(failure))
        {
            return null;
        }
    }

    private async Task<Gate> ReadAsync(CancellationToken cancel)
    {
        var facts = await readFacts(cancel);
        return new(facts.Registry, facts.Etcd, await store.ReadAsync(cancel));
    }
}
