using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Etcd.Rpc;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Client.Failover;

/// <summary>A relay before a real etcd 3 swallows the bytes of its present connections, and passes those of new ones.</summary>
public sealed class DroppedConnectionTests
{
    private int _drops;
    private bool _dropsOnlyGrpcRequests;

    [Fact]
    [SlowTest]
    public Task A_write_is_repeated_over_a_new_connection_of_grpc() => BehindRelayAsync(WriteAsync);

    [Fact]
    [SlowTest]
    public Task Watches_leave_a_connection_of_grpc_that_holds_back_their_requests()
    {
        _dropsOnlyGrpcRequests = true;
        return BehindRelayAsync(WatchAsync);
    }

    private async Task BehindRelayAsync(Func<Uri, CancellationToken, Task> use)
    {
        await using var etcd = await RealEtcd.StartAsync(hasV2: false);
        using var relay = new TcpListener(IPAddress.Loopback, 0);
        relay.Start();

        await Waiting.UntilFirstEndAsync(
            [stop => RelayAsync(relay, etcd.Url, stop), stop => use(new($"http://{relay.LocalEndpoint}"), stop)],
            TestContext.Current.CancellationToken);
    }

    private async Task WriteAsync(Uri url, CancellationToken cancel)
    {
        var (paths, time) = (new ConcurrentQueue<string>(), TimeProvider.System);
        using var http = new EtcdHttpClient(new()
        {
            Endpoints = [url],
            EndpointTimeout = TimeSpan.FromSeconds(15),
            OnRequest = (request, _) => paths.Enqueue(request.PathAndQuery),
        });
        var keys = RegistryHome.WithSafeWrites(new GatewayKeys(Gateway.WithGrpc(http, time), time), new("/fleet/"), http.Choice, time);
        await keys.SetAsync("/target", "launched", new(), cancel);
        paths.Clear();
        Interlocked.Increment(ref _drops);

        await keys.SetAsync("/target", "loaded", new(), cancel);

        Assert.Equal(["/etcdserverpb.KV/Txn", "/etcdserverpb.KV/Txn"], paths.ToArray());
    }

    private async Task WatchAsync(Uri url, CancellationToken cancel)
    {
        using var http = new EtcdHttpClient(new() { Endpoints = [url], EndpointTimeout = Eventually.Timeout });
        var transport = new V3Transport(http, triesGrpc: true, TimeProvider.System);
        await PutAsync("/other");
        var request = new WatchRequest { CreateRequest = new() { Key = V3Client.Bytes("/target") } };
        using var before = await OpenAsync();
        Interlocked.Increment(ref _drops);
        using var first = await OpenAsync();
        using var onNewConnection = await OpenAsync();
        await PutAsync("/other");

        // The second replacement must not end the watches of the first one.
        Interlocked.Increment(ref _drops);
        using var second = await OpenAsync();
        await PutAsync("/target");

        foreach (var watch in (GatewayWatch[])[before, first, onNewConnection, second])
        {
            Assert.Equal("v", (await watch.ReadAsync(cancel).Soon())[0][0].Node.Value);
        }

        Task<GatewayWatch> OpenAsync() => transport.OpenWatchAsync(request, token: "", cancel);

        Task PutAsync(string key) => transport.SendAsync(
            new("kv/txn", new TxnRequest { Success = { V3Client.Put(key) } }, "KV/Txn"), TxnResponse.Parser, token: "", cancel);
    }

    private async Task RelayAsync(TcpListener relay, Uri etcd, CancellationToken cancel)
    {
        for (; ; )
        {
            _ = ConnectAsync(await relay.AcceptTcpClientAsync(cancel)).EndAsync();
        }

        async Task ConnectAsync(TcpClient accepted)
        {
            using TcpClient client = accepted, server = new();
            await server.ConnectAsync(etcd.Host, etcd.Port, cancel);
            await Task.WhenAny(PassAsync(client.GetStream(), server.GetStream()), PassAsync(server.GetStream(), client.GetStream()));
        }

        async Task PassAsync(Stream from, Stream to)
        {
            int drops = Volatile.Read(ref _drops);
            bool mayDrop = !_dropsOnlyGrpcRequests;
            byte[] buffer = new byte[4096];
            while (await from.ReadAsync(buffer, cancel) is > 0 and var length)
            {
                mayDrop |= buffer.AsSpan().StartsWith("PRI * HTTP/2"u8);
                await to.WriteAsync(buffer.AsMemory(0, mayDrop && drops != Volatile.Read(ref _drops) ? 0 : length), cancel);
            }
        }
    }
}
