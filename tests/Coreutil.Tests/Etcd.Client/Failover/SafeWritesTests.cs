using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Tests.Fleet.Registry;

namespace Coreutil.Tests.Etcd.Client.Failover;

// The layers that keep a write of fleet from counting twice, when a rival or a second failure gets between their steps.
public sealed class SafeWritesTests : IDisposable
{
    private static readonly EtcdUnavailableException _noAnswer = new(["no answer"]) { IsResultUnknown = true };

    private readonly SteppedTime _time = new();
    private readonly FakeKeys _store = new();
    private readonly InterceptedKeys _network;

    /// <summary>It only lends its list of two endpoints.</summary>
    private readonly EtcdHttpClient _http = new(new() { Endpoints = [new("unix:///none/1"), new("unix:///none/2")] });

    public SafeWritesTests() => _network = new(_store);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private RetryingWrites Retrying => new(_network, _http.Choice, _time) { RecognizesValues = true };

    public void Dispose() => _http.Dispose();

    [Theory]
    [InlineData("/d/k", "mine")]
    [InlineData("/d/k", null)]
    [InlineData("/d", null)]
    public async Task A_write_succeeds_although_a_rival_gets_before_each_attempt(string key, string? value)
    {
        await SetAsync("/d/k");
        _network.BeforeWrite = attempt => attempt < 100 ? SetAsync("/d/k") : throw new TimeoutException();
        var keys = new ConditionalWrites(_network);

        await (value is null ? keys.DeleteAsync(key, new(IsRecursive: key == "/d"), Cancel) : keys.SetAsync(key, value, new(), Cancel));

        Assert.Equal(value, _store["/d/k"]);
    }

    [Fact]
    public async Task A_lost_write_is_not_recognized_by_a_missing_key_or_by_the_value_from_before()
    {
        ulong index = (await SetAsync("/k")).Node.ModifiedIndex;
        _network.BeforeWrite = _ => throw _noAnswer;

        await Assert.ThrowsAsync<EtcdUnavailableException>(() => Retrying.SetAsync("/k", "v", new(PrevIndex: index), Cancel));
        await Assert.ThrowsAsync<EtcdUnavailableException>(() => Retrying.SetAsync("/new", "v", new(PrevExist: false), Cancel));
    }

    [Fact]
    public async Task A_lost_removal_of_an_unchanged_directory_is_repeated()
    {
        ulong index = (await SetAsync("/d/k")).Node.ModifiedIndex;
        _network.BeforeWrite = attempt => attempt == 1 ? throw _noAnswer : Task.CompletedTask;

        await Retrying.DeleteAsync("/d", new(IsRecursive: true) { UnchangedSince = index }, Cancel);

        Assert.Null(_store["/d/k"]);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(2, 1)]
    public async Task A_write_that_cannot_be_repeated_goes_only_to_a_member_that_has_just_answered(int seconds, int probes)
    {
        var (keys, reads) = (Retrying, new List<string>());
        await keys.SetAsync("/k", "1", new(), Cancel);
        _time.Advance(TimeSpan.FromSeconds(seconds));
        _store.Read = reads.Add;

        await keys.SetAsync("/k", "2", new(), Cancel);

        Assert.Equal(probes, reads.Count);
    }

    [Fact]
    public async Task A_creation_is_repeated_if_the_revocation_of_another_one_overtakes_it()
    {
        var (keys, held) = (new RevocableCreations(_network, "/markers"), new TaskCompletionSource());
        _network.BeforeWrite = attempt => attempt switch { 1 => held.Task, 2 => throw _noAnswer, _ => Task.CompletedTask };
        var slow = CreateAsync(keys, "/slow");
        await Assert.ThrowsAsync<EtcdUnavailableException>(() => CreateAsync(keys, "/lost"));
        await CreateAsync(keys, "/next");

        held.SetResult();

        Assert.Equal("/slow", (await slow.Soon()).Node.Key);
    }

