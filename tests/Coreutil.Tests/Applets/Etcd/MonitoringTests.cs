using System.Net;
using System.Net.Sockets;
using Coreutil.Etcd.Rpc;
using Coreutil.Tests.Shared;
using Xunit.Sdk;
using static Coreutil.Tests.Applets.Etcd.RunningEtcd;

namespace Coreutil.Tests.Applets.Etcd;

// docs/reference/metrics.md, "Health" and "The names of etcd 3".
public sealed class MonitoringTests : IAsyncDisposable
{
    private readonly RunningEtcd _etcd = new();

    [Fact]
    public async Task A_busy_port_for_metrics_prevents_the_start()
    {
        using var other = new TcpListener(IPAddress.Loopback, new Uri(_etcd.MetricsUrl).Port);
        other.Start();

        await Assert.ThrowsAsync<FalseException>(() => _etcd.StartAsync());

        Assert.True(_etcd.HasLogged($"cannot listen on {_etcd.MetricsUrl}"), _etcd.Log.ToString());
    }

    [Fact]
    public async Task An_unusable_url_among_more_client_urls_prevents_the_start()
    {
        await Assert.ThrowsAsync<FalseException>(() => _etcd.StartAsync("", $"ETCD_LISTEN_CLIENT_HTTP_URLS={_etcd.Url}"));

        Assert.True(_etcd.HasLogged($"cannot listen on {_etcd.Url}"), _etcd.Log.ToString());
    }

    [Fact]
    public async Task A_member_without_a_quorum_is_alive_but_not_ready()
    {
        await _etcd.StartAsync($"--initial-cluster m={_etcd.PeerUrl},n={DebianEtcd.FreeUrl()}");
        using var client = new V3Client(_etcd.Url);
        (string Path, string Answer)[] probes =
        [
            ("health?exclude=NOSPACE&serializable=true", "200"), ("health?serializable=false", "503"), ("readyz", "503"),
            ("readyz?serializable=true", "503"), ("readyz?verbose", "503 [+]data_corruption ok"), ("readyz/non_learner", "200 ok"),
            ("livez", "200 ok"), ("livez/serializable_read", "200 ok"), ("livez?verbose", "200 [+]serializable_read ok\nok\n"),
            ("readyz/linearizable_read", "503 [-]linearizable_read failed: there is no leader"), ("readyz/none", "404"),
            ("readyz?exclude=non_learner", "503"), ("readyz?exclude=non_learner&exclude=linearizable_read", "200 ok"),
        ];

        foreach (var (path, answer) in probes)
        {
            Assert.StartsWith(answer, await GetAsync($"{_etcd.MetricsUrl}/{path}"), StringComparison.Ordinal);
        }

        foreach (string method in (string[])["Check", "Watch"])
        {
            using var call = await client.OpenAsync($"grpc.health.v1.Health/{method}", new EmptyRequest(), HealthCheckResponse.Parser);
            Assert.Equal(ServingStatus.Serving, (await call.ReadAsync()).Status);
        }
    }

    [Fact]
    public async Task The_port_for_metrics_serves_no_keys()
    {
        await _etcd.StartAsync("--enable-v3");

        foreach (string path in (string[])["v2/keys", "v2/backup", "v3/kv/range", "debug/vars", "livez/..%2Fv2%2Fkeys"])
        {
            Assert.Matches("^404", await GetAsync($"{_etcd.MetricsUrl}/{path}"));
        }
    }

    [Fact]
    public async Task Calls_are_counted_by_their_status_and_a_client_that_leaves_is_no_failure()
    {
        await _etcd.StartAsync("--enable-v3");
        using var client = new V3Client(_etcd.Url);

        await client.PutAsync("k", "v");
        await _etcd.UntilMetricAsync("etcd_network_client_grpc_received_bytes_total 6\n");
        await Assert.ThrowsAsync<RpcException>(() => client.PutAsync("k", lease: 7));
        (await client.WatchAsync(new() { Key = V3Client.Bytes("k") })).Dispose();

        const string Put = """grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}""";
        await _etcd.UntilMetricAsync($"grpc_server_started_total{{{Put} 2\n");
        await _etcd.UntilMetricAsync($"grpc_server_handling_seconds_count{{{Put} 2\n");
        await _etcd.UntilMetricAsync($"\"OK\",{Put} 1\n");
        await _etcd.UntilMetricAsync($"\"Unavailable\",{Put} 0\n");
        await _etcd.UntilMetricAsync($"\"NotFound\",{Put} 1\n");
        await _etcd.UntilMetricAsync("""Canceled",grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"} 1""");
    }

    [Fact]
    public async Task A_quiet_watch_gets_progress_at_the_given_interval()
    {
        await _etcd.StartAsync("--enable-v3", "ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=100ms");
        using var client = new V3Client(_etcd.Url);
        using var watch = await client.WatchAsync(new() { Key = V3Client.Bytes("k"), ProgressNotify = true });

        Assert.True((await watch.ReadAsync()).Created);
        Assert.True(await watch.ReadAsync() is { Created: false, Canceled: false, Events.Count: 0 });
    }

    [Fact]
    public async Task The_alerts_about_space_and_disks_get_their_series()
    {
        await _etcd.StartAsync("--enable-v3 --quota-backend-bytes 500000");
        using var client = new V3Client(_etcd.Url);
        await client.PutAsync("k");
        string[] lines =
        [
            "server_quota_backend_bytes 500000", @"mvcc_db_total_size_in_bytes [1-9]\d{1,4}", "server_proposals_failed_total 0",
            "disk_wal_fsync_duration_seconds_count [1-9].*", "disk_backend_commit_duration_seconds_count [1-9].*",
        ];

        string metrics = await GetAsync($"{_etcd.MetricsUrl}/metrics");

        Assert.All(lines, line => Assert.Matches($"\netcd_{line}\n", metrics));
    }

    [Fact]
    public async Task A_port_for_metrics_takes_the_certificate_of_the_client_ports()
    {
        var (files, url) = (new EtcdCertificates(_etcd.Root), DebianEtcd.FreeUrl("https"));

        await _etcd.StartAsync($"{string.Join(' ', files.ServerFlags)} --listen-metrics-urls {url}");

        Assert.True(_etcd.HasLogged($"listening for metrics on {url}"), _etcd.Log.ToString());
    }

    public ValueTask DisposeAsync() => _etcd.DisposeAsync();
}
