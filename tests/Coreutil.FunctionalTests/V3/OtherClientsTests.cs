namespace Coreutil.FunctionalTests.V3;

/// <summary>Programs that speak only v3 follow the keys that clients of v2 write.</summary>
public sealed class OtherClientsTests : IDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(60);
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task CoreDNS_answers_with_the_keys_of_v2_until_they_expire()
    {
        string program = Find("coredns");
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["etcd"], arguments: ["--enable-v3"]);
        await using var etcd = daemon;
        int port = FreePorts.Next();
        await File.WriteAllTextAsync(
            _directory["Corefile"], $"test:{port} {{\n bind 127.0.0.1\n etcd {{\n endpoint {url}\n }}\n}}\n",
            TestContext.Current.CancellationToken);
        await SetAsync("10.0.0.7");

        await using var dns = await Daemon.StartAsync(program, ["-conf", _directory["Corefile"]], () => AnswersAsync("10.0.0.7"));

        await SetAsync("10.0.0.8");
        Assert.True(await AnswersAsync("10.0.0.8"));
        await SetAsync("10.0.0.8", "--ttl", "1");
        await dns.UntilAsync(() => AnswersAsync("NXDOMAIN"), _patience, "the name outlasts its key");

        async Task SetAsync(string host, params string[] options) => (await Published.RunAsync(
            Published.Link("etcdctl"), ["--endpoint", url, "set", .. options, "/skydns/test/db/1", $$"""{"host":"{{host}}"}"""])).Of("set");

        async Task<bool> AnswersAsync(string text) =>
            (await Published.RunAsync("busybox", ["nslookup", "-type=a", "db.test", $"127.0.0.1:{port}"]))
                .Output.Contains(text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Python_with_the_C_core_of_gRPC_uses_keys_leases_watches_and_locks()
    {
        Assert.SkipUnless(Directory.Exists("/usr/lib/python3/dist-packages/etcd3"), "Debian's python3-etcd3 is not installed");
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["etcd"], arguments: ["--enable-v3"]);
        await using var etcd = daemon;
        string script = $$"""
            import etcd3, urllib.request
            client = etcd3.client('127.0.0.1', {{new Uri(url).Port}})
            events, cancel = client.watch_prefix('/p/')
            urllib.request.urlopen(urllib.request.Request('{{url}}/v2/keys/p/old', b'value=1', method='PUT'))
            lease = client.lease(60)
            client.put('/p/large', 'x' * 1000000, lease)
            lease.refresh()
            print(client.replace('/p/old', '1', '2'), client.status().version)
            lease.revoke()
            for _ in range(4):
                event = next(events)
                print(type(event).__name__, event.key.decode(), len(event.value))
            cancel()
            with client.lock('job') as lock:
                print(lock.is_acquired())
            """;

        var outcome = await Published.RunAsync("/usr/bin/python3", ["-c", script]);

        Assert.Equal(
            "True 3.5.24\nPutEvent /p/old 1\nPutEvent /p/large 1000000\nPutEvent /p/old 1\nDeleteEvent /p/large 0\nTrue\n",
            outcome.Of("python"));
    }

    /// <summary>Returns the path of Traefik or CoreDNS. Skips the test if it is missing.</summary>
    internal static string Find(string program) => PeerFiles.Cached($"proxies/bin/{program}");
}
