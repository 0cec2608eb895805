using System.Buffers.Binary;
using System.Text;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Api.Admin;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Peers;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Peers;

/// <summary>The peer port. Joining members and proxies read the member list here (etcd.md §2). Also has etcd 0.4's administration (etcd.md §2.1).</summary>
/// <param name="clients">The client API, if every https connection has shown a peer's certificate and may use it as root.</param>
internal sealed class PeerHandler(
    LocalMember member, BrowserGuard guard, AccessCheck access, MembersHandler members, StatusHandlers status, PeerStreamHandler streams,
    RequestDelegate? clients)
{
    private const string MachinesPath = "/v2/admin/machines/";
    private const string RemovePath = "/remove/";
    private const string DismissPath = "/coreutil/dismiss/";

    public Task HandleAsync(HttpContext context) => (context.Request.Path.Value ?? "/") switch
    {
        "/version" => status.VersionAsync(context),
        "/members" => Reply.ByMethodAsync(context, ("GET", () => MembersAsync(context))),
        "/name" => Reply.ByMethodAsync(context, ("GET", () => Reply.TextAsync(context, StatusCodes.Status200OK, member.Self.Name))),
        "/etcdURL" => Reply.ByMethodAsync(context, ("GET", () => Reply.TextAsync(context, StatusCodes.Status200OK, member.Self.ClientUrls.FirstOrDefault() ?? ""))),
        "/v2/admin/config" => Reply.ByMethodAsync(
            context,
            ("GET", () => SendAsync(context, AdminConfig.Of(member.Store.View).ToJson())),
            ("PUT", () => AdministerAsync(context, () => ConfigureAsync(context)))),
        "/v2/admin/machines" => Reply.ByMethodAsync(context, ("GET", () => SendAsync(context, $"[{string.Join(',', Machines().Select(Machine))}]"))),
        "/raft" or "/raft/snapshot" => Reply.ByMethodAsync(context, ("POST", () => streams.RefuseOriginalAsync(context))),
        var path when path.StartsWith("/raft/stream/", StringComparison.Ordinal) => Reply.ByMethodAsync(context, ("GET", () => streams.RefuseOriginalAsync(context))),
        var path when path.StartsWith("/raft/", StringComparison.Ordinal) => streams.RefuseOriginalAsync(context),
        var path when path.StartsWith(DismissPath, StringComparison.Ordinal) =>
            Reply.ByMethodAsync(context, ("POST", () => DismissAsync(context, path[DismissPath.Length..]))),
        var path when path.StartsWith("/coreutil/", StringComparison.Ordinal) => streams.HandleAsync(context, path),
        var path when path.StartsWith(MachinesPath, StringComparison.Ordinal) => MachineAsync(context, path[MachinesPath.Length..]),
        var path when path.StartsWith(RemovePath, StringComparison.Ordinal) => Reply.ByMethodAsync(context, ("DELETE", () => RemoveAsync(context, path[RemovePath.Length..]))),
        _ => ServeClientAsync(context),
    };

    /// <summary>This gives a peer no new power, because its raft messages can replace all data.</summary>
    private Task ServeClientAsync(HttpContext context)
    {
        if (clients is null || !context.Request.IsHttps)
        {
            return Reply.NotFoundAsync(context);
        }

        LocalRoot.Grant(context);
        return clients(context);
    }

    /// <summary>
    /// Ends this member for good, because its cluster was restored without it. It needs no quorum. Only a key that the roster knows as a
    /// member's gets here, and such a key could remove this member anyway.
    /// </summary>
    private Task DismissAsync(HttpContext context, string id)
    {
        if (context.Features.Get<ShownKey>() is null || id != member.Self.IdText)
        {
            return Reply.NotFoundAsync(context);
        }

        member.Transport.OnRemoved();
        return Reply.TextAsync(context, StatusCodes.Status200OK, "this member ends");
    }

    private Task MachineAsync(HttpContext context, string name) => Reply.ByMethodAsync(
        context,
        ("GET", () => SendAsync(context, Machines().Where(known => known.Name == name).Select(Machine).FirstOrDefault() ?? "null")),
        ("DELETE", () => RemoveAsync(context, name)));

    private IEnumerable<Member> Machines() => member.All.OrderBy(known => known.Name, StringComparer.Ordinal);

    /// <summary>Allows changes of the cluster only to root, as on the client port.</summary>
    private async Task AdministerAsync(HttpContext context, Func<Task> change)
    {
        if (guard.Refuse(context, isWrite: true) is { } refusal)
        {
            await Reply.MessageAsync(context, StatusCodes.Status403Forbidden, refusal);
            return;
        }

        if (await Administration.MayAsync(context, access))
        {
            await change();
        }
    }

    /// <summary>Changes the settings. Like etcd 0.4, it answers invalid JSON with a server error.</summary>
    private async Task ConfigureAsync(HttpContext context)
    {
        if (await JsonBody.ReadBytesAsync(context) is not { } body || AdminConfig.Of(member.Store.View).With(body) is not { } changed)
        {
            await Reply.RefuseAsync(context, StatusCodes.Status500InternalServerError, "the body is not a JSON object");
            return;
        }

        var result = await member.Store.ProposeAsync(changed.ToCommand(member.Loop.Time.GetUtcNow()), context.RequestAborted);
        await (result.Outcome.Refusal is { } refusal ? Reply.ErrorAsync(context, refusal) : SendAsync(context, changed.ToJson()));
    }

    /// <summary>Removes a member by its name, as in etcd 0.4. The answer is the index as a number of eight bytes.</summary>
    private Task RemoveAsync(HttpContext context, string name) => AdministerAsync(context, async () =>
    {
        if (member.All.FirstOrDefault(known => known.Name == name) is not { } named)
        {
            await Reply.MessageAsync(context, StatusCodes.Status404NotFound, $"No such machine: {name}");
            return;
        }

        await members.RemoveAsync(context, named.IdText, async () =>
        {
            byte[] index = new byte[sizeof(ulong)];
            BinaryPrimitives.WriteUInt64LittleEndian(index, member.Loop.AppliedIndex);
            await Reply.WriteAsync(context, StatusCodes.Status200OK, contentType: null, index);
        });
    });

    /// <summary>Lists the members. The id is a decimal number here, unlike on the client port.</summary>
    private Task MembersAsync(HttpContext context)
    {
        if (!member.HasJoined)
        {
            // The list of a joining member is empty or old until the log has reached the entry that added it.
            return Reply.RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, "this member does not have the current list of members");
        }

        context.Response.Headers[PeerHeaders.Cluster] = member.ClusterIdText;
        context.Response.Headers[PeerHeaders.Wire] = PeerHeaders.WireText;
        return Reply.WriteAsync(context, StatusCodes.Status200OK, Reply.Json, EtcdJson.Write(writer =>
        {
            writer.WriteStartArray();
            foreach (var known in member.All)
            {
                writer.WriteStartObject();
                writer.WriteNumber("id"u8, known.Id);
                writer.WriteStrings("peerURLs", known.PeerUrls);
                writer.WriteString("name"u8, known.Name);
                writer.WriteStrings("clientURLs", known.ClientUrls);
                writer.WriteEndObject();
            }

            writer.WriteEndArray();
        }, endsLine: true));
    }

    private string Machine(Member known) => EtcdJson.FormatObject(writer =>
    {
        writer.WriteString("name"u8, known.Name);
        writer.WriteString("state"u8, known.Id == member.Loop.Status.Leader?.Value ? "leader" : "follower");
        writer.WriteString("clientURL"u8, known.ClientUrls.FirstOrDefault() ?? "");
        writer.WriteString("peerURL"u8, known.PeerUrls.FirstOrDefault() ?? "");
    });

    private static Task SendAsync(HttpContext context, string json) =>
        Reply.WriteAsync(context, StatusCodes.Status200OK, Reply.Json, Encoding.UTF8.GetBytes(json + "\n"));
}
