using System.Globalization;
using System.Net;
using System.Text.Json.Nodes;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Today's etcd opens the keys, leases and history of the v3 API that <c>scripts/record-v3.sh</c> has recorded.</summary>
public sealed class ReleasedV3Tests
{
    public static TheoryData<string> Releases => ReleasedData.Since("0.3.0");

    public static TheoryData<string> ReleasesWithCopy => ReleasedData.Since("0.4.0");

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_data_directory_keeps_its_keys_leases_and_history_also_at_the_second_start(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        for (int start = 0; start < 2; start++)
        {
            var (started, url) = await Daemon.StartEtcdAsync(data["v3/etcd"]);
            await using var etcd = started;

            await CompareAsync(url, [.. data.Answers("v3"), .. data.Answers("v3-history")]);
        }
    }

    [Theory]
    [MemberData(nameof(ReleasesWithCopy))]
    public async Task The_target_of_a_copy_keeps_its_keys_their_revisions_and_its_leases(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        var (started, url) = await Daemon.StartEtcdAsync(data["v3/copy"]);
        await using var etcd = started;

        await CompareAsync(url, data.Answers("v3-copy"));
    }

    // A restore compacts the history (docs/reference/etcd-v3-api.md, "Backups").
    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_backup_keeps_its_keys_and_each_lease_still_takes_its_key_along(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        var (started, url) = await Daemon.StartEtcdAsync(data["v3/backup"], arguments: ["--force-new-cluster"]);
        await using var etcd = started;

        await CompareAsync(url, data.Answers("v3"));
        await AskAsync($"{url}/v3/lease/revoke", """{"ID":10}""");

        using var revoked = await Daemon.Http.GetAsync(new Uri($"{url}/v2/keys/old/leased?quorum=true"));
        Assert.Equal(HttpStatusCode.NotFound, revoked.StatusCode);
        Assert.True(await Daemon.SucceedsAsync($"{url}/v2/keys/new/leased?quorum=true"));
    }

    private static async Task CompareAsync(string url, JsonNode[] answers)
    {
        foreach (var answer in answers)
        {
            var (path, request) = ((string)answer["path"]!, answer["request"]!.ToJsonString());
            var today = await AskAsync(url + path, request);
            ReleasedJson.AssertKept($"{path} {request}", Lasting(answer["body"]!), Lasting(today));
        }
    }

    /// <summary>Leaves out the header, which has the term of this start. Of the seconds left to a lease, only the sign counts.</summary>
    private static JsonObject Lasting(JsonNode body)
    {
        var message = (body["result"] ?? body).AsObject();
        message.Remove("header");
        if ((string?)message["TTL"] is { } seconds)
        {
            message["TTL"] = Math.Sign(long.Parse(seconds, CultureInfo.InvariantCulture));
        }

        return message;
    }

    /// <summary>Returns the first message of the answer, apart from the confirmation of a watch.</summary>
    private static async Task<JsonNode> AskAsync(string url, string body)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = new StringContent(body) };
        using var reply = await Daemon.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using var lines = new StreamReader(await reply.Content.ReadAsStreamAsync());
        var first = await ReadAsync();
        return first["result"]?["created"] is null ? first : await ReadAsync();

        async Task<JsonNode> ReadAsync() => JsonNode.Parse((await lines.ReadLineAsync().WaitAsync(TimeSpan.FromSeconds(60)))!)!;
    }
}
