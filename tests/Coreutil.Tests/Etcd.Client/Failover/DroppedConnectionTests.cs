using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Etcd.Client.Failover;

/// <summary>A relay before a real etcd 3 swallows the bytes of its present connections, and passes those of new ones.</summary>
public sealed class DroppedConnectionTests
{
    private int _drops;

    [Fact]
    public async Task A_write_is_repeated_over_a_new_connection_of_grpc()
    {
        await using var etcd = await RealEtcd.StartAsync(hasV2: false);
        using var relay = new TcpListener(IPAddress.Loopback, 0);
        relay.Start();

        await Waiting.UntilFirstEndAsync(
            [stop => RelayAsync(relay, etcd.Url, stop), stop => WriteAsync(new($"http://{relay.LocalEndpoint}"), stop)],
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
            byte[] buffer = new byte[4096];
            while (await from.ReadAsync(buffer, cancel) is > 0 and var length)
            {
                await to.WriteAsync(buffer.AsMemory(0, drops == Volatile.Read(ref _drops) ? length : 0), cancel);
            }
        }
    }
}
