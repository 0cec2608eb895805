using System.Diagnostics;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Detection;
using Coreutil.Etcd.Client.V3;
using Coreutil.Etcd.Server;
using Coreutil.Tests.Etcd.Server;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Client;

/// <summary>The rules that every implementation of <see cref="IKeysApi"/> follows. Each derived class runs them against another server.</summary>
public abstract class KeysContract : IAsyncLifetime
{
    private readonly CancellationTokenSource _limit = new(TimeSpan.FromMinutes(1));
    private EtcdHttpClient _http = null!;
    private IKeysApi _keys = null!;

    private CancellationToken Cancel => _limit.Token;

    /// <summary>False for etcd 3, where a directory exists only while it has keys.</summary>
    protected virtual bool HasDirectories => true;

    protected abstract ApiVersion Expected { get; }

    private protected abstract Task<EtcdHttpClient> StartAsync();

    private protected abstract ValueTask StopAsync();

    private protected virtual IKeysApi KeysOf(EtcdHttpClient http) => ApiDetection.KeysOf(http, ApiVersion.Auto, TimeProvider.System);

    public async ValueTask InitializeAsync()
    {
        _http = await StartAsync();
        _keys = KeysOf(_http);
    }

    public async ValueTask DisposeAsync()
    {
        _http?.Dispose();
        await StopAsync();
        _limit.Dispose();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task The_API_of_the_server_is_found() => Assert.Equal(Expected, await ApiDetection.FindAsync(_http, Cancel));

    [Fact]
    public async Task A_renewal_is_no_event_and_returns_the_keys_that_are_no_longer_its_own()
    {
        var ttl = TimeSpan.FromMinutes(10);
        KeyValuePair<string, string>[] values = [new("/s/gone", "v"), new("/s/a b", "x&y=\u00e9"), new("/s/taken", "v")];
        await Task.WhenAll(values.Select(pair => _keys.SetAsync(pair.Key, pair.Value, new(ttl) { IsRenewed = true }, Cancel)));
        await _keys.DeleteAsync("/s/gone", new(), Cancel);
        var taken = await _keys.SetAsync("/s/taken", "other", new(), Cancel);

        Assert.Equal(["/s/gone", "/s/taken"], (await _keys.RenewAsync(values, ttl, Cancel)).Order(StringComparer.Ordinal));

        await _keys.SetAsync("/s/next", "v", new(), Cancel);
        var next = await _keys.WatchAsync("/s", isRecursive: true, taken.Node.ModifiedIndex + 1, Cancel).FirstAsync(Cancel);
        var kept = (await _keys.GetAsync("/s/a b", new(IsQuorum: true, NeedsTtl: true), Cancel)).Node;
        Assert.Equal(("/s/next", values[1].Value), (next.Events[0].Node.Key, kept.Value));
        Assert.InRange(kept.TtlSeconds, 1, 600);
    }

    [Fact]
    public async Task A_delayed_removal_spares_a_directory_that_was_written_since_except_in_upstreams_v2()
    {
        await _keys.SetAsync("/job/object", "1", new(), Cancel);
        var removal = new DeleteOptions(IsRecursive: true) { UnchangedSince = (await _keys.GetAsync("/job", new(), Cancel)).EtcdIndex };
        await _keys.DeleteAsync("/job", removal, Cancel);
        await _keys.SetAsync("/job/object", "2", new(), Cancel);

        var refusal = await Record.ExceptionAsync(() => _keys.DeleteAsync("/job", removal, Cancel));

        bool knowsCondition = Expected == ApiVersion.V3 || this is BuiltInEtcdKeysTests;
        Assert.Equal(knowsCondition ? EtcdErrorCode.TestFailed : null, (refusal as EtcdException)?.Error.Code);
    }

    [Fact]
    public async Task A_creation_is_refused_once_its_marker_exists_except_in_upstreams_v2()
    {
        var creation = new SetOptions(PrevExist: false) { UnlessExists = "/revoked/1" };
        await _keys.SetAsync("/first", "v", creation, Cancel);
        await _keys.SetAsync("/revoked/1", "", new(), Cancel);

        var refusal = await Record.ExceptionAsync(() => _keys.SetAsync("/second", "v", creation, Cancel));

        bool knowsCondition = Expected == ApiVersion.V3 || this is BuiltInEtcdKeysTests;
        Assert.Equal(knowsCondition ? EtcdErrorCode.TestFailed : null, (refusal as EtcdException)?.Error.Code);
    }

    [Fact]
    public async Task A_key_has_its_value_and_both_indexes()
    {
        var created = await _keys.SetAsync("/a/\u00e9 b", "v \u00e9\n\"", new(), Cancel);
        var updated = await _keys.SetAsync("/a/\u00e9 b", "w", new(PrevExist: true), Cancel);
        var found = await _keys.GetAsync("/a/\u00e9 b", new(IsQuorum: true), Cancel);

        Assert.Equal(("set", "update"), (created.Event.Action, updated.Event.Action));
        Assert.Equal("v \u00e9\n\"", updated.Event.PrevNode?.Value);
        Assert.Equal(("/a/\u00e9 b", "w", created.Node.ModifiedIndex, updated.Node.ModifiedIndex), (found.Node.Key, found.Node.Value, found.Node.CreatedIndex, found.Node.ModifiedIndex));
        Assert.True(updated.Node.ModifiedIndex > created.Node.ModifiedIndex);
        Assert.True(found.EtcdIndex >= updated.Node.ModifiedIndex);
    }

    // Programs decide by these codes.
    [Fact]
    public async Task A_failed_condition_has_its_code()
    {
        ulong index = (await _keys.SetAsync("/d/k", "1", new(PrevExist: false), Cancel)).Node.ModifiedIndex;

        await RefusesAsync(EtcdErrorCode.NodeExist, () => _keys.SetAsync("/d/k", "2", new(PrevExist: false), Cancel));
        await RefusesAsync(EtcdErrorCode.KeyNotFound, () => _keys.SetAsync("/none", "2", new(PrevExist: true), Cancel));
        await RefusesAsync(EtcdErrorCode.KeyNotFound, () => _keys.SetAsync("/none", "2", new(PrevValue: "1"), Cancel));
        await RefusesAsync(EtcdErrorCode.TestFailed, () => _keys.SetAsync("/d/k", "2", new(PrevValue: "0"), Cancel), "[0 != 1]");
        await RefusesAsync(EtcdErrorCode.TestFailed, () => _keys.SetAsync("/d/k", "2", new(PrevIndex: index + 5), Cancel), $"[{index + 5} != {index}]");
        await RefusesAsync(EtcdErrorCode.TestFailed, () => _keys.DeleteAsync("/d/k", new(PrevValue: "0"), Cancel), "[0 != 1]");
        await RefusesAsync(EtcdErrorCode.TestFailed, () => _keys.DeleteAsync("/d/k", new(PrevIndex: index + 5), Cancel), $"[{index + 5} != {index}]");
        await RefusesAsync(EtcdErrorCode.KeyNotFound, () => _keys.GetAsync("/none", new(), Cancel));
        await RefusesAsync(EtcdErrorCode.KeyNotFound, () => _keys.DeleteAsync("/none", new(IsRecursive: true), Cancel));
        Assert.Equal("1", (await _keys.GetAsync("/d/k", new(), Cancel)).Node.Value);

        var swapped = await _keys.SetAsync("/d/k", "2", new(PrevValue: "1", PrevIndex: index), Cancel);
        var removed = await _keys.DeleteAsync("/d/k", new(PrevIndex: swapped.Node.ModifiedIndex), Cancel);
        Assert.Equal(("compareAndSwap", "compareAndDelete", "2"), (swapped.Event.Action, removed.Event.Action, removed.Event.PrevNode?.Value));
    }

    [Fact]
    public async Task A_key_is_no_directory_and_a_directory_is_no_key()
    {
        await _keys.SetAsync("/d/sub/k", "1", new(), Cancel);

        await RefusesAsync(EtcdErrorCode.NotFile, () => _keys.SetAsync("/d/sub", "2", new(), Cancel));
        await RefusesAsync(EtcdErrorCode.NodeExist, () => _keys.SetAsync("/d/sub", "2", new(PrevExist: false), Cancel));
        await RefusesAsync(EtcdErrorCode.NotDirectory, () => _keys.SetAsync("/d/sub/k/below", "2", new(), Cancel), "/d/sub/k");
        await RefusesAsync(EtcdErrorCode.NotFile, () => _keys.DeleteAsync("/d", new(), Cancel));
        await RefusesAsync(EtcdErrorCode.DirectoryNotEmpty, () => _keys.DeleteAsync("/d", new(IsDirectory: true), Cancel));
        await RefusesAsync(EtcdErrorCode.NotFile, () => _keys.DeleteAsync("/d", new(PrevValue: "1"), Cancel));
        var removed = await _keys.DeleteAsync("/d", new(IsRecursive: true), Cancel);

        Assert.Equal(("delete", true), (removed.Event.Action, removed.Node.IsDirectory));
        await RefusesAsync(EtcdErrorCode.KeyNotFound, () => _keys.GetAsync("/d/sub/k", new(), Cancel));
    }

    [Fact]
    public async Task A_listing_shows_the_tree_without_hidden_names()
    {
        foreach (string key in (string[])["/t/b", "/t/a/1", "/t/a/2/x", "/t/a-b", "/t/_hidden/k", "/other"])
        {
            await _keys.SetAsync(key, $"value of {key}", new(), Cancel);
        }

        Assert.Equal("/t{/t/a{} /t/a-b /t/b}", Draw((await _keys.GetAsync("/t", new(IsSorted: true), Cancel)).Node));
        Assert.Equal("/t{/t/a{/t/a/1 /t/a/2{/t/a/2/x}} /t/a-b /t/b}", Draw((await _keys.GetAsync("/t", new(IsRecursive: true, IsSorted: true), Cancel)).Node));
        Assert.Equal("/t/_hidden{/t/_hidden/k}", Draw((await _keys.GetAsync("/t/_hidden", new(IsRecursive: true), Cancel)).Node));
        Assert.Equal("value of /t/a-b", (await _keys.GetAsync("/t", new(IsSorted: true), Cancel)).Node.Nodes[1].Value);
        Assert.Equal(["/other", "/t"], (await _keys.GetAsync("/", new(IsSorted: true), Cancel)).Node.Nodes.Select(node => node.Key));
    }

    // etcd 3 sends a listing in pages of a thousand keys.
    [Fact]
    [SlowTest]
    public async Task A_large_listing_is_complete()
    {
        await Parallel.ForEachAsync(
            Enumerable.Range(0, 2500), new ParallelOptions { MaxDegreeOfParallelism = 32, CancellationToken = Cancel }, async (i, stop) => await _keys.SetAsync($"/many/{i % 3}/{i:D4}", $"{i}", new(), stop));

        var all = (await _keys.GetAsync("/many", new(IsRecursive: true, IsSorted: true), Cancel)).Node;

        Assert.Equal([834, 833, 833], all.Nodes.Select(directory => directory.Nodes.Length));
        Assert.All(all.Nodes.SelectMany(directory => directory.Nodes), node => Assert.Equal(node.Value, $"{int.Parse(node.Key.Split('/')[^1])}"));
        Assert.Equal("/many{/many/0{} /many/1{} /many/2{}}", Draw((await _keys.GetAsync("/many", new(IsSorted: true), Cancel)).Node));
    }

    [Fact]
    [SlowTest]
    public async Task A_key_with_a_TTL_expires_unless_it_is_written_again()
    {
        await _keys.SetAsync("/ttl/long", "1", new(Ttl: TimeSpan.FromHours(2)), Cancel);
        await _keys.SetAsync("/ttl/kept", "1", new(Ttl: TimeSpan.FromSeconds(2)), Cancel);
        await _keys.SetAsync("/ttl/kept", "2", new(), Cancel);

        // This key comes last, so its expiry is the next event however long the writes take.
        var writing = Stopwatch.StartNew();
        var written = await _keys.SetAsync("/ttl/short", "1", new(Ttl: TimeSpan.FromSeconds(2)), Cancel);

        Assert.InRange(written.Node.TtlSeconds, 2 - (long)writing.Elapsed.TotalSeconds, 2);
        Assert.InRange((await _keys.GetAsync("/ttl/long", new(NeedsTtl: true), Cancel)).Node.TtlSeconds, 7100, 7200);
        await foreach (var events in _keys.WatchAsync("/ttl", isRecursive: true, written.Node.ModifiedIndex + 1, Cancel))
        {
            Assert.Equal("/ttl/short", Assert.Single(events.Events).Node.Key);
            Assert.True(events.Events[0].IsRemoval);
            break;
        }

        // etcd 3 sends an event before its transaction ends, so only a read with a quorum is sure to show the change.
        var left = await _keys.GetAsync("/ttl", new(IsSorted: true, IsQuorum: true), Cancel);
        Assert.Equal(["/ttl/kept", "/ttl/long"], left.Node.Nodes.Select(node => node.Key));
    }

    [Fact]
    public async Task A_watch_continues_from_any_index_and_misses_nothing()
    {
        ulong first = (await _keys.SetAsync("/w/a", "1", new(), Cancel)).Node.ModifiedIndex;
        await _keys.SetAsync("/w-beside", "1", new(), Cancel);
        await _keys.SetAsync("/w/a", "2", new(), Cancel);
        await _keys.DeleteAsync("/w/a", new(), Cancel);
        var seen = new List<string>();

        await using var watch = _keys.WatchAsync("/w", isRecursive: true, first, Cancel).GetAsyncEnumerator(Cancel);
        while (seen.Count < 4 && await watch.MoveNextAsync())
        {
            seen.AddRange(watch.Current.Events.Select(happened => $"{happened.Action} {happened.Node.Key} {happened.Node.Value} after {happened.PrevNode?.Value}"));
            if (seen.Count == 3)
            {
                // The watch is open now and receives this event when it happens.
                await _keys.SetAsync("/w/b/c", "3", new(), Cancel);
            }
        }

        Assert.Equal(["set /w/a 1 after ", "set /w/a 2 after 1", "delete /w/a  after 2", "set /w/b/c 3 after "], seen);
    }

    [Fact]
    public async Task Ordered_keys_get_increasing_names()
    {
        string[] names = await Task.WhenAll(Enumerable.Range(0, 20).Select(async i => (await _keys.CreateInOrderAsync("/queue", $"{i}", null, Cancel)).Node.Key));
        var later = await _keys.CreateInOrderAsync("/queue", "last", TimeSpan.FromSeconds(60), Cancel);

        var listed = (await _keys.GetAsync("/queue", new(IsSorted: true), Cancel)).Node.Nodes;
        Assert.Equal(names.Order(StringComparer.Ordinal).Append(later.Node.Key), listed.Select(node => node.Key));
        Assert.Equal(listed.OrderBy(node => node.CreatedIndex), listed);
        Assert.Matches("^/queue/[0-9]{20}$", later.Node.Key);
    }

    [Fact]
    public async Task A_directory_of_its_own_is_made_or_refused()
    {
        Task<KeyResponse> MakeAsync() => _keys.SetAsync("/empty", null, new(IsDirectory: true), Cancel);

        if (HasDirectories)
        {
            Assert.True((await MakeAsync()).Node.IsDirectory);
        }
        else
        {
            Assert.StartsWith("etcd 3 has no directories", (await Assert.ThrowsAsync<EtcdApiException>(MakeAsync)).Message, StringComparison.Ordinal);
        }
    }

    private static async Task RefusesAsync(EtcdErrorCode code, Func<Task<KeyResponse>> ask, string? cause = null)
    {
        var refused = (await Assert.ThrowsAsync<EtcdException>(ask)).Error;
        Assert.Equal((code, cause ?? refused.Cause), (refused.Code, refused.Cause));
    }

    private static string Draw(KeyNode node) => node.IsDirectory ? $"{node.Key}{{{string.Join(' ', node.Nodes.Select(Draw))}}}" : node.Key;
}

/// <summary>coreutil's etcd.</summary>
public sealed class BuiltInEtcdKeysTests : KeysContract
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-keys-").FullName;
    private EtcdServer? _server;

