using System.Buffers;
using System.Text;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Coreutil.Tests.Etcd.Server.Consensus;
using Coreutil.Tests.Etcd.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Peers;

/// <summary>The permissions of callers on the peer port, and the transfer of a snapshot over it.</summary>
public sealed class PeerPortTests : IAsyncLifetime
{
    private static readonly LogPosition _position = new(1, 9);
    private ClientPort _member = null!;

    public async ValueTask InitializeAsync()
    {
        _member = await ClientPort.OpenAsync(members: 3);
        _member.Local.Transport.Follow([Member(1), Member(2)]);
    }

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Theory]
    [InlineData("1", "7", "1", "2", 404)] // admitted, but the path does not exist
    [InlineData("2", "7", "1", "2", 412)]
    [InlineData("1", "8", "1", "2", 412)]
    [InlineData("1", "7", "3", "2", 412)]
    [InlineData("1", "7", "1", "", 400)]
    [InlineData("1", "7", "1", "9", 404)]
    public async Task Only_members_of_the_same_cluster_and_protocol_are_admitted(string wire, string cluster, string to, string from, int status)
    {
        var answer = await _member.SendToPeerPortAsync("GET", "/coreutil/other", Headers(wire, cluster, to, from), []);

        Assert.Equal(status, answer.Status);
        Assert.Equal(from == "2" && status == 404, answer.Body.StartsWith("404 page", StringComparison.Ordinal));
    }

    // Its log may end before the present leader has joined.
    [Theory]
    [InlineData(false, "http://127.0.0.1:1", true)]
    [InlineData(true, "http://127.0.0.1:1", false)]
    [InlineData(false, "file:///etc/passwd", false)]
    public async Task Only_a_member_without_a_leader_meets_a_stranger(bool hasLeader, string urls, bool isMet)
    {
        await _member.Member.ReceiveAsync(hasLeader ? [LoopMember.Heartbeat(LoopMember.Second, term: 1)] : []);
        var headers = Headers(from: "9");
        headers[PeerHeaders.PeerUrls] = urls;

        var answer = await _member.SendToPeerPortAsync("GET", PeerHeaders.CaughtUpPath, headers, []);

        Assert.Equal((isMet ? 200 : 404, isMet), (answer.Status, _member.Local.Transport.Find(new(9)) is not null));
    }

    [Fact]
    public async Task A_member_that_has_diverged_answers_only_with_its_health()
    {
        await _member.Member.ReceiveAsync(LoopMember.Append(LoopMember.Second, 1, previous: default, commit: 1, LoopMember.Set("/k")));
        Assert.Equal(200, (await _member.SendAsync("GET", "/v2/keys/k")).Status);

        var contradiction = LoopMember.Append(LoopMember.Second, 2, previous: default, commit: 1, LoopMember.Set("/other"));
        _member.Local.Loop.TryPost(new Input.Received(contradiction));
        await Eventually.IsTrueAsync(() => _member.Local.Loop.Diverged.IsCancellationRequested, "the member goes on");

        Answer[] refusals =
        [
            await _member.SendAsync("GET", "/v2/keys/k"),
            await _member.SendAsync("POST", "/v3/kv/range", "{}"),
            await _member.SendAsync("GET", "/health?serializable=true"),
            await _member.SendToPeerPortAsync("GET", PeerHeaders.StreamPath + "append", Headers(), []),
        ];
        Assert.All(refusals, answer => Assert.Matches("^503 .*--force-new-cluster.*member remove 1", $"{answer.Status} {answer.Body}"));
        var health = await _member.SendToPeerPortAsync("GET", PeerHeaders.HealthPath, Headers(), []);
        Assert.Contains("\"codes\": \"diverged\"", health.Body, StringComparison.Ordinal);
    }

    // The members need this port, so it is often open to other clients as well. Changes of the cluster need root here too.
    [Theory]
    [InlineData("DELETE", "/v2/admin/machines/m2")]
    [InlineData("DELETE", "/remove/m2")]
    [InlineData("PUT", "/v2/admin/config")]
    public async Task Administration_on_the_peer_port_needs_the_password_of_root(string method, string target)
    {
        await _member.Member.ReceiveAsync(LoopMember.Append(
            LoopMember.Second, 1, previous: default, commit: 2, LoopMember.User("root"), LoopMember.Set("/2/enabled", "true") with { Space = StoreSpace.Auth }));

        Assert.Equal(401, (await _member.SendToPeerPortAsync(method, target, new HeaderDictionary(), "{}"u8.ToArray())).Status);
    }

    // The administration of etcd 0.4 (etcd.md §2.1), and the paths that joining members and proxies read.
    [Theory]
    [InlineData("GET", "/members", 200, """[{"id":1,"peerURLs":["http://m1:2380"],"name":"","clientURLs":[]}]""")]
    [InlineData("GET", "/v2/admin/machines", 200, """[{"name":"","state":"leader","clientURL":"","peerURL":"http://m1:2380"}]""")]
    [InlineData("GET", "/v2/admin/machines/none", 200, "null")]
    [InlineData("GET", "/v2/admin/config", 200, """{"activeSize":9,"removeDelay":1800,"syncInterval":5}""")]
    [InlineData("GET", "/name", 200, "m1")]
    [InlineData("GET", "/etcdURL", 200, "http://m1:2379")]
    [InlineData("GET", "/remove/m1", 405, null)]
    [InlineData("DELETE", "/remove/none", 404, null)]
    [InlineData("POST", "/members", 405, null)]
    [InlineData("GET", "/raft/stream/message/1", 412, null)] // an upstream etcd
    public async Task Each_path_has_a_response(string method, string target, int status, string? body)
    {
        await using var alone = await ClientPort.OpenAsync();

        var answer = await alone.SendToPeerPortAsync(method, target, new HeaderDictionary(), []);

        Assert.Equal(status, answer.Status);
        Assert.Equal(body ?? answer.Body.Trim(), answer.Body.Trim());
    }

    [Fact]
    public async Task The_cluster_is_configured_with_complete_objects_only()
    {
        await using var alone = await ClientPort.OpenAsync();
        foreach (string body in (string[])["", "x", "[]", "3", "null", """{"activeSize":5""", new string(' ', 2 << 20)])
        {
            Assert.Equal(500, (await PutAsync(body)).Status);
        }

        Assert.False(AdminConfig.IsSet(alone.Member.Store.View));

        Assert.Equal((200, """{"activeSize":5,"removeDelay":1800,"syncInterval":1}"""), await PutAsync("""{"activeSize":5,"removeDelay":"x","syncInterval":0.5}"""));
        Assert.Equal((200, """{"activeSize":5,"removeDelay":60,"syncInterval":1}"""), await PutAsync("""{"removeDelay":60}"""));
        Assert.Equal(AdminConfig.Of(alone.Member.Store.View), new AdminConfig(5, 60, 1));

        async Task<(int Status, string Body)> PutAsync(string body)
        {
            var answer = await alone.SendToPeerPortAsync("PUT", "/v2/admin/config", new HeaderDictionary(), Encoding.UTF8.GetBytes(body));
            return (answer.Status, answer.Body.Trim());
        }
    }

    [Theory]
    [InlineData("DELETE", "/remove/m2")]
    [InlineData("PUT", "/v2/admin/config")]
    public async Task A_web_page_cannot_change_the_cluster(string method, string target) =>
        Assert.Equal(403, (await _member.SendToPeerPortAsync(method, target, new HeaderDictionary { ["Origin"] = "http://evil.example" }, "{}"u8.ToArray())).Status);

    // The first rows were recorded from etcd 3.4. The next rows are those of etcd 0.4, and the last are coreutil's own.
    [Theory]
    [InlineData("/members", "GET")]
    [InlineData("/version", "GET")]
    [InlineData("/raft", "POST")]
    [InlineData("/raft/snapshot", "POST")]
    [InlineData("/raft/stream/message/1", "GET")]
    [InlineData("/v2/admin/config", "GET,PUT")]
    [InlineData("/v2/admin/machines", "GET")]
    [InlineData("/v2/admin/machines/m9", "GET,DELETE")]
    [InlineData("/remove/m9", "DELETE")]
    [InlineData("/name", "GET")]
    [InlineData("/etcdURL", "GET")]
    [InlineData(PeerHeaders.SnapshotPath, "POST")]
    public Task A_wrong_method_is_refused_with_the_allowed_ones(string path, string allowed) =>
        ClientPortTests.AssertMethodsAsync(allowed, method => _member.SendToPeerPortAsync(method, path, Headers(), []));

    // Refused members repeat their request forever.
    [Fact]
    public async Task Each_kind_of_refusal_is_logged_once_a_minute()
    {
        var log = new RecordedLog();
        var port = _member.NewPorts(log);
        for (int minute = 1; minute <= 2; minute++)
        {
            for (int attempt = 0; attempt < 3; attempt++)
            {
                await Answer.OfAsync(port.Peers!, "GET", "/coreutil/other", Headers(cluster: "8"), []);
                await Answer.OfAsync(port.Peers!, "GET", "/coreutil/other", Headers(from: "9"), []);
                await Answer.OfAsync(port.Peers!, "GET", "/raft/stream/message/1", new HeaderDictionary(), []);
                _member.Member.Time.Advance(TimeSpan.FromSeconds(29));
            }

            Assert.Equal((minute, minute, minute), (log.Count("cluster ID mismatch"), log.Count("is not known here"), log.Count("it is an upstream etcd")));
        }
    }

    [Fact]
    public async Task A_removed_member_is_informed_of_its_removal()
    {
        await _member.Member.ReceiveAsync(LoopMember.Append(
            LoopMember.Second, 1, previous: default, commit: 1, LoopMember.Set("/removed_members/2") with { Space = StoreSpace.Cluster }));

        Assert.Equal(410, (await _member.SendToPeerPortAsync("GET", PeerHeaders.StreamPath + "append", Headers(), [])).Status);
    }

    [Fact]
    public async Task Only_a_complete_snapshot_is_installed_and_any_other_is_deleted()
    {
        byte[] file = SnapshotWithKey();
        byte[] damaged = [.. file];
        damaged[^10] ^= 1;
        Message.InstallSnapshot message = new(LoopMember.Second, LoopMember.Self, 1, new(_position, MemberSet.Of([LoopMember.Self, LoopMember.Second])));

        Assert.Equal(400, await SendAsync(message, damaged));
        Assert.Equal(400, await SendAsync(message, file[..^1]));
        Assert.Equal(400, await SendAsync(message with { Snapshot = new(new(1, 10), MemberSet.Empty) }, file));
        Assert.Equal(400, await SendAsync(message with { From = LoopMember.Third }, file));
        Assert.Equal(400, await SendAsync(message with { To = LoopMember.Third }, file));
        Assert.Equal(0ul, _member.Member.Loop.AppliedIndex);
        Assert.Empty(Directory.GetFiles(_member.Member.SnapshotDirectory));

        Assert.Equal(204, await SendAsync(message, file));

        Assert.Equal("v", _member.Member.Store.View.Keys.Find(["k"])!.Value);
        Assert.Equal(SnapshotFile.NameOf(_position), Path.GetFileName(Assert.Single(Directory.GetFiles(_member.Member.SnapshotDirectory))));
    }

    private static HeaderDictionary Headers(string wire = "1", string cluster = "7", string to = "1", string from = "2") => new()
    {
        [PeerHeaders.Wire] = wire,
        [PeerHeaders.Cluster] = cluster,
        [PeerHeaders.To] = to,
        [PeerHeaders.From] = from,
    };

    private static Member Member(ulong id) => new(id, $"m{id}", ["http://127.0.0.1:1"], []);

    private async Task<int> SendAsync(Message.InstallSnapshot message, byte[] file)
    {
        var frame = new ArrayBufferWriter<byte>();
        MessageCodec.Write(frame, message);
        return (await _member.SendToPeerPortAsync("POST", PeerHeaders.SnapshotPath, Headers(), [.. frame.WrittenSpan, .. file])).Status;
    }

    private byte[] SnapshotWithKey()
    {
        var store = new KeyStore(_member.Member.Store.View);
        store.Apply(LoopMember.Set("/k"));
        SnapshotFile.Write(_member.Member.SnapshotDirectory, new StoreSnapshot(_position, store.View, []));
        string path = Path.Combine(_member.Member.SnapshotDirectory, SnapshotFile.NameOf(_position));
        byte[] bytes = File.ReadAllBytes(path);
        File.Delete(path);
        return bytes;
    }
}
