using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>Implements member: list, add, remove, update and move-leader. Errors are plain messages with exit code 1.</summary>
internal static class MemberCommand
{
    public static Command Create(EtcdctlSession session) => new("member", "member add, remove and list subcommands")
    {
        CreateList(session),
        CreateAdd(session),
        CreateRemove(session),
        CreateUpdate(session),
        CreateMoveLeader(session),
    };

    private static Command CreateList(EtcdctlSession session) => session.DefineOnMembers(
        new("list", "enumerate existing cluster members"),
        usage: " ",
        (_, words) => EtcdctlSession.NoWords(words),
        async (parsed, members, _, limit) =>
        {
            var all = await members.ListAsync(limit);
            ulong? leader = await LeaderAsync(members, session.Context.Error, limit);
            session.Answer(
                parsed,
                string.Concat(all.Select(member => Line(member, leader) + "\n")),
                writer => WriteMembers(writer, all, leader));
        });

    private static Command CreateAdd(EtcdctlSession session) => session.DefineOnMembers(
        new("add", "add a new member to the etcd cluster"),
        usage: "<name> <peerURL>",
        (_, words) => Exactly(words, 2, "Provide a name and a single member peerURL"),
        async (parsed, members, given, limit) =>
        {
            var (name, peerUrl) = (given[0], given[1]);
            EtcdctlEndpoints.CheckPeer(peerUrl);
            var added = await members.AddAsync([peerUrl], limit);
            var all = await members.ListAsync(limit);
            string cluster = InitialCluster(all, added, name);
            session.Answer(
                parsed,
                $"Added member named {name} with ID {added.IdText} to cluster\n\n"
                    + $"ETCD_NAME={GoQuote.Quote(name)}\nETCD_INITIAL_CLUSTER={GoQuote.Quote(cluster)}\n"
                    + "ETCD_INITIAL_CLUSTER_STATE=\"existing\"\n",
                writer =>
                {
                    WriteChange(writer, "add", added.IdText);
                    writer.WriteString("ETCD_NAME"u8, name);
                    writer.WriteString("ETCD_INITIAL_CLUSTER"u8, cluster);
                    writer.WriteString("ETCD_INITIAL_CLUSTER_STATE"u8, "existing"u8);
                });
        });

    private static Command CreateRemove(EtcdctlSession session) => session.DefineOnMembers(
        new("remove", "remove an existing member from the etcd cluster"),
        usage: "<memberID>",
        (_, words) => Exactly(words, 1, "Provide a single member ID"),
        async (parsed, members, given, limit) =>
        {
            string id = given[0];
            var all = await KnownAsync(members, limit);
            if (all.All(member => member.IdText != id))
            {
                throw EtcdctlFailure.BadArguments(
                    string.Concat(all.Where(member => member.Name == id).Select(Hint))
                    + $"Couldn't find a member in the cluster with an ID of {id}.");
            }

            await members.RemoveAsync(id, limit);
            session.Answer(parsed, $"Removed member {id} from cluster\n", writer => WriteChange(writer, "remove", id));
        });

    private static Command CreateUpdate(EtcdctlSession session) => session.DefineOnMembers(
        new("update", "update an existing member in the etcd cluster"),
        usage: "<memberID> <peerURLs>",
        (_, words) => Exactly(
            words, 2, "Provide an ID and a list of comma separated peerURL (0xabcd http://example.com,http://example1.com)"),
        async (parsed, members, given, limit) =>
        {
            string id = given[0];
            ImmutableArray<string> peerUrls = [.. given[1].Split(',')];
            foreach (string url in peerUrls)
            {
                EtcdctlEndpoints.CheckPeer(url);
            }

            await members.UpdateAsync(id, peerUrls, limit);
            session.Answer(parsed, $"Updated member with ID {id} in cluster\n", writer => WriteChange(writer, "update", id));
        });

    private static Command CreateMoveLeader(EtcdctlSession session) => session.DefineOnMembers(
        new("move-leader", "let another member lead the cluster") { Hidden = true },
        usage: "<memberID>",
        (_, words) => Exactly(words, 1, "Provide a single member ID"),
        async (parsed, members, given, limit) =>
        {
            string id = given[0];
            await members.MoveLeaderAsync(id, limit);
            session.Answer(parsed, $"Member {id} leads the cluster\n", writer => WriteChange(writer, "move-leader", id));
        });

    private static string[] Exactly(string[] words, int count, string complaint) => words.Length == count ? words : throw EtcdctlFailure.BadArguments(complaint);

    private static async Task<ImmutableArray<Member>> KnownAsync(IMembersApi members, CancellationToken cancel)
    {
        try
        {
            return await members.ListAsync(cancel);
        }
        catch (Exception failure) when (failure is EtcdUnavailableException or EtcdApiException)
        {
            throw EtcdctlFailure.BadArguments($"Error while verifying ID against known members: {TextOf(failure)}");
        }
    }

    internal static string Line(Member member, ulong? leader)
    {
        string peers = $"peerURLs={string.Join(',', member.PeerUrls)}";
        if (member.Name.Length == 0)
        {
            return $"{member.IdText}[unstarted]: {peers}";
        }

        string line = $"{member.IdText}: name={member.Name} {peers} clientURLs={string.Join(',', member.ClientUrls)}";
        return leader is null ? line : $"{line} isLeader={(member.Id == leader ? "true" : "false")}";
    }

    /// <summary>Returns the --initial-cluster of the new member. The cluster does not know the name of this member yet.</summary>
    internal static string InitialCluster(ImmutableArray<Member> members, Member added, string name) => string.Join(
        ',', members.SelectMany(member => member.PeerUrls.Select(url => $"{(member.Id == added.Id ? name : member.Name)}={url}")));

    /// <summary>Returns null if this user may not know the leader. Some releases of etcd 3 tell it only to root.</summary>
    private static async Task<ulong?> LeaderAsync(IMembersApi members, TextWriter error, CancellationToken cancel)
    {
        try
        {
            return (await members.LeaderAsync(cancel)).Id;
        }
        catch (EtcdApiException refused) when (refused.IsDenied)
        {
            error.WriteLine($"etcdctl: the leader is not shown: {refused.Message}; to see it, log in with the role root");
            return null;
        }
        catch (Exception none) when (none is EtcdApiException or EtcdUnavailableException)
        {
            // Go's Println writes a second space.
            throw EtcdctlFailure.BadArguments($"Failed to get leader:  {TextOf(none)}");
        }
    }

    private static string TextOf(Exception failure) =>
        failure is EtcdUnavailableException unanswered ? EtcdctlConnection.Lines(unanswered) : failure.Message;

    private static string Hint(Member member) =>
        $"Found a member named {member.Name}; if this is correct, please use its ID, eg:\n\tetcdctl member remove {member.IdText}\n"
        + "For more details, read the documentation at https://github.com/coreos/etcd/blob/master/Documentation/runtime-configuration.md#remove-a-member\n\n";

    private static void WriteChange(Utf8JsonWriter writer, string action, string id)
    {
        writer.WriteString("action"u8, action);
        writer.WriteString("id"u8, id);
    }

    private static void WriteMembers(Utf8JsonWriter writer, ImmutableArray<Member> members, ulong? leader)
    {
        writer.WriteObjects("members", members, member =>
        {
            writer.WriteString("id"u8, member.IdText);
            writer.WriteString("name"u8, member.Name);
            writer.WriteStrings("peerURLs", member.PeerUrls);
            writer.WriteStrings("clientURLs", member.ClientUrls);
            if (leader is not null)
            {
                writer.WriteBoolean("isLeader"u8, member.Id == leader);
            }
        });
    }
}
