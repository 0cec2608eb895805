using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Detection;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Tests.Etcd.Server;

namespace Coreutil.Tests.Etcd.Client;

/// <summary>Watches of real stores that are restored or replaced.</summary>
public sealed class RestoreTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [SlowTest]
    [InlineData(true, 0)]
    [InlineData(true, 30)] // the new store's index has passed the old one, so only the ID tells
    [InlineData(false, 0)] // a copy of the directory has the same ID, so only the index tells
    public async Task The_events_of_exec_watch_continue_with_the_restored_keys(bool isBackup, int laterWrites)
    {
        await using var member = new LoneMember();
        string copy = $"{member.Root}/copy";
        await member.StartAsync();
        await member.SetAsync("/a/k", "old");
        if (isBackup)
        {
            DataDirectoryBackup.Copy(member.Data, "", copy, "");
        }
        else
        {
            string segment = Directory.GetFiles($"{member.Data}/member/wal").Single();
            File.Copy(segment, Path.Combine(Directory.CreateDirectory($"{copy}/member/wal").FullName, Path.GetFileName(segment)));
        }

        await WriteAsync(member.Keys, 10);
        ulong first = (await member.Keys.SetAsync("/a/lost", "new", new(), Cancel)).EtcdIndex;
        using var http = new EtcdHttpClient(new() { Endpoints = [member.Url], EndpointTimeout = TimeSpan.Zero });
        var plain = ApiDetection.KeysOf(http, ApiVersion.Auto, TimeProvider.System);
        var keys = new GuardedKeys(plain, http.Choice, GuardedKeys.UsualLimit, TimeProvider.System);
        await using var changes = new EventStream(new ResumingKeys(keys), TimeProvider.System)
            .FollowAsync("/a", isRecursive: true, first, Cancel).GetAsyncEnumerator(Cancel);
        Assert.Equal("set /a/lost", await NextAsync(changes));

        await member.StartAsync(member.Config with { DataDirectory = copy, ForcesNewCluster = true });
        await WriteAsync(member.Keys, laterWrites);

        Assert.Equal("restored", await NextAsync(changes));
        Assert.Equal("set /a/k", await NextAsync(changes));
        Assert.Equal("delete /a/lost", await NextAsync(changes));
        await member.SetAsync("/a/next");
        Assert.Equal("set /a/next", await NextAsync(changes));
    }

    // The reader is between two polls during the restore, so no request of it fails.
    [Fact]
    public async Task The_watch_of_confd_and_fleetd_lists_a_restored_store_again_and_that_of_etcdctl_ends()
    {
        await using var member = new LoneMember();
        await member.StartAsync();
        DataDirectoryBackup.Copy(member.Data, "", $"{member.Root}/backup", "");
        await WriteAsync(member.Keys, 10);
        await using var changes = new KeyWatcher(member.Keys, TimeProvider.System).WatchAsync("/a", Cancel).GetAsyncEnumerator(Cancel);
        Assert.Equal("listed", await NextAsync(changes));
        var keys = member.Keys;
        ulong index = (await keys.GetAsync("/", new(), Cancel)).EtcdIndex;

        await member.StartAsync(member.Config with { DataDirectory = $"{member.Root}/backup", ForcesNewCluster = true });

        Assert.Equal("listed", await NextAsync(changes));
        await member.SetAsync("/a/next");
        Assert.Equal("set /a/next", await NextAsync(changes));
        await Assert.ThrowsAsync<StoreReplacedException>(
            () => keys.WatchSameStoreAsync("/a", isRecursive: true, index + 1, keys.Replaced, Cancel).FirstAsync(Cancel).Soon());
    }

    [Theory]
    [InlineData(ApiVersion.V2)]
    [InlineData(ApiVersion.V3)]
    public async Task Another_upstream_cluster_at_the_same_endpoint_is_noticed(ApiVersion api)
    {
        var starting = RealEtcd.StartAsync(hasV2: true);
        await using var old = await RealEtcd.StartAsync(hasV2: true);
        await using var other = await starting;
        var reached = other.Url;
        using var http = new EtcdHttpClient(new() { Endpoints = [other.Url], Resolve = _ => reached, EndpointTimeout = TimeSpan.Zero });
        await WriteAsync(ApiDetection.KeysOf(http, api, TimeProvider.System), 5);
        reached = old.Url;
        var keys = ApiDetection.KeysOf(http, api, TimeProvider.System);
        var replaced = keys.Replaced;
        ulong index = (await keys.SetAsync("/a/k", "v", new(), Cancel)).EtcdIndex;
        await keys.GetAsync("/a/k", new(IsQuorum: true), Cancel);
        Assert.False(replaced.IsCancellationRequested);

        // The watches of etcd 3 use the endpoint as it is given, which is the other cluster too.
        reached = other.Url;

        await Assert.ThrowsAsync<StoreReplacedException>(
            () => keys.WatchSameStoreAsync("/a", isRecursive: true, index + 1, replaced, Cancel).FirstAsync(Cancel).Soon());
        Assert.False(keys.Replaced.IsCancellationRequested);
    }

    [Fact]
    public void Only_a_linearizable_answer_below_an_index_from_before_its_request_shows_a_restore()
    {
        var detector = new RestoreDetector();
        var (replaced, early) = (detector.Replaced, detector.Now);
        detector.OnAnswer(detector.Now, "c", 10, isLinearizable: true);
        var old = detector.Now;

        detector.OnAnswer(early, "c", 9, isLinearizable: true);
        detector.OnAnswer(detector.Now, "c", 5, isLinearizable: false);
        detector.OnAnswer(detector.Now, "", 0, isLinearizable: true);
        Assert.False(replaced.IsCancellationRequested);

        detector.OnAnswer(detector.Now, "c", 5, isLinearizable: true);
        Assert.True(replaced.IsCancellationRequested);

        // A late answer of the old store does not make the new one look restored.
        replaced = detector.Replaced;
        detector.OnAnswer(old, "c", 11, isLinearizable: true);
        detector.OnAnswer(detector.Now, "c", 6, isLinearizable: true);
        Assert.False(replaced.IsCancellationRequested);
    }

    private static async Task WriteAsync(IKeysApi keys, int count)
    {
        for (int number = 0; number < count; number++)
        {
            await keys.SetAsync("/other", "v", new(), Cancel);
        }
    }

    private static async Task<string> NextAsync(IAsyncEnumerator<KeyChange> changes)
    {
        Assert.True(await changes.MoveNextAsync().Soon());
        return changes.Current switch
        {
            KeyChange.Happened { Events: [var only] } => $"{only.Action} {only.Node.Key}",
            KeyChange.Listed listed => listed.FollowsRestore ? "restored" : "listed",
            var other => other.ToString(),
        };
    }
}
