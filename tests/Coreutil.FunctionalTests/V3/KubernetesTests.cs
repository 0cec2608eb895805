using System.Collections.Concurrent;
using System.Text.Json;
using Coreutil.FunctionalTests.Cluster;

namespace Coreutil.FunctionalTests.V3;

/// <summary>kube-apiserver keeps its objects in three members. It needs no node for that.</summary>
public sealed class KubernetesTests(ITestOutputHelper output) : IDisposable
{
    private const int Listed = 120;
    private readonly TemporaryDirectory _directory = new();
    private readonly int _port = FreePorts.Next();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string[] Connection =>
    [
        $"--server=https://127.0.0.1:{_port}", "--insecure-skip-tls-verify", "--token=test", $"--cache-dir={_directory["cache"]}",
        "--kubeconfig=/dev/null",
    ];

    public void Dispose() => _directory.Dispose();

    /// <param name="hasCache">False sends each list and watch to etcd. With the cache, lists depend on reports of progress.</param>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Objects_are_created_listed_watched_and_deleted_while_members_are_killed(bool hasCache)
    {
        Assert.SkipWhen(Environment.GetEnvironmentVariable("COREUTIL_KUBERNETES") is null, "./build.sh kubernetes runs this test");
        await using var cluster = await TestCluster.StartAsync(3, "--enable-v3", "--snapshot-count", "100");
        await using var server = await StartServerAsync(string.Join(',', cluster.Members.Select(member => member.ClientUrl)), hasCache);
        await RunAsync("create", "namespace", "shop");
        await CheckPagesAsync();
        await CheckConflictAsync();

        string version = (await ListAsync("limit=1")).GetProperty("metadata").GetProperty("resourceVersion").GetString()!;
        string events = $"/api/v1/namespaces/shop/configmaps?watch=1&resourceVersion={version}";
        await using var watch =
            await Daemon.StartAsync(Program("kubectl"), [.. Connection, "get", "--raw", events], () => Task.FromResult(true));
        var created = await CreateWhileKillingAsync(cluster);

        await watch.UntilAsync(() => Task.FromResult(!created.Except(Added()).Any()), TimeSpan.FromSeconds(60), "the watch misses objects");
        Assert.Distinct(Added());
        Assert.Subset(NamesOf(await ListAsync("")).ToHashSet(), created.ToHashSet());
        await RunAsync("delete", "--raw", "/api/v1/namespaces/shop/configmaps");
        Assert.Empty(NamesOf(await ListAsync("")));
        output.WriteLine($"{Listed} objects in pages, and {created.Count} created and watched during six kills");

        string[] Added() =>
        [
            .. watch.Log.Split('\n').Where(line => line.StartsWith("{\"type\":\"ADDED\"", StringComparison.Ordinal))
                .Select(line => NameOf(JsonElement.Parse(line).GetProperty("object"))),
        ];
    }

    [Fact]
    public async Task Objects_are_copied_from_upstream_etcd_with_their_versions_and_back()
    {
        Assert.SkipWhen(Environment.GetEnvironmentVariable("COREUTIL_KUBERNETES") is null, "./build.sh kubernetes runs this test");
        var old = await Daemon.StartAsync(new DebianEtcd(EtcdVersion.V35), _directory["old"]);
        await using var first = old.Daemon;
        var own = await Daemon.StartEtcdAsync(_directory["own"], arguments: ["--enable-v3"]);
        await using var second = own.Daemon;
        var back = await Daemon.StartAsync(new DebianEtcd(EtcdVersion.V35), _directory["back"]);
        await using var third = back.Daemon;
        string objects;
        await using (await StartServerAsync(old.Url, hasCache: true))
        {
            await RunAsync("create", "namespace", "shop");
            await CheckPagesAsync();
            objects = await RunAsync("get", "configmaps", "--output=json");
        }

        await CopyAsync(old.Url, own.Url);
        await using (await StartServerAsync(own.Url, hasCache: true))
        {
            Assert.Equal(objects, await RunAsync("get", "configmaps", "--output=json"));
            await CheckConflictAsync();
        }

        await CopyAsync(own.Url, back.Url);
        await using var server = await StartServerAsync(back.Url, hasCache: true);
        Assert.Equal(Listed - 1, NamesOf(await ListAsync("")).Count());
        Assert.Equal(["page100"], NamesOf(await ListAsync("labelSelector=changed")));

        async Task CopyAsync(string source, string target) =>
            output.WriteLine((await Published.RunAsync(Published.Link("etcdctl3"), ["--endpoints", source, "copy", target])).Of("copy"));
    }

