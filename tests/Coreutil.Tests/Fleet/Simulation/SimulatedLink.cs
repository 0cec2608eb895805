using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>
/// The connection of one machine to the store. Each request and each response takes a moment. While the link is cut, both are lost. The machine cannot know
/// whether the store carried out the request. Watches stay open until their connection times out.
/// The store has several members. A frozen one answers nothing, so a request continues at the next member, and a watch stays silent.
/// </summary>
internal sealed class SimulatedLink(FakeKeys store, RegistryKeys paths, string machineId, SteppedTime time, SeededRandom random, Mistake mistake) : IKeysApi
{
    private const int Members = 3;
    private static readonly TimeSpan _requestTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _connectionTimeout = TimeSpan.FromSeconds(30);
    private readonly EndpointChoice _endpoints = new(Members);
    private TaskCompletionSource _open = Completed();
    private CancellationTokenSource _connection = new();

    // The times since when the frozen member holds back an event, one for each watch that waits there.
    private readonly List<TimeSpan> _heldSince = [];
    private (int Member, Task Thawed) _frozen = (0, Task.CompletedTask);

    public CancellationToken Replaced => store.Restored;

    public bool ReportsExpiry => store.ReportsExpiry;

    /// <summary>The share of the writes that time out, because their answer or the write itself is late.</summary>
    public int LatePercent { get; init; }

    public bool IsCut => !_open.Task.IsCompleted;

    /// <summary>The members answer this machine, and have no leader.</summary>
    public bool SeesOutage => !IsCut && store.Failure is not null;

    /// <summary>The longest time for which an open watch has been missing an event, because its member is frozen.</summary>
    public TimeSpan Blindness => _heldSince.Count == 0 ? TimeSpan.Zero : time.Now - _heldSince.Min();

    /// <summary>Freezes the member that this machine uses. Only one member is frozen at a time, so the store keeps its quorum.</summary>
    public void FreezeMember(TimeSpan duration)
    {
        if (_frozen.Thawed.IsCompleted)
        {
            _frozen = (_endpoints.Current.Number, Task.Delay(duration, time));
        }
    }

    /// <summary>Returns the keys as a fleetd uses them, with the real guards of its watches and writes.</summary>
    public IKeysApi Guarded(TimeSpan agentTtl, TimeProvider clock) =>
        new GuardedKeys(RegistryHome.WithSafeWrites(this, paths, _endpoints, clock), _endpoints, agentTtl, clock);

    public void Cut()
    {
        if (!IsCut)
        {
            _open = Waiting.NewSignal();
            _ = GiveUpAsync(_open.Task);
        }
    }

    public void Mend() => _open.TrySetResult();

    public Task<KeyResponse> GetAsync(string key, GetOptions options, CancellationToken cancel) => SendAsync(
        () => mistake == Mistake.TrustOldOrders && options.IsRecursive && key.StartsWith($"{paths.Root}/job/", StringComparison.Ordinal)
            ? WithOwnTargetAsync(store.GetAsync(key, options, cancel))
            : store.GetAsync(key, options, cancel),
        cancel);