    [Fact]
    public async Task A_store_that_is_too_full_for_the_marker_still_takes_a_removal()
    {
        var keys = new RevocableCreations(_network, "/markers");
        await SetAsync("/k");
        _network.BeforeWrite = attempt => attempt == 1 ? throw _noAnswer : Task.CompletedTask;
        await Assert.ThrowsAsync<EtcdUnavailableException>(() => CreateAsync(keys, "/lost"));
        _store.IsFull = true;

        await keys.DeleteAsync("/k", new(), Cancel);

        Assert.Null(_store["/k"]);
    }

    [Theory]
    [InlineData(false, null, 0)]
    [InlineData(null, "other", 0)]
    [InlineData(null, null, 99)]
    public async Task The_condition_of_the_caller_is_not_replaced(bool? exists, string? value, int index)
    {
        var keys = new ConditionalWrites(_network);
        await keys.SetAsync("/k", "v", new(), Cancel);

        await Assert.ThrowsAsync<EtcdException>(() => keys.SetAsync("/k", "new", new(null, exists, value, (ulong)index), Cancel));
    }

    [Fact]
    public async Task The_condition_of_a_removal_is_not_replaced()
    {
        var keys = new ConditionalWrites(_network);
        await SetAsync("/k");

        await Assert.ThrowsAsync<EtcdException>(() => keys.DeleteAsync("/k", new(PrevIndex: 99), Cancel));
        await Assert.ThrowsAsync<EtcdException>(() => keys.DeleteAsync("/k", new(PrevValue: "other"), Cancel));
    }

    [Theory]
    [InlineData("mine", true)]
    [InlineData("mine", false)]
    [InlineData(null, false)]
    public async Task A_write_with_an_outdated_index_succeeds_at_its_second_attempt(string? value, bool wasRemoved)
    {
        var keys = new ConditionalWrites(_network);
        await keys.SetAsync("/k", "first", new(), Cancel);
        await (wasRemoved ? _store.DeleteAsync("/k", new(), Cancel) : SetAsync("/k"));
        _network.BeforeWrite = attempt => attempt > 3 ? throw new TimeoutException() : Task.CompletedTask;

        await (value is null ? keys.DeleteAsync("/k", new(), Cancel) : keys.SetAsync("/k", value, new(), Cancel));

        Assert.Equal(value, _store["/k"]);
    }

    [Fact]
    public async Task A_recognized_heartbeat_is_written_again_for_its_TTL()
    {
        await SetAsync("/k");
        _network.BeforeWrite = attempt => attempt == 1 ? throw _noAnswer : Task.CompletedTask;

        var written = await Retrying.SetAsync("/k", "v", new(TimeSpan.FromSeconds(30)), Cancel);

        Assert.Equal(30, written.Node.TtlSeconds);
    }

    [Fact]
    public async Task A_recognized_heartbeat_does_not_replace_a_rival_that_comes_before_its_renewal()
    {
        await SetAsync("/k");
        _network.BeforeWrite = attempt => attempt == 1 ? throw _noAnswer : _store.SetAsync("/k", "rival", new(), Cancel);

        await Assert.ThrowsAsync<EtcdException>(() => Retrying.SetAsync("/k", "v", new(TimeSpan.FromSeconds(30)), Cancel));
    }

    [Fact]
    public async Task A_lost_removal_stays_unknown_if_the_store_cannot_be_read()
    {
        _network.BeforeWrite = _ => throw _noAnswer;
        _store.Failure = new EtcdException(new(EtcdErrorCode.RaftInternal, "no leader", 0));

        var failure = await Assert.ThrowsAsync<EtcdUnavailableException>(() => Retrying.DeleteAsync("/k", new(PrevIndex: 1), Cancel));

        Assert.True(failure.IsResultUnknown);
    }

