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
