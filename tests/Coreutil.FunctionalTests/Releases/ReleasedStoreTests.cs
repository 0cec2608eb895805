using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Today's etcd opens the data directory, the backups and the dump of each release, and answers as that release did.</summary>
public sealed partial class ReleasedStoreTests
{
    private const string Root = "root:secret";
    private readonly string _client = $"http://127.0.0.1:{FreePorts.Next()}";
    private readonly string _peer = $"http://127.0.0.1:{FreePorts.Next()}";

    public static TheoryData<string> Releases => ReleasedData.Since("0.1.0");

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_data_directory_opens_whole_also_at_the_second_start(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using (var first = await StartAsync(data["etcd"]))
        {
            Assert.Contains("a crash interrupted the last write", first.Log, StringComparison.Ordinal);
            await CompareAsync(data.Answers("etcd"));
            await first.UntilAsync(
                async () => (await SendAsync(HttpMethod.Get, "/v2/keys/new/brief")).Status == HttpStatusCode.NotFound,
                TimeSpan.FromSeconds(60),
                "a key with a short TTL does not expire");
        }

        await using var second = await StartAsync(data["etcd"]);
        await CompareAsync(data.Answers("etcd"));
        await CheckWhatNoListingShowsAsync();
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task Each_backup_becomes_a_cluster_with_the_same_keys_users_and_settings(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        string[] backups = Directory.GetDirectories(data["backups"]);
        Assert.NotEmpty(backups);

        foreach (string backup in backups)
        {
            await using var etcd = await StartAsync(backup, "--force-new-cluster");

            // The new cluster has other members, and a backup need not have the history.
            await CompareAsync(data.Answers("etcd").Where(answer => PathOf(answer) != "/v2/members" && !IsEvent(answer)));
            await CheckWhatNoListingShowsAsync();
        }
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_dump_loads_with_all_its_keys(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var etcd = await StartAsync(
            data["empty"], "--initial-advertise-peer-urls", _peer, "--initial-cluster", $"fixture={_peer}");

        string[] connection = ["--endpoints", _client, "--timeout", "60s", "--total-timeout", "60s"];
        (await Published.RunAsync(Published.Link("etcdctl"), [.. connection, "load", data["dump.jsonl"]])).Of("load");

        string dumped = (await Published.RunAsync(Published.Link("etcdctl"), [.. connection, "dump"])).Of("dump");
        Assert.Equal(Lasting(await File.ReadAllTextAsync(data["dump.jsonl"])), Lasting(dumped));

        // Only format 2 has marks and deadlines.
        static string[] Lasting(string dump) =>
        [
            .. Ttl().Replace(dump, "\"ttl\":N").Split('\n')
                .Where(line => line.StartsWith("{\"key", StringComparison.Ordinal) && !line.Contains("/brief", StringComparison.Ordinal)),
        ];
    }

    private static string PathOf(JsonNode answer) => (string)answer["path"]!;

    private static bool IsEvent(JsonNode answer) => PathOf(answer).Contains("wait=true", StringComparison.Ordinal);

    /// <summary>Removes what depends on the day of the test: keys with a short TTL, and the seconds left to the others.</summary>
    private static void RemoveWhatTimeChanges(JsonObject node)
    {
        node.Remove("ttl");
        if (node["nodes"] is not JsonArray children)
        {
            return;
        }

        children.RemoveAll(child => (DateTimeOffset?)child!["expiration"] is { Year: < 2100 });
        foreach (var child in children)
        {
            RemoveWhatTimeChanges(child!.AsObject());
        }

        if (children.Count == 0)
        {
            node.Remove("nodes");
        }
    }

    private static string Comparable(JsonNode answer, JsonNode body)
    {
        if (PathOf(answer) == "/v2/keys/_etcd/config")
        {
            // This key is made for each read, with the present index.
            return (string)body["node"]!["value"]!;
        }

        if (PathOf(answer) == "/v2/members")
        {
            // The flags of each start decide them.
            body["members"]![0]!.AsObject().Remove("clientURLs");
        }

        if (!IsEvent(answer) && body["node"] is JsonObject node)
        {
            RemoveWhatTimeChanges(node);
        }

        return body.ToJsonString();
    }

    [GeneratedRegex("\"ttl\":[0-9]+(,\"expiration\":\"[^\"]*\")?")]
    private static partial Regex Ttl();

    private Task<Daemon> StartAsync(string directory, params string[] arguments) => Daemon.StartAsync(
        Published.Link("etcd"),
        [
            "--name", "fixture", "--data-dir", directory, "--listen-client-urls", _client, "--advertise-client-urls", _client,
            "--listen-peer-urls", _peer, .. arguments,
        ],
        () => Daemon.SucceedsAsync($"{_client}/health"));

    private async Task CompareAsync(IEnumerable<JsonNode> answers)
    {
        foreach (var answer in answers)
        {
            var (_, body) = await SendAsync(HttpMethod.Get, PathOf(answer), port: (string?)answer["port"] == "2380" ? _peer : _client);
            string expected = Comparable(answer, answer["body"]!);
            string actual = Comparable(answer, JsonNode.Parse(body)!);
            Assert.True(expected == actual, $"{PathOf(answer)}\nthe release: {expected}\ntoday:       {actual}");
        }
    }

    private async Task CheckWhatNoListingShowsAsync()
    {
        Assert.Equal(HttpStatusCode.NotFound, (await SendAsync(HttpMethod.Get, "/v2/keys/torn")).Status);
        Assert.Equal(HttpStatusCode.OK, (await SendAsync(HttpMethod.Put, "/v2/keys/old/plain?value=x", "app:app secret")).Status);
        Assert.Equal(HttpStatusCode.Unauthorized, (await SendAsync(HttpMethod.Put, "/v2/keys/old/plain?value=x", "app:wrong")).Status);
        Assert.Equal(HttpStatusCode.Unauthorized, (await SendAsync(HttpMethod.Put, "/v2/keys/new/plain?value=x", "app:app secret")).Status);
        foreach (string directory in (string[])["/v2/keys/old", "/v2/keys/new"])
        {
            // JSON cannot show these bytes, but a comparison sees them.
            Assert.Equal(HttpStatusCode.OK, (await SendAsync(HttpMethod.Delete, $"{directory}/bytes?prevValue=%FF%00%0A")).Status);
            await SendAsync(HttpMethod.Post, $"{directory}/queue?value=third");
            var queue = JsonNode.Parse((await SendAsync(HttpMethod.Get, $"{directory}/queue?sorted=true")).Body)!["node"]!["nodes"]!;
            Assert.Equal(["first", "second", "third"], queue.AsArray().Select(node => (string?)node!["value"]));
        }
    }

    private async Task<(HttpStatusCode Status, string Body)> SendAsync(
        HttpMethod method, string path, string user = Root, string? port = null)
    {
        using var request = new HttpRequestMessage(method, (port ?? _client) + path);
        request.Headers.Authorization = new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(user)));
        using var reply = await Daemon.Http.SendAsync(request);
        return (reply.StatusCode, await reply.Content.ReadAsStringAsync());
    }
}
