using System.CommandLine;
using Coreutil.Applets.Etcdctl3.Output;
using Coreutil.Core.Go;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3.Commands;

internal static class MemberCommand
{
    public static Command Create() => new("member", "list and change the members")
    {
        new Verb("list", "", "list the members", ListAsync),
        new Verb("add", "NAME", "add a member, and print its settings", AddAsync) { PeerUrls(), Flag.Switch("learner", "without a vote") },
        new Verb("update", "ID", "change the peer URLs of a member", UpdateAsync) { PeerUrls() },
        new Verb("remove", "ID", "remove a member", call => ChangeAsync(call, "Cluster/MemberRemove", RequestOf(call), "removed from")),
        new Verb("promote", "ID", "let a learner vote", call => ChangeAsync(call, "Cluster/MemberPromote", RequestOf(call), "promoted in")),
    };

    public static Verb CreateMoveLeader() => new("move-leader", "ID", "let another member lead", MoveLeaderAsync);

    private static Option PeerUrls() => Flag.Text("peer-urls", "the member's URLs for other members, separated by commas");

    private static ulong IdOf(Call call) => Given.Id(call.Words[0], "member");

    private static MemberRequest RequestOf(Call call) => new() { ID = IdOf(call) };

    private static string[] UrlsOf(Call call) => ConnectionFlags.Split(call.Given.Text("peer-urls")) is { Length: > 0 } urls
        ? urls
        : throw Failure.BadArguments("member peer urls not provided: give --peer-urls");

    private static string Describe(ulong id, string done, ResponseHeader header) =>
        $"Member {id,16:x} {done} cluster {header.ClusterId,16:x}";

    private static Task ChangeAsync(Call call, string method, IMessage request, string done) =>
        call.ShowAsync(method, request, MemberListResponse.Parser, list => [Describe(IdOf(call), done, list.Header)]);

    private static Task UpdateAsync(Call call) =>
        ChangeAsync(call, "Cluster/MemberUpdate", new MemberUpdateRequest { ID = IdOf(call), PeerURLs = { UrlsOf(call) } }, "updated in");

    private static Task AddAsync(Call call)
    {
        string name = call.Words[0];
        var request = new MemberAddRequest { PeerURLs = { UrlsOf(call) }, IsLearner = call.Given.IsOn("learner") };
        return call.ShowAsync("Cluster/MemberAdd", request, MemberAddResponse.Parser, added =>
        {
            var cluster = added.Members.SelectMany(
                member => member.PeerURLs, (member, url) => $"{(member.ID == added.Member.ID ? name : member.Name)}={url}");
            return
            [
                Describe(added.Member.ID, "added to", added.Header),
                "",
                $"ETCD_NAME={GoQuote.Quote(name)}",
                $"ETCD_INITIAL_CLUSTER={GoQuote.Quote(string.Join(',', cluster))}",
                $"ETCD_INITIAL_ADVERTISE_PEER_URLS={GoQuote.Quote(call.Given.Text("peer-urls"))}",
                "ETCD_INITIAL_CLUSTER_STATE=\"existing\"",
            ];
        });
    }

    private static async Task ListAsync(Call call)
    {
        var list = await call.AskAsync("Cluster/MemberList", new MemberListRequest { Linearizable = true }, MemberListResponse.Parser);
        var table = new Table(["ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"], [.. list.Members.Select(RowOf)]);
        object shown = call.Given.IsOn("hex") ? WithHexIds(list) : list;
        call.Printer.Print(Answer.Of(list, table.Lines) with { Table = table, WriteJson = json => JsonForm.Write(json, shown) });
    }

    private static string[] RowOf(ClusterMember member) =>
    [
        $"{member.ID:x}", member.Name.Length > 0 ? "started" : "unstarted", member.Name,
        string.Join(',', member.PeerURLs), string.Join(',', member.ClientURLs), TextForm.Truth(member.IsLearner),
    ];

    /// <summary>The spelling "clientURLS" is upstream's.</summary>
    private static Property[] WithHexIds(MemberListResponse list)
    {
        var ids = list.Header;
        Property[] header =
            [new("cluster_id", $"{ids.ClusterId:x}"), new("member_id", $"{ids.MemberId:x}"), new("raft_term", ids.RaftTerm)];
        return [new("header", header), new("members", list.Members.Select(Of).ToList())];

        static Property[] Of(ClusterMember member) =>
            [new("ID", $"{member.ID:x}"), new("name", member.Name), new("peerURLs", member.PeerURLs), new("clientURLS", member.ClientURLs)];
    }

    private static async Task MoveLeaderAsync(Call call)
    {
        var request = new MoveLeaderRequest { TargetID = IdOf(call) };
        string[] endpoints = await call.ListEndpointsAsync();
        foreach (string endpoint in endpoints)
        {
            using var client = call.ClientOf(endpoint);
            var status = await client.CallAsync("Maintenance/Status", new EmptyRequest(), StatusResponse.Parser, call.Cancel);
            if (status.Leader == status.Header.MemberId)
            {
                var moved = await client.CallAsync("Maintenance/MoveLeader", request, call.Cancel);
                call.Print(moved, [$"Leadership transferred from {status.Leader:x} to {request.TargetID:x}"]);
                return;
            }
        }

        throw Failure.BadArguments($"no leader endpoint given at [{string.Join(' ', endpoints)}]");
    }
}
