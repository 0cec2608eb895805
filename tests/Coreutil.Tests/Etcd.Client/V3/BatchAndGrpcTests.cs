using System.Collections.Concurrent;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Client.V3;

/// <summary>The requests that a client with many of them sends to a real etcd 3.</summary>
public abstract class BatchAndGrpcTests(EtcdVersion version) : IAsyncLifetime
{
    private RealEtcd? _etcd;
    private EtcdHttpClient? _http;

    protected ConcurrentQueue<string> Requests { get; } = [];

    protected static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        _http?.Dispose();
        await (_etcd?.DisposeAsync() ?? ValueTask.CompletedTask);
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task Writes_of_the_same_moment_share_requests_and_each_gets_its_own_answer()
    {
        var keys = await ConnectAsync(new(version));
        await ForEachAsync(200, number => keys.SetAsync($"/d/{number}/k", $"old{number}", new(), Cancel));
        Requests.Clear();

        var written = await ForEachAsync(200, number => keys.SetAsync($"/d/{number}/k", "new", new(PrevValue: $"old{number}"), Cancel));
        var read = await ForEachAsync(200, number => keys.GetAsync($"/d/{number}/k", new(IsQuorum: true), Cancel));

        Assert.Equal(Enumerable.Range(0, 200).Select(number => $"old{number}"), written.Select(answer => answer.Event.PrevNode?.Value));
        Assert.Equal(written.Select(answer => answer.Node), read.Select(answer => answer.Node));
        Assert.InRange(Requests.Count, 2, 200);
        Assert.All(Requests, path => Assert.Equal("/etcdserverpb.KV/Txn", path));
    }

    [Fact]
    public async Task Of_writes_that_exclude_each_other_one_succeeds_and_a_refusal_fails_no_other_write()
    {
        var keys = await ConnectAsync(new(version));
        await keys.SetAsync("/taken", "1", new(), Cancel);
        string[] rivals = ["/one", "/one", "/one/below", "/one"];
        string[] others = [.. Enumerable.Range(0, 20).Select(number => $"/other/{number}")];

        bool[] created = await Task.WhenAll(((string[])["/first", .. rivals, "/taken", .. others]).Select(TryCreateAsync));

        Assert.Single(created[1..5], isCreated => isCreated);
        Assert.False(created[5]);
        Assert.All(created[6..], Assert.True);

        async Task<bool> TryCreateAsync(string key) =>
            await Record.ExceptionAsync(() => keys.SetAsync(key, "2", new(PrevExist: false), Cancel)) switch
            {
                null => true,
                EtcdException { Error.Code: EtcdErrorCode.NodeExist or EtcdErrorCode.NotDirectory } => false,
                var other => throw other,
            };
    }

    [Fact]
    public async Task A_cancelled_write_is_not_sent_and_the_others_of_its_batch_are()
    {
        var keys = await ConnectAsync(new(version));

        var writes = Enumerable.Range(0, 10).Select(number => keys.SetAsync($"/k/{number}", "v", new(), new(canceled: number == 5)));
        var failures = await Task.WhenAll(writes.Select(async write => await Record.ExceptionAsync(() => write)));

        Assert.IsType<OperationCanceledException>(Assert.Single(failures.OfType<Exception>()), exactMatch: false);
        Assert.Equal(9, (await keys.GetAsync("/k", new(IsQuorum: true), Cancel)).Node.Nodes.Length);
    }

    [Fact]
    public async Task An_etcd_with_smaller_transactions_gets_smaller_ones_and_its_refusal_is_the_answer()
    {
        var keys = await ConnectAsync(new(version) { Flags = ["--max-txn-ops=8"] });

        await ForEachAsync(50, number => keys.SetAsync($"/k/{number}", "v", new(), Cancel));

        var ranges = Enumerable.Range(0, 50).Select(number => KeyRange.Only($"/k/{number}"));
        Assert.Equal(50, (await new Gateway(_http!).ReadAsync(ranges, Cancel)).Length);

        Requests.Clear();
        var refused = await Assert.ThrowsAsync<EtcdException>(() => keys.SetAsync("/1/2/3/4/5/6/7/8/9", "v", new(), Cancel));
        Assert.Equal("etcdserver: too many operations in txn request", refused.Reason);
        Assert.Equal(["/etcdserverpb.KV/Txn"], Requests);
    }

    [Fact]
    [SlowTest]
    public async Task A_key_with_a_ttl_renews_its_lease_over_grpc_and_gets_a_new_one_after_its_end()
    {
        var keys = await ConnectAsync(new(version));
        var ttl = TimeSpan.FromSeconds(2);
        await keys.SetAsync("/first", "v", new(), Cancel);
        await keys.SetAsync("/kept", "v", new(TimeSpan.FromMinutes(10)), Cancel);
        var written = await keys.SetAsync("/ending", "v", new(ttl), Cancel);
        await keys.WatchAsync("/ending", isRecursive: false, written.Node.ModifiedIndex + 1, Cancel).FirstAsync(Cancel);
        Requests.Clear();

        await keys.SetAsync("/kept", null, new(TimeSpan.FromMinutes(10), IsRefresh: true), Cancel);
        await keys.SetAsync("/ending", "v", new(ttl), Cancel);

        Assert.Equal(["LeaseKeepAlive", "Txn", "LeaseKeepAlive", "LeaseGrant", "Txn"], Requests.Select(path => path.Split('/')[^1]));
    }

    private static Task<KeyResponse[]> ForEachAsync(int count, Func<int, Task<KeyResponse>> request) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(request));

    private protected async Task<GatewayKeys> ConnectAsync(DebianEtcd etcd, string? url = null)
    {
        _etcd = await RealEtcd.StartAsync(etcd);
        _http = new(new()
        {
            Endpoints = [new(url ?? etcd.Url)],
            EndpointTimeout = TimeSpan.FromMinutes(1),
            OnRequest = (request, _) => Requests.Enqueue(request.PathAndQuery),
        });
        return new(Gateway.WithGrpc(_http, TimeProvider.System), TimeProvider.System);
    }
}

public sealed class Etcd34BatchAndGrpcTests() : BatchAndGrpcTests(EtcdVersion.V34);

public sealed class Etcd35BatchAndGrpcTests() : BatchAndGrpcTests(EtcdVersion.V35)
{
    [Fact]
    public async Task An_endpoint_without_grpc_is_asked_for_it_only_once()
    {
        string url = DebianEtcd.FreeUrl();
        var keys = await ConnectAsync(new(EtcdVersion.V35) { Flags = [$"--listen-client-http-urls={url}"] }, url);

        for (int number = 0; number < 5; number++)
        {
            await keys.SetAsync("/k", $"{number}", new(), Cancel);
        }

        Assert.Equal("4", (await keys.GetAsync("/k", new(IsQuorum: true), Cancel)).Node.Value);
        Assert.Single(Requests, path => !path.StartsWith("/v3/", StringComparison.Ordinal));
    }
}
