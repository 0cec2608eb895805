using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Raft;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>/v2/members: lists the members of the cluster, and changes them through the log, one change at a time.</summary>
internal sealed partial class MembersHandler(LocalMember member, AccessCheck access, bool isReconfigurationStrict, ILogger log)
{
    private const string LeaderPath = "leader/";

    public async Task HandleAsync(HttpContext context, string id)
    {
        string method = context.Request.Method;
        if (method is not ("GET" or "POST" or "DELETE" or "PUT"))
        {
            await Reply.MethodNotAllowedAsync(context, "GET,POST,DELETE,PUT");
            return;
        }

        if (method != "GET" && !await Administration.MayAsync(context, access))
        {
            return;
        }

        context.Response.Headers["X-Etcd-Cluster-Id"] = member.ClusterIdText;
        var members = member.All;
        await (method switch
        {
            "GET" => ReadAsync(context, id, members),
            "POST" => AddAsync(context, members),
            _ when id.Length == 0 => Reply.RefuseAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed"),
            "PUT" when id.StartsWith(LeaderPath, StringComparison.Ordinal) => MoveLeaderAsync(context, id[LeaderPath.Length..], members),
            "PUT" => UpdateAsync(context, id),
            _ => RemoveAsync(context, id, () => NoContentAsync(context)),
        });
    }

    private Task ReadAsync(HttpContext context, string id, ImmutableArray<Member> members) => id switch
    {
        "" => Reply.JsonAsync(context, StatusCodes.Status200OK, writer =>
        {
            writer.WriteStartObject();
            writer.WriteArray("members", members, known => known.WriteTo(writer));
            writer.WriteEndObject();
        }),
        "voters" => ReadAsync(context, "", [.. members.Where(known => !known.IsLearner)]),
        "leader" when member.Leader is { } leader => Reply.JsonAsync(context, StatusCodes.Status200OK, leader.WriteTo),
        "leader" => Reply.MessageAsync(context, StatusCodes.Status503ServiceUnavailable, "During election"),
        _ => Reply.MessageAsync(context, StatusCodes.Status404NotFound, "Not found"),
    };

    private async Task AddAsync(HttpContext context, ImmutableArray<Member> members)
    {
        if (await PeerUrlsAsync(context) is not { IsDefault: false } urls)
        {
            return;
        }

        if (members.Any(known => known.PeerUrls.Intersect(urls, StringComparer.Ordinal).Any()))
        {
            await RefuseAsync(context, MembershipRefusal.PeerUrlExists, "");
            return;
        }

        if (ReconfigurationRules.RefuseAdding(members, urls) is { } unreachable)
        {
            await Reply.MessageAsync(context, StatusCodes.Status409Conflict, unreachable);
            return;
        }

        var added = new Member(member.NewMemberId(urls), "", urls, []);
        if (await ChangeAsync(context, MembershipChangeKind.AddLearner, added, added.IdText))
        {
            await Reply.JsonAsync(context, StatusCodes.Status201Created, added.WriteTo);
        }
    }

    /// <summary>Only the leader can hand leadership over. A follower asks it, because a client on the socket of root cannot reach another member.</summary>
    private async Task MoveLeaderAsync(HttpContext context, string id, ImmutableArray<Member> members)
    {
        if (!TryId(id, out ulong number) || members.All(known => known.Id != number))
        {
            await NoSuchMemberAsync(context, id);
            return;
        }

        ulong? leader = member.Loop.Status.Leader?.Value;
        if (leader == member.Self.Id)
        {
            await member.Loop.HandOverAsync(new NodeId(number));
            leader = member.Loop.Status.Leader?.Value;
        }
        else if (leader is { } other && other != number && member.Transport.Find(new NodeId(other)) is { } peer)
        {
            leader = PeerHeaders.ParseId(await peer.AskAsync(HttpMethod.Put, $"{PeerHeaders.LeaderPath}{new NodeId(number)}", context.RequestAborted));
        }

        if (leader is null)
        {
            await Reply.MessageAsync(context, StatusCodes.Status503ServiceUnavailable, "there is no leader, or it does not answer");
            return;
        }

        await (leader == number
            ? NoContentAsync(context)
            : Reply.MessageAsync(context, StatusCodes.Status409Conflict, $"member {id} cannot lead now: it is not connected to the leader, or too far behind"));
    }

    private async Task UpdateAsync(HttpContext context, string id)
    {
        if (!TryId(id, out ulong number))
        {
            await NoSuchMemberAsync(context, id);
            return;
        }

        if (await PeerUrlsAsync(context) is not { IsDefault: false } urls)
        {
            return;
        }

        if (await ChangeAsync(context, MembershipChangeKind.Update, new Member(number, "", urls, []), id))
        {
            await NoContentAsync(context);
        }
    }

