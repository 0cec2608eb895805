using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Api.Peers;

/// <summary>
/// Answers other members on the peer port. They open streams of messages, send snapshots and read checksums. A peer from another cluster, a removed member and
/// a peer with another protocol are refused, and both sides log it.
/// </summary>
internal sealed partial class PeerStreamHandler(
    LocalMember member, CorruptionCheck corruption, HealthCheck health, ImmutableArray<string> protectedKeys, string snapshotDirectory,
    ILogger log, CancellationToken stopping)
{
    private static readonly TimeSpan _tellInterval = TimeSpan.FromMinutes(1);
    private readonly ConcurrentDictionary<string, DateTimeOffset> _told = new(StringComparer.Ordinal);
    private readonly SnapshotReceiver _snapshots = new(member, snapshotDirectory, log, stopping);

    public async Task HandleAsync(HttpContext context, string path)
    {
        context.Response.Headers[PeerHeaders.Cluster] = member.ClusterIdText;
        context.Response.Headers[PeerHeaders.Wire] = PeerHeaders.WireText;
        context.Response.Headers[PeerHeaders.Time] = member.Loop.Time.GetUtcNow().UtcTicks.ToString(CultureInfo.InvariantCulture);
        context.Response.Headers[PeerHeaders.ProtectedKeys] = PeerHeaders.TextOf(protectedKeys);
        if (await AdmitAsync(context) is not { } peer)
        {
            return;
        }

        if (path == PeerHeaders.HealthPath)
        {
            await Reply.ByMethodAsync(context, ("GET", () => SendHealthAsync(context)));
            return;
        }

        if (health.Divergence is { } divergence)
        {
            await Reply.RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, divergence);
            return;
        }

        if (path == PeerHeaders.CaughtUpPath)
        {
            await Reply.ByMethodAsync(context, ("GET", () => Reply.TextAsync(context, StatusCodes.Status200OK, member.CaughtUpText)));
            return;
        }

        await (path == PeerHeaders.SnapshotPath ? Reply.ByMethodAsync(context, ("POST", () => TakeSnapshotAsync(context, peer)))
            : path.StartsWith(PeerHeaders.StreamPath, StringComparison.Ordinal) && peer.Outbox(path[PeerHeaders.StreamPath.Length..]) is { } outbox
                ? Reply.ByMethodAsync(context, ("GET", () => SendStreamAsync(context, outbox)))
            : path.StartsWith(PeerHeaders.ChecksumPath, StringComparison.Ordinal) && corruption.ChecksumAt(path[PeerHeaders.ChecksumPath.Length..]) is { } checksum
                ? Reply.ByMethodAsync(context, ("GET", () => Reply.TextAsync(context, StatusCodes.Status200OK, checksum)))
            : path.StartsWith(PeerHeaders.LeaderPath, StringComparison.Ordinal) && PeerHeaders.ParseId(path[PeerHeaders.LeaderPath.Length..]) is { } heir
                ? Reply.ByMethodAsync(context, ("PUT", () => HandOverAsync(context, new NodeId(heir))))
            : Reply.NotFoundAsync(context));
    }

    /// <summary>Refuses an upstream etcd. It understands this answer and logs that the version is incompatible.</summary>
    public Task RefuseOriginalAsync(HttpContext context)
    {
        context.Response.Headers[PeerHeaders.Cluster] = member.ClusterIdText;
        string version = context.Request.Headers["X-Server-Version"].ToString();
        Tell(context, $"original {version}", () => LogOriginal(
            log, context.Connection.RemoteIpAddress?.ToString() ?? "?", version.Length > 0 ? version : "2 or 3", context.Request.Headers[PeerHeaders.Cluster].ToString()));
        return Reply.RefuseAsync(context, StatusCodes.Status412PreconditionFailed, "incompatible version");
    }

    private async Task<Peer?> AdmitAsync(HttpContext context)
    {
        var headers = context.Request.Headers;
        ulong? from = PeerHeaders.ParseId(headers[PeerHeaders.From]);
        ulong? to = PeerHeaders.ParseId(headers[PeerHeaders.To]);
        ulong? cluster = PeerHeaders.ParseId(headers[PeerHeaders.Cluster]);
        (int Status, string Text)? refusal =
            headers[PeerHeaders.Wire] != PeerHeaders.WireText
                ? (StatusCodes.Status412PreconditionFailed, $"incompatible version: this member speaks wire version {PeerHeaders.WireText}, not {headers[PeerHeaders.Wire]}; see the upgrade rule of etcd(1)")
            : cluster != member.ClusterId
                ? (StatusCodes.Status412PreconditionFailed, $"cluster ID mismatch: this member belongs to cluster {member.ClusterIdText}, but the sender belongs to cluster {headers[PeerHeaders.Cluster]}")
            : to != member.Self.Id
                ? (StatusCodes.Status412PreconditionFailed, $"member ID mismatch: this is member {member.Self.IdText}, not {headers[PeerHeaders.To]}")
            : from is not { } id
                ? (StatusCodes.Status400BadRequest, $"no member ID in {PeerHeaders.From}")
            : ClusterRecords.IsRemoved(member.Store.View, id)
                ? (StatusCodes.Status410Gone, "the member has been permanently removed from the cluster")
            : FindOrMeet(new NodeId(id), headers[PeerHeaders.PeerUrls].ToString()) is null
                ? (StatusCodes.Status404NotFound, $"member {headers[PeerHeaders.From]} is not known here, or not yet")
                : null;
        if (refusal is not { } refused)
        {
            return member.Transport.Find(new NodeId(from!.Value));
        }

        Tell(context, refused.Text, () => LogRefused(
            log, headers[PeerHeaders.From].ToString(), context.Connection.RemoteIpAddress?.ToString() ?? "?", refused.Text));
        await Reply.RefuseAsync(context, refused.Status, refused.Text);
        return null;
    }

    private async Task SendHealthAsync(HttpContext context) =>
        await Reply.TextAsync(context, StatusCodes.Status200OK, (await health.OfSelfWithLinksAsync(context.RequestAborted)).ToBody());

    private async Task HandOverAsync(HttpContext context, NodeId heir)
    {
        await member.Loop.HandOverAsync(heir);
        await Reply.TextAsync(context, StatusCodes.Status200OK, $"{member.Loop.Status.Leader}");
    }

    private async Task SendStreamAsync(HttpContext context, PeerOutbox outbox)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(ClientEnd.InputEndedOf(context), stopping, member.Loop.Diverged);
        context.Response.ContentType = "application/octet-stream";
        try
        {
            await context.Response.StartAsync(ending.Token);
            await context.Response.BodyWriter.FlushAsync(ending.Token);
            await outbox.RunAsync(context.Response.BodyWriter, ending.Token);
        }
        catch (Exception gone) when (gone is OperationCanceledException or IOException)
        {
            // The peer disconnected or opened a newer stream, or the server is stopping.
        }

        context.Abort();
    }

    private async Task TakeSnapshotAsync(HttpContext context, Peer peer)
    {
        try
        {
            await _snapshots.HandleAsync(context, peer);
        }
        catch (MalformedMessageException malformed)
        {
            LogRefused(log, peer.Id.ToString(), context.Connection.RemoteIpAddress?.ToString() ?? "?", malformed.Message);
            await Reply.RefuseAsync(context, StatusCodes.Status400BadRequest, malformed.Message);
        }
    }

    /// <summary>
    /// Returns the peer, or null for a stranger. A member without a leader believes the URLs that a stranger names, because its own log
    /// may end before the present leader has joined.
    /// </summary>
    private Peer? FindOrMeet(NodeId id, string urlsText)
    {
        string[] urls = urlsText.Split(',');
        bool areUrls = urls.All(url => Uri.TryCreate(url, UriKind.Absolute, out var parsed) && parsed.Scheme is "http" or "https");
        if (areUrls && !member.Loop.Status.HasLeader)
        {
            member.Transport.Meet(id, [.. urls]);
        }

        return member.Transport.Find(id);
    }

    /// <summary>Logs at most one line a minute for each sender and kind of refusal, because refused peers try again for ever.</summary>
    private void Tell(HttpContext context, string what, Action log)
    {
        var now = member.Loop.Time.GetUtcNow();
        string key = $"{context.Connection.RemoteIpAddress} {what}";
        if (_told.Count > 1000)
        {
            _told.Clear();
        }

        if (!_told.TryGetValue(key, out var last) || now - last > _tellInterval)
        {
            _told[key] = now;
            log();
        }
    }

    [LoggerMessage(EventId = 96, Level = LogLevel.Warning, Message = "rafthttp: refused a request of member {From} at {Address}: {Cause}")]
    private static partial void LogRefused(ILogger logger, string from, string address, string cause);

    [LoggerMessage(EventId = 97, Level = LogLevel.Error, Message = "rafthttp: refused a peer at {Address}: it is an upstream etcd (version {Version}, cluster {Cluster}), and a cluster cannot mix upstream etcd with coreutil's etcd")]
    private static partial void LogOriginal(ILogger logger, string address, string version, string cluster);
}
