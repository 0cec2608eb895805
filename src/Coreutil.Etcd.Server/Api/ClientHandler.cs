using System.Net;
using System.Text;
using Coreutil.Core.Go;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Api.Admin;
using Coreutil.Etcd.Server.Api.V2;
using Coreutil.Etcd.Server.Api.V3;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Sockets;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Etcd.Server.Api;

/// <summary>The client port. It first does the same as Go's router and CORS, and then calls the handler of the path (etcd.md §1.1).</summary>
internal sealed class ClientHandler(
    BrowserGuard guard, AuthHandler auth, BackupHandler backup, DiscoveryHandler discovery, KeysHandler keys, MembersHandler members, MetricsHandler metrics,
    StatusHandlers status, FormatsHandler formats, V3Handler v3, V3SwitchHandler v3Switch, ProbeHandler probes, ImportHandler import,
    LocalMember member, HealthCheck health, bool servesV2Keys, CancellationToken draining)
{
    public const string DiscoveryPrefix = "/discovery";
    private const string KeysPrefix = "/v2/keys";
    private const string AuthPrefix = "/v2/auth";
    private const string BackupPath = "/v2/backup";
    private const string IsJoining = "this member is still receiving the data of its cluster: ask another one";
    private const string HtmlText = "text/html; charset=utf-8";

    public async Task HandleAsync(HttpContext context)
    {
        guard.AllowOrigin(context);
        if (draining.IsCancellationRequested)
        {
            context.Response.Headers.Connection = "close";
        }

        var target = ReceivedTarget.Of(context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget);
        if (target is null)
        {
            await Reply.TextAsync(context, StatusCodes.Status400BadRequest, "400 Bad Request");
            return;
        }

        if (context.Request.Method == "OPTIONS")
        {
            await Reply.WriteAsync(context, StatusCodes.Status200OK, contentType: null, ReadOnlyMemory<byte>.Empty);
            return;
        }

        // A backup changes nothing, but a web page must not be able to start such an expensive request.
        bool isWrite = context.Request.Method is not ("GET" or "HEAD") || target.Path == BackupPath || target.Path.StartsWith(DiscoveryPrefix + "/new", StringComparison.Ordinal);
        if (guard.Refuse(context, isWrite || GatewaySocket.IsWanted(context.Request)) is { } refusal)
        {
            await Reply.MessageAsync(context, StatusCodes.Status403Forbidden, refusal);
            return;
        }

        string clean = GoPath.CleanRequest(target.Path);
        if (clean != target.Path)
        {
            await RedirectAsync(context, GoUrl.EscapePath(clean) + target.QueryWithMark);
            return;
        }

        if (!servesV2Keys && (KeyOf(clean) is not null || clean.StartsWith(DiscoveryPrefix, StringComparison.Ordinal)))
        {
            await Reply.RefuseAsync(context, StatusCodes.Status404NotFound, "this member runs with --enable-v2=false: use the v3 API");
            return;
        }

        try
        {
            if (await RefuseStoreAsync(clean, context.RequestAborted) is { } reason)
            {
                await SendToOtherMemberAsync(context, reason);
                return;
            }

            if (KeyOf(clean) is { } key)
            {
                await keys.HandleAsync(context, key, target.Query);
                return;
            }

            if (V3Handler.Takes(context.Request, clean))
            {
                await v3.HandleAsync(context, clean);
                return;
            }

            // The other handlers may hash passwords and read files.
            await LongWork.BeginAsync();
            await DispatchAsync(context, clean, target.Query);
        }
        catch (OperationCanceledException) when (!context.RequestAborted.IsCancellationRequested)
        {
            // This member is stopping and cannot answer. Break the connection, because every client then asks another member.
            context.Abort();
        }
    }

    /// <summary>Returns why this member's keys, users and list of members are not those of its cluster, or null.</summary>
    private async ValueTask<string?> RefuseStoreAsync(string path, CancellationToken cancel)
    {
        bool isInStep = member.HasJoined && health.Divergence is null;
        if (isInStep || IsAboutMemberItself(path))
        {
            return null;
        }

        return health.Divergence ?? (await member.WaitForJoinAsync(cancel) ? null : IsJoining);
    }

    private static bool IsAboutMemberItself(string path) =>
        ProbeHandler.Takes(path) || path is "/version" or "/metrics" or "/v2/stats/self";

    /// <summary>Both forms make a client ask another member.</summary>
    private static Task SendToOtherMemberAsync(HttpContext context, string reason)
    {
        if (GrpcCall.Is(context.Request))
        {
            GrpcCall.Refuse(context.Response, new(RpcCode.Unavailable, reason));
            return Task.CompletedTask;
        }

        Reply.MarkNotApplied(context);
        return Reply.MessageAsync(context, StatusCodes.Status503ServiceUnavailable, reason);
    }

    private static string? KeyOf(string path) => path == KeysPrefix ? "/" : path.StartsWith(KeysPrefix + "/", StringComparison.Ordinal) ? path[KeysPrefix.Length..] : null;

    private Task DispatchAsync(HttpContext context, string path, ReadOnlyMemory<byte> query) => path switch
    {
        "/v2/members" => members.HandleAsync(context, ""),
        _ when path.StartsWith("/v2/members/", StringComparison.Ordinal) => members.HandleAsync(context, path["/v2/members/".Length..]),
        "/version" => status.VersionAsync(context),
        _ when ProbeHandler.Takes(path) => probes.HandleAsync(context, path, query),
        "/v2/machines" => status.MachinesAsync(context),
        "/v2/stats/self" => status.SelfStatisticsAsync(context),
        "/v2/stats/leader" => status.LeaderStatisticsAsync(context),
        "/v2/stats/store" => status.StoreStatisticsAsync(context),
        "/v2/stats/health" => status.ClusterHealthAsync(context),
        "/v2/stats/formats" => Reply.ByMethodAsync(context, ("GET", () => formats.SendAsync(context))),
        "/v2/import" => import.HandleAsync(context),
        "/v2/apis/v3" => v3Switch.HandleAsync(context),
        "/config/local/log" => status.LogLevelAsync(context),
        _ when path.StartsWith(AuthPrefix + "/", StringComparison.Ordinal) => auth.HandleAsync(context, path[AuthPrefix.Length..]),
        DiscoveryPrefix => discovery.HandleAsync(context, "/", query),
        _ when path.StartsWith(DiscoveryPrefix + "/", StringComparison.Ordinal) => discovery.HandleAsync(context, path[DiscoveryPrefix.Length..], query),
        BackupPath => Reply.ByMethodAsync(context, ("GET", () => backup.SendAsync(context))),
        "/metrics" => metrics.MetricsAsync(context),
        "/debug/vars" => metrics.VariablesAsync(context),
        "/v2/leader" => status.LeaderAsync(context),
        _ => Reply.NotFoundAsync(context),
    };

    /// <summary>Go adds the HTML link only to the answer of a GET request.</summary>
    private static Task RedirectAsync(HttpContext context, string location)
    {
        context.Response.Headers.Location = location;
        if (context.Request.Method == "HEAD")
        {
            context.Response.StatusCode = StatusCodes.Status301MovedPermanently;
            context.Response.ContentType = HtmlText;
            return Task.CompletedTask;
        }

        return context.Request.Method == "GET"
            ? Reply.WriteAsync(
                context, StatusCodes.Status301MovedPermanently, HtmlText,
                Encoding.UTF8.GetBytes($"<a href=\"{WebUtility.HtmlEncode(location)}\">Moved Permanently</a>.\n\n"))
            : Reply.WriteAsync(context, StatusCodes.Status301MovedPermanently, contentType: null, ReadOnlyMemory<byte>.Empty);
    }
}