    /// <param name="answer">Sends the answer after the member was removed.</param>
    public async Task RemoveAsync(HttpContext context, string id, Func<Task> answer)
    {
        var members = member.All;
        if (!TryId(id, out ulong number))
        {
            await NoSuchMemberAsync(context, id);
            return;
        }

        if (members.Any(known => known.Id == number)
            && ReconfigurationRules.RefuseRemoving(members, number, member.IsAvailable, isReconfigurationStrict) is { } refusal)
        {
            LogRefused(log, $"removing member {id}", refusal);
            await FailAsync(context, $"cannot remove member {id}: {refusal}");
            return;
        }

        if (await ChangeAsync(context, MembershipChangeKind.Remove, new Member(number, "", [], []), id))
        {
            await answer();
        }
    }

    /// <summary>False if the change failed. The answer with the error has then been sent.</summary>
    private async Task<bool> ChangeAsync(HttpContext context, MembershipChangeKind kind, Member changed, string id)
    {
        var result = await member.Store.ProposeAsync(kind, changed, context.RequestAborted);
        if (result.MembershipRefusal is { } refusal)
        {
            await RefuseAsync(context, refusal, id);
            return false;
        }

        if (result.Outcome.Refusal is { } undecided)
        {
            LogRefused(log, $"{kind} of member {id}", undecided.Cause);
            Reply.MarkNotApplied(context, undecided.IsNotApplied);
            await FailAsync(context, undecided.Cause);
            return false;
        }

        return true;
    }

    private static Task RefuseAsync(HttpContext context, MembershipRefusal refusal, string id) => refusal switch
    {
        MembershipRefusal.IdRemoved => Reply.MessageAsync(context, StatusCodes.Status410Gone, $"Member permanently removed: {id}"),
        MembershipRefusal.IdNotFound => NoSuchMemberAsync(context, id),
        MembershipRefusal.LastMember => FailAsync(context, $"cannot remove member {id}: {ReconfigurationRules.OnlyVoter}"),
        MembershipRefusal.IdExists => Reply.MessageAsync(context, StatusCodes.Status409Conflict, "etcdserver: ID exists"),
        _ => Reply.MessageAsync(context, StatusCodes.Status409Conflict, "etcdserver: peerURL exists"),
    };

    private static Task NoContentAsync(HttpContext context) =>
        Reply.WriteAsync(context, StatusCodes.Status204NoContent, contentType: null, ReadOnlyMemory<byte>.Empty);

    /// <summary>Upstream etcd answers with the same status, but tells the reason only to its log.</summary>
    private static Task FailAsync(HttpContext context, string reason) =>
        Reply.MessageAsync(context, StatusCodes.Status500InternalServerError, reason);

    /// <summary>The URLs in the body, in upstream etcd's order. <c>default</c> if they are invalid and the answer with the error has been sent.</summary>
    private static async Task<ImmutableArray<string>> PeerUrlsAsync(HttpContext context)
    {
        if (context.Request.ContentType is var type && type != Reply.Json)
        {
            await Reply.MessageAsync(context, StatusCodes.Status415UnsupportedMediaType, $"Bad Content-Type {type}, accept application/json");
            return default;
        }

        var (urls, failure) = await ReadUrlsAsync(context);
        failure ??= UrlRules.Refuse(urls);
        if (failure is not null)
        {
            await Reply.MessageAsync(context, StatusCodes.Status400BadRequest, failure);
            return default;
        }

        return [.. urls.Select(url => url.Trim()).Order(StringComparer.Ordinal)];
    }

    private static async Task<(ImmutableArray<string> Urls, string? Failure)> ReadUrlsAsync(HttpContext context)
    {
        byte[]? bytes = await JsonBody.ReadBytesAsync(context);
        string? fault = bytes is null ? "the request body is too large" : GoJsonSyntax.Refuse(bytes);
        if (fault is not null)
        {
            return ([], fault);
        }

        using var document = JsonDocument.Parse(bytes!);
        var root = document.RootElement;
        if (root.ValueKind is not (JsonValueKind.Object or JsonValueKind.Null))
        {
            return ([], $"json: cannot unmarshal {JsonFields.GoKind(root)} into Go value of type struct {{ PeerURLs []string \"json:\\\"peerURLs\\\"\" }}");
        }

        if (root.ValueKind == JsonValueKind.Null || JsonFields.Member(root, "peerURLs") is not { } list)
        {
            return ([], null);
        }

        if (list.ValueKind != JsonValueKind.Array)
        {
            return ([], $"json: cannot unmarshal {JsonFields.GoKind(list)} into Go struct field .peerURLs of type []string");
        }

        var bad = list.EnumerateArray().FirstOrDefault(item => item.ValueKind is not (JsonValueKind.String or JsonValueKind.Null));
        return bad.ValueKind == JsonValueKind.Undefined
            ? ([.. list.EnumerateArray().Select(item => item.GetString() ?? "")], null)
            : ([], $"json: cannot unmarshal {JsonFields.GoKind(bad)} into Go struct field .peerURLs of type string");
    }

    private static bool TryId(string text, out ulong id) => ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out id);

    private static Task NoSuchMemberAsync(HttpContext context, string id) =>
        Reply.MessageAsync(context, StatusCodes.Status404NotFound, $"No such member: {id}");

    [LoggerMessage(EventId = 13, Level = LogLevel.Error, Message = "etcdserver: refused {What}: {Cause}")]
    private static partial void LogRefused(ILogger logger, string what, string cause);
}
