using System.Net;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Tests.Etcd.Client;

namespace Coreutil.Tests.Etcd.Server.Import;

/// <summary>Debian's etcd writes a store. After the move, coreutil's etcd must answer as that one did.</summary>
public sealed class RealImportTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-import-").FullName;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [SlowTest]
    [InlineData(100_000, false)]
    [InlineData(70, true)]
    public async Task The_import_keeps_keys_indexes_deadlines_users_and_authentication(int snapshotCount, bool hasV3)
    {
        await using var old = await RealEtcd.StartAsync(hasV2: true, $"--snapshot-count={snapshotCount}", "--backend-batch-limit=1");
        using var http = new HttpClient { BaseAddress = old.Url };
        if (hasV3)
        {
            using var put = new StringContent("""{"key":"YQ==","value":"Yg=="}""");
            (await http.PostAsync(new Uri("/v3/kv/put", UriKind.Relative), put, Cancel)).EnsureSuccessStatusCode();
        }

        using var root = old.Connect("root", "secret");
        await RandomWrites.SendAsync(http, 400);
        using var anybody = old.Connect();
        await AwaitExpiryAsync(new KeysApi(anybody));
        var (nodes, index) = await ListAsync(new KeysApi(anybody));
        index += await ProtectAsync(root);
        Assert.Contains("a running etcd has locked", (await ImportAsync(old)).Error, StringComparison.Ordinal);
        await old.KillAsync();
        var files = FilesOf(old.Data);

        var import = await ImportAsync(old);

        Assert.StartsWith($"Imported the v2 store of etcd 3.4 at index {index}.", import.Output + import.Error, StringComparison.Ordinal);
        Assert.Contains("users: 2, roles: 2, authentication: on", import.Output, StringComparison.Ordinal);
        Assert.Matches(hasV3 ? "^[^\n]*keys or users of the v3 API[^\n]*\n$" : "^$", import.Error);
        Assert.Equal(hasV3, files.Exists(file => file.Contains(".snap", StringComparison.Ordinal)));
        Assert.Equal(files, FilesOf(old.Data));
        await using var server = await EtcdServerTests.StartAsync(_directory, isForced: true, out var url);
        using var moved = Connect(url, "root", "secret");
        var (imported, _) = await ListAsync(new KeysApi(moved));
        Assert.Equal(nodes.Select(node => node.Text), imported.Select(node => node.Text));
        // The import cuts the nanoseconds of a deadline, and the client rounds them.
        Assert.All(nodes.Zip(imported), pair => Assert.InRange(pair.First.Deadline - pair.Second.Deadline, 0, 1));
        Assert.Equal(HttpStatusCode.Unauthorized, await StatusAsync(url, null, null, "/private"));
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(url, null, null, "/public"));
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(url, "ann", "hers", "/private"));
        Assert.Equal(HttpStatusCode.Unauthorized, await StatusAsync(url, "ann", "wrong", "/private"));
    }

    [Fact]
    public async Task A_dump_keeps_the_order_of_a_queue_and_warns_that_it_has_no_users()
    {
        await using var old = await RealEtcd.StartAsync(hasV2: true);
        using var root = old.Connect("root", "secret");
        string[] values = [.. Enumerable.Range(0, 60).Select(number => $"{number}")];
        await new KeysApi(root).SetAsync("/lock", "me", new(TimeSpan.FromHours(1)), Cancel);
        await PostAsync(root, values[..30]);
        await new KeysApi(root).DeleteAsync("/queue", new(IsRecursive: true), Cancel);
        await PostAsync(root, values[..30]);
        await ProtectAsync(root);

        var dump = await ProgramRun.OfAsync($"etcdctl --no-sync --endpoint {old.Url} -u root:secret dump");
        await File.WriteAllTextAsync($"{_directory}/dump", dump.Output, Cancel);
        await using var server = await EtcdServerTests.StartAsync($"{_directory}/data", isForced: false, out var url);
        var load = await ProgramRun.OfAsync($"etcdctl --no-sync --endpoint {url} load {_directory}/dump");

        Assert.Equal((0, 0), (dump.Code, load.Code));
        Assert.Contains("\"expiration\":", dump.Output, StringComparison.Ordinal);
        Assert.Contains("authentication is on in the source", dump.Error, StringComparison.Ordinal);
        Assert.Contains("was on in the source, and is off here", load.Error, StringComparison.Ordinal);
        using var moved = Connect(url, null, null);
        await PostAsync(moved, values[30..]);
        var queue = (await new KeysApi(moved).GetAsync("/queue", new(IsSorted: true), Cancel)).Node.Nodes;
        Assert.Equal(values, queue.Select(entry => entry.Value));
        Assert.Equal(values, queue.OrderBy(entry => entry.CreatedIndex).Select(entry => entry.Value));
    }

    private static async Task PostAsync(EtcdHttpClient http, string[] values)
    {
        foreach (string value in values)
        {
            await new KeysApi(http).CreateInOrderAsync("/queue", value, null, Cancel);
        }
    }

    /// <summary>Keys expire in the order of their deadlines, so no other key is due when this one has gone.</summary>
    private static async Task AwaitExpiryAsync(KeysApi keys)
    {
        var set = await keys.SetAsync("/brief", "", new(TimeSpan.Zero), Cancel);
        await keys.WaitAsync("/brief", isRecursive: false, set.Node.ModifiedIndex + 1, Cancel).WaitAsync(TimeSpan.FromMinutes(1), Cancel);
    }

    /// <summary>Returns the number of indexes that it has used.</summary>
    private static async Task<ulong> ProtectAsync(EtcdHttpClient root)
    {
        ulong before = (await new KeysApi(root).GetAsync("/", new(), Cancel)).EtcdIndex;
        var auth = new AuthApi(root);
        await auth.SetUserAsync("root", "secret", Cancel);
        await auth.SetUserAsync("ann", "hers", Cancel);
        await auth.CreateRoleAsync("reader", Cancel);
        await auth.GrantAsync(new("reader", ["/private*"], []), Cancel);
        await auth.GrantRolesAsync("ann", ["reader"], Cancel);
        await auth.CreateRoleAsync("guest", Cancel);
        await auth.GrantAsync(new("guest", ["/public*"], []), Cancel);
        await auth.EnableAsync(Cancel);
        return (await new KeysApi(root).GetAsync("/", new(), Cancel)).EtcdIndex - before;
    }

    /// <summary>All nodes. A listing leaves out the hidden name, so each directory is asked for it.</summary>
    private static async Task<(List<(string Text, long Deadline)> Nodes, ulong Index)> ListAsync(KeysApi keys)
    {
        var nodes = new List<(string Text, long Deadline)>();
        var top = await keys.GetAsync("/", new(IsRecursive: true, IsSorted: true), Cancel);
        await AddAsync(top.Node);
        Assert.Contains(nodes, node => node.Text.Contains("/_h", StringComparison.Ordinal));
        return (nodes, top.EtcdIndex);

        async Task AddAsync(KeyNode node)
        {
            string text = $"{node.Key} {node.IsDirectory} {node.Value} {node.CreatedIndex} {node.ModifiedIndex}";
            nodes.Add((text, node.Expiration?.UtcTicks ?? 0));
            foreach (var child in node.Nodes.IsDefault ? [] : node.Nodes)
            {
                await AddAsync(child);
            }

            try
            {
                await AddAsync((await keys.GetAsync($"{node.Key}/_h", new(IsRecursive: true, IsSorted: true), Cancel)).Node);
            }
            catch (EtcdException missing) when (missing.Error.Code is EtcdErrorCode.KeyNotFound or EtcdErrorCode.NotDirectory)
            {
                // This node has no hidden child.
            }
        }
    }

    private static List<string> FilesOf(string directory) =>
    [
        .. Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
            .Select(file => $"{file} {File.GetLastWriteTimeUtc(file).Ticks} {new FileInfo(file).Length}"),
    ];

    private static EtcdHttpClient Connect(Uri url, string? user, string? password) =>
        new(new() { Endpoints = [url], EndpointTimeout = TimeSpan.FromSeconds(30), Username = user, Password = password });

    private static async Task<HttpStatusCode> StatusAsync(Uri url, string? user, string? password, string key)
    {
        using var http = Connect(url, user, password);
        return (HttpStatusCode)(await http.SendAsync(new(HttpMethod.Get, "/v2/keys" + key), Cancel)).Status;
    }

    private Task<ProgramRun> ImportAsync(RealEtcd old) => ProgramRun.OfAsync($"etcdctl import-data {old.Data} {_directory}");
}