    public Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel)
    {
        bool isForgotten = mistake switch
        {
            Mistake.StartWithoutState => key.StartsWith($"{paths.Root}/states/", StringComparison.Ordinal) && value!.Contains("\"inactive\"", StringComparison.Ordinal),
            Mistake.ForgetTheHold => key == paths.MachineHold(machineId),
            _ => false,
        };
        bool isNewAnnouncement = options is { IsRenewed: true, PrevExist: false };
        return isForgotten
            ? Task.FromResult(new KeyResponse(new("set", new() { Key = key, Value = value }), 0))
            : WriteAsync(() => store.SetAsync(key, value, options, cancel), mayBeDelayed: !isNewAnnouncement, cancel);
    }

    public Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel) =>
        throw new NotSupportedException("the registry has no ordered keys");

    public Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel) =>
        WriteAsync(() => store.DeleteAsync(key, options, cancel), mayBeDelayed: true, cancel);

    public IAsyncEnumerable<KeyEvents> WatchAsync(string key, bool isRecursive, ulong firstIndex, CancellationToken cancel) =>
        LongPolls.ChainAsync((index, stop) => WaitAsync(key.TrimEnd('/'), isRecursive, index, stop), firstIndex, cancel);

    private async Task<KeyResponse> WaitAsync(string key, bool isRecursive, ulong waitIndex, CancellationToken cancel)
    {
        int member = _endpoints.Current.Number;
        await PassAsync(cancel);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancel, _connection.Token);
        try
        {
            var response = await store.WaitAsync(key, isRecursive, waitIndex, ended.Token);
            await HoldBackAsync(member, ended.Token);
            await _open.Task.WaitAsync(ended.Token);
            await PassAsync(cancel);
            return response;
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            throw new EtcdUnavailableException(["connection timed out"]);
        }
    }

    private bool IsFrozen(int member) => _frozen.Member == member && !_frozen.Thawed.IsCompleted;

    private async Task HoldBackAsync(int member, CancellationToken cancel)
    {
        if (!IsFrozen(member))
        {
            return;
        }

        var since = time.Now;
        _heldSince.Add(since);
        try
        {
            await _frozen.Thawed.WaitAsync(cancel);
        }
        finally
        {
            _heldSince.Remove(since);
        }
    }

    /// <summary>The planted mistake: every response shows the unit on this machine.</summary>
    private async Task<KeyResponse> WithOwnTargetAsync(Task<KeyResponse> answer)
    {
        var response = await answer;
        var others = response.Node.Nodes.Where(node => !node.Key.EndsWith("/target", StringComparison.Ordinal));
        var nodes = others.Append(new() { Key = $"{response.Node.Key}/target", Value = machineId });
        return response with { Event = response.Event with { Node = response.Node with { Nodes = [.. nodes] } } };
    }

    /// <param name="mayBeDelayed">False for a new announcement, whose delayed copy stays until it expires.</param>
    private async Task<KeyResponse> WriteAsync(Func<Task<KeyResponse>> write, bool mayBeDelayed, CancellationToken cancel)
    {
        if (LatePercent == 0 || IsCut || !random.Chance(LatePercent))
        {
            return await SendAsync(write, cancel);
        }

        _ = ArriveAsync(TimeSpan.FromMilliseconds(mayBeDelayed && random.Chance(50) ? random.Next(2_000, 40_000) : 10));
        await Task.Delay(_requestTimeout, time, cancel);
        _endpoints.Leave(_endpoints.Current.Number);
        throw new EtcdUnavailableException(["timeout"]) { IsResultUnknown = true };

        async Task ArriveAsync(TimeSpan delay)
        {
            await Task.Delay(delay, time, CancellationToken.None);
            await write().EndAsync();
        }
    }

    private async Task<KeyResponse> SendAsync(Func<Task<KeyResponse>> ask, CancellationToken cancel)
    {
        int member = _endpoints.Current.Number;
        if (IsFrozen(member))
        {
            await Task.Delay(_requestTimeout, time, cancel);
            _endpoints.Leave(member);
        }

        await PassAsync(cancel);
        var answer = ask();
        await answer.EndAsync();
        await PassAsync(cancel);
        return await answer;
    }

    private async Task PassAsync(CancellationToken cancel)
    {
        await Task.Delay(TimeSpan.FromMilliseconds(random.Next(1, random.Chance(2) ? 900 : 20)), time, cancel);
        if (IsCut)
        {
            await Task.Delay(_requestTimeout, time, cancel);
            _endpoints.Leave(_endpoints.Current.Number);
            throw new EtcdUnavailableException(["timeout"]);
        }
    }

    private async Task GiveUpAsync(Task open)
    {
        await Waiting.AnyAsync(time, _connectionTimeout, CancellationToken.None, open);
        if (!open.IsCompleted)
        {
            var lost = _connection;
            _connection = new();
            lost.Cancel();
        }
    }

    private static TaskCompletionSource Completed()
    {
        var completed = new TaskCompletionSource();
        completed.SetResult();
        return completed;
    }
}