    [Fact]
    public async Task A_write_that_no_member_has_taken_is_not_recognized()
    {
        await SetAsync("/k");
        _network.BeforeWrite = _ => throw new EtcdUnavailableException(["refused"]);

        await Assert.ThrowsAsync<EtcdUnavailableException>(() => Retrying.SetAsync("/k", "v", new(PrevExist: false), Cancel));
        await Assert.ThrowsAsync<EtcdUnavailableException>(() => Retrying.DeleteAsync("/none", new(), Cancel));
    }

    [Fact]
    public async Task A_conditional_write_passes_all_silent_members()
    {
        _network.BeforeWrite = attempt => attempt < 3 ? throw _noAnswer : Task.CompletedTask;

        await new RetryingWrites(_network, new(count: 3), _time).SetAsync("/k", "v", new(PrevExist: false), Cancel);

        Assert.Equal("v", _store["/k"]);
    }

    [Fact]
    public async Task A_script_probes_each_new_member_even_before_a_conditional_write()
    {
        var (keys, reads) = (new RetryingWrites(_network, _http.Choice, _time), new List<string>());
        await keys.SetAsync("/k", "v", new(), Cancel);
        _http.Choice.Leave(0);
        _store.Read = reads.Add;

        await keys.SetAsync("/lock", "v", new(PrevExist: false), Cancel);

        Assert.Single(reads);
    }

    [Fact]
    public async Task A_lost_removal_is_not_repeated_if_one_key_of_the_directory_is_new()
    {
        ulong index = (await SetAsync("/d/old")).Node.ModifiedIndex;
        await SetAsync("/d/new");
        _network.BeforeWrite = attempt => throw (attempt == 1 ? _noAnswer : (Exception)new InvalidOperationException("repeated"));

        await Assert.ThrowsAsync<EtcdUnavailableException>(
            () => Retrying.DeleteAsync("/d", new(IsRecursive: true) { UnchangedSince = index }, Cancel));
    }

    [Fact]
    public async Task A_cancelled_creation_is_revoked_before_the_next_removal_by_a_marker_that_expires()
    {
        var keys = new RevocableCreations(_network, "/markers");
        await SetAsync("/k");
        _network.BeforeWrite = attempt => attempt == 1 ? throw new OperationCanceledException() : Task.CompletedTask;
        await Assert.ThrowsAsync<OperationCanceledException>(() => CreateAsync(keys, "/lost"));

        await keys.DeleteAsync("/k", new(), Cancel);

        Assert.Equal(3600, Assert.Single((await _store.GetAsync("/markers", new(), Cancel)).Node.Nodes).TtlSeconds);
    }

    [Fact]
    public async Task A_renewal_names_the_keys_that_are_gone_or_taken_and_fails_in_an_outage()
    {
        await Task.WhenAll(SetAsync("/kept"), SetAsync("/taken"));

        Assert.Equal(["/gone", "/taken"], (await RenewAsync()).Order());

        _store.GoAway();
        await Assert.ThrowsAsync<EtcdUnavailableException>(RenewAsync);

        Task<string[]> RenewAsync() =>
            KeyRefresh.EachAsync(_store, [new("/kept", "v"), new("/gone", "v"), new("/taken", "mine")], TimeSpan.FromSeconds(30), Cancel);
    }

    private static Task<KeyResponse> CreateAsync(RevocableCreations keys, string key) =>
        keys.SetAsync(key, "v", new(PrevExist: false), Cancel);

    private Task<KeyResponse> SetAsync(string key) => _store.SetAsync(key, "v", new(), Cancel);

    private sealed class InterceptedKeys(IKeysApi inner) : ForwardingKeys(inner)
    {
        private int _writes;

        /// <summary>Gets the number of the write, from 1.</summary>
        public Func<int, Task> BeforeWrite { get; set; } = _ => Task.CompletedTask;

        public override async Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel)
        {
            await BeforeWrite(++_writes);
            return await Inner.SetAsync(key, value, options, cancel);
        }

        public override async Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel)
        {
            await BeforeWrite(++_writes);
            return await Inner.DeleteAsync(key, options, cancel);
        }
    }
}