    private static string Program(string name) => CacheDirectory.Of($"kubernetes/bin/{name}");

    private static string NameOf(JsonElement item) => item.GetProperty("metadata").GetProperty("name").GetString()!;

    private static IEnumerable<string> NamesOf(JsonElement list) => list.GetProperty("items").EnumerateArray().Select(NameOf);

    private Task<Outcome> TryAsync(params string[] arguments) =>
        Published.RunAsync(Program("kubectl"), [.. Connection, "--namespace=shop", .. arguments], TimeSpan.FromMinutes(2));

    private async Task<string> RunAsync(params string[] arguments) => (await TryAsync(arguments)).Of(string.Join(' ', arguments));

    private async Task<JsonElement> ListAsync(string query) =>
        JsonElement.Parse(await RunAsync("get", "--raw", $"/api/v1/namespaces/shop/configmaps?{query}"));

    private async Task<Daemon> StartServerAsync(string endpoints, bool hasCache)
    {
        await File.WriteAllTextAsync(_directory["tokens"], "test,admin,1,system:masters\n", Cancel);
        await Published.ShellAsync($"openssl genrsa -out {_directory["key"]} 2048");
        return await Daemon.StartAsync(
            Program("kube-apiserver"),
            [
                $"--etcd-servers={endpoints}", $"--watch-cache={hasCache}",
                "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", $"--secure-port={_port}", "--endpoint-reconciler-type=none",
                $"--cert-dir={_directory["certificates"]}", $"--token-auth-file={_directory["tokens"]}",
                "--service-cluster-ip-range=10.96.0.0/24",
                "--service-account-issuer=test", $"--service-account-key-file={_directory["key"]}",
                $"--service-account-signing-key-file={_directory["key"]}",
            ],
            async () => (await TryAsync("get", "--raw", "/readyz")).ExitCode == 0);
    }

    /// <summary>All pages show the moment of the first one, although an object of the last page is deleted meanwhile.</summary>
    private async Task CheckPagesAsync()
    {
        string[] names = [.. Enumerable.Range(100, Listed).Select(number => $"page{number}")];
        var objects = names.Select(name => $"---\napiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}");
        await File.WriteAllLinesAsync(_directory["objects.yaml"], objects, Cancel);
        await RunAsync("create", "--filename", _directory["objects.yaml"]);

        var page = await ListAsync("limit=50");
        await RunAsync("delete", "configmap", names[^1]);
        List<string> found = [.. NamesOf(page)];
        while (page.GetProperty("metadata").TryGetProperty("continue", out var token))
        {
            Assert.Equal(Listed - found.Count, page.GetProperty("metadata").GetProperty("remainingItemCount").GetInt32());
            page = await ListAsync($"limit=50&continue={token}");
            found.AddRange(NamesOf(page));
        }

        Assert.Equal(names, found);
    }

    private async Task CheckConflictAsync()
    {
        await File.WriteAllTextAsync(_directory["old.json"], await RunAsync("get", "configmap", "page100", "--output=json"), Cancel);
        await RunAsync("label", "configmap", "page100", "changed=yes");

        var replaced = await TryAsync("replace", "--filename", _directory["old.json"]);
        var repeated = await TryAsync("create", "configmap", "page100");

        Assert.Contains("the object has been modified", replaced.Error, StringComparison.Ordinal);
        Assert.Contains("already exists", repeated.Error, StringComparison.Ordinal);
    }

    /// <summary>Returns the objects whose creation was acknowledged.</summary>
    private async Task<ConcurrentBag<string>> CreateWhileKillingAsync(TestCluster cluster)
    {
        var created = new ConcurrentBag<string>();
        using var end = new CancellationTokenSource();
        var creating = CreateAsync();
        for (int round = 0; round < 6; round++)
        {
            var member = round % 2 == 0 ? await cluster.LeaderAsync() : cluster.Members[round / 2];
            await member.EndAsync("KILL");
            int goal = created.Count + 10;
            await cluster.UntilAsync(() => Task.FromResult(created.Count >= goal), TimeSpan.FromMinutes(2), "no object is created");
            member.Start();
            await cluster.UntilHealthyAsync();
        }

        await end.CancelAsync();
        await creating;
        return created;

        async Task CreateAsync()
        {
            for (int number = 0; !end.IsCancellationRequested; number++)
            {
                if ((await TryAsync("create", "configmap", $"new{number}")).ExitCode == 0)
                {
                    created.Add($"new{number}");
                }
            }
        }
    }
}