    protected override ApiVersion Expected => ApiVersion.V2;

    private protected override async Task<EtcdHttpClient> StartAsync()
    {
        _server = await EtcdServerTests.StartAsync(_directory, isForced: false, out var url);
        return new(new() { Endpoints = [url], EndpointTimeout = TimeSpan.FromSeconds(30) });
    }

    private protected override async ValueTask StopAsync()
    {
        await (_server?.DisposeAsync() ?? ValueTask.CompletedTask);
        Directory.Delete(_directory, recursive: true);
    }
}

/// <summary>A real etcd 3, with the v2 API or with only the v3 API.</summary>
public abstract class RealEtcdKeysContract(EtcdVersion version, ApiVersion api) : KeysContract
{
    private RealEtcd? _etcd;

    protected override ApiVersion Expected => api;

    protected override bool HasDirectories => api == ApiVersion.V2;

    private protected override async Task<EtcdHttpClient> StartAsync()
    {
        _etcd = await RealEtcd.StartAsync(new DebianEtcd(version) { HasV2 = api == ApiVersion.V2 });
        return _etcd.Connect();
    }

    private protected override ValueTask StopAsync() => _etcd?.DisposeAsync() ?? ValueTask.CompletedTask;
}

/// <summary>The keys as fleet uses them: over gRPC after the first request.</summary>
public abstract class GrpcKeysContract(EtcdVersion version) : RealEtcdKeysContract(version, ApiVersion.V3)
{
    private protected override IKeysApi KeysOf(EtcdHttpClient http) => new DeferredKeys(async cancel =>
    {
        var keys = new GatewayKeys(Gateway.WithGrpc(http, TimeProvider.System), TimeProvider.System);
        await keys.GetAsync("/", new(), cancel);
        return keys;
    });
}

public sealed class Etcd34GrpcKeysTests() : GrpcKeysContract(EtcdVersion.V34);

public sealed class Etcd35GrpcKeysTests() : GrpcKeysContract(EtcdVersion.V35);

public sealed class Etcd34V2KeysTests() : RealEtcdKeysContract(EtcdVersion.V34, ApiVersion.V2);

public sealed class Etcd34V3KeysTests() : RealEtcdKeysContract(EtcdVersion.V34, ApiVersion.V3);

public sealed class Etcd35V2KeysTests() : RealEtcdKeysContract(EtcdVersion.V35, ApiVersion.V2);

public sealed class Etcd35V3KeysTests() : RealEtcdKeysContract(EtcdVersion.V35, ApiVersion.V3);
