using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V3;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>Finds the method of a request of the v3 API, runs it, and turns its end into a status.</summary>
/// <param name="listMethods">Called at the first request, so that a member without v3 clients has no table.</param>
internal sealed class V3Handler(V3Member member, Func<RpcMethod[]> listMethods, CancellationToken draining)
{
    /// <summary>Tells a client of the gateway that v2 has the same keys. Upstream etcd has a store for each API.</summary>
    private const string KeyspaceHeader = "X-Etcd-Keyspace";

    private const string IsOff = "the v3 API is off in this cluster: switch it on with --enable-v3, or 'etcdctl enable-v3' of coreutil";

    /// <summary>As in upstream etcd, a message may be this much larger than a write, so that the client gets etcd's own error.</summary>
    private const int GrpcOverhead = 512 << 10;

    private const int SwitchPolls = 60;

    private static readonly TimeSpan _switchPoll = TimeSpan.FromMilliseconds(50);
    private static readonly string[] _gatewayRoots = ["/v3/", "/v3beta/"];

    private readonly MessageLimits _limits = new(
        (int)Math.Min((long)member.Config.MaximumV3RequestBytes + GrpcOverhead, int.MaxValue / 4),
        BodyBudget.For(member.Config, member.Loop.Time),
        member.Local.Store.Memory.Answers);

    private readonly Lazy<Dictionary<string, RpcMethod>> _byName = new(() => listMethods()
        .SelectMany(method => method.Paths.Append($"/{method.Name}"), (method, path) => (path, method))
        .ToDictionary(StringComparer.Ordinal));

    /// <summary>
    /// A member of upstream etcd notices the end of its leader only after one or two election timeouts, so clients do not expect a refusal
    /// earlier. Ours notices it at once, and the clients of that leader arrive during the election. Kubernetes would end their watches.
    /// </summary>
    private bool MissesLeader =>
        member.Loop.Status is { HasLeader: false } status
        && member.Loop.Time.GetUtcNow() - status.LeaderSince > 2 * member.Config.ElectionTimeout;

    public static bool Takes(HttpRequest request, string path) => GrpcCall.Is(request) || GatewayPathOf(path) is not null;

    public Task HandleAsync(HttpContext context, string path) =>
        GrpcCall.Is(context.Request) ? HandleGrpcAsync(context, path) : HandleGatewayAsync(context, GatewayPathOf(path)!);

    public CallCounts[] ListCounts() => [.. _byName.Value.Values.Select(method => method.Counts).Distinct()];

    private static string? GatewayPathOf(string path) =>
        Array.Find(_gatewayRoots, root => path.StartsWith(root, StringComparison.Ordinal)) is { } found ? path[found.Length..] : null;

    private async Task HandleGrpcAsync(HttpContext context, string path)
    {
        if (!member.IsEnabled && !HealthService.Has(path) && await RefuseWhileOffAsync(context.RequestAborted) is { } refusal)
        {
            GrpcCall.Refuse(context.Response, refusal);
        }
        else if (_byName.Value.TryGetValue(path, out var method))
        {
            await RunAsync(method, new GrpcCall(context, _limits, method.Counts));
        }
        else
        {
            GrpcCall.Refuse(context.Response, new(RpcCode.Unimplemented, $"unknown method {path}"));
        }
    }

    private Task HandleGatewayAsync(HttpContext context, string path)
    {
        if (!member.IsEnabled)
        {
            // Clients find out by this status whether a server has the gateway.
            return Reply.RefuseAsync(context, StatusCodes.Status404NotFound, IsOff);
        }

        if (!member.Config.ServesGateway)
        {
            return Reply.RefuseAsync(context, StatusCodes.Status404NotFound, "this member runs with --enable-grpc-gateway=false: use gRPC");
        }

        if (!_byName.Value.TryGetValue(path, out var method))
        {
            var unknown = new RpcError(RpcCode.Unimplemented, $"unknown method {path}");
            method = new(path, [], _ => throw new RpcException(unknown));
        }

        context.Response.Headers[KeyspaceHeader] = "shared";
        if (GatewaySocket.IsWanted(context.Request))
        {
            return GatewaySocket.RunAsync(context, CallAsync);
        }

        return context.Request.Method == "POST" ? CallAsync() : Reply.MethodNotAllowedAsync(context, "POST");

        Task CallAsync() => RunAsync(method, new GatewayCall(context, _limits, method.IsStream));
    }

    /// <summary>Returns null if this member has only lagged behind the switch. Clients repeat a call that is unavailable.</summary>
    private async Task<RpcError?> RefuseWhileOffAsync(CancellationToken cancel)
    {
        if (!member.Loop.Status.HasLeader || await member.Loop.ReadIndexAsync(cancel) is not null)
        {
            return V3Errors.NoLeader;
        }

        // A new cluster switches the API on when its members have announced themselves, a moment after its first election.
        for (int polls = 0; member is { IsEnabled: false, Config.EnablesV3: true } && polls < SwitchPolls; polls++)
        {
            await Task.Delay(_switchPoll, member.Loop.Time, cancel);
        }

        if (member.IsEnabled)
        {
            return null;
        }

        return member.Config.EnablesV3
            ? V3Errors.Of(RpcCode.Unavailable, "the v3 API is not on yet: the log of this member says what it waits for")
            : V3Errors.Of(RpcCode.Unimplemented, IsOff);
    }

    private async Task RunAsync(RpcMethod method, RpcCall call)
    {
        long started = member.Loop.Time.GetTimestamp();
        var code = RpcCode.Internal;
        method.Counts.Started.Add(1);
        try
        {
            RpcException.ThrowIfRefused(call.RequiresLeader && MissesLeader ? V3Errors.NoLeader : null);
            if (!method.IsQuick)
            {
                await LongWork.BeginAsync();
            }

            await (method.MayWait ? RunUntilEndedAsync(method, call) : method.RunAsync(call));
            code = RpcCode.Ok;
            call.End(null);
        }
        catch (Exception ended) when (ended is RpcException or OperationCanceledException && call.IsInsideMessage)
        {
            code = RpcCode.Canceled;
            call.Http.Abort();
        }
        catch (RpcException refused)
        {
            code = refused.Error.Code;
            Reply.MarkNotApplied(call.Http, refused.Error.IsNotApplied);
            call.End(refused.Error);
        }
        catch (OperationCanceledException) when (!call.Http.RequestAborted.IsCancellationRequested)
        {
            code = draining.IsCancellationRequested ? RpcCode.Unavailable : RpcCode.Canceled;
            call.End(V3Errors.Stopped);
        }
        catch (Exception gone) when (gone is OperationCanceledException or IOException)
        {
            // A client that leaves must not count as a failure of this member.
            code = RpcCode.Canceled;
            throw;
        }
        finally
        {
            call.Dispose();
            method.Counts.CountEnd(code, member.Loop.Time.GetElapsedTime(started));
        }
    }

    /// <summary>Ends the call when its client has gone, when this member stops, or when it misses a leader that the client needs.</summary>
    private async Task RunUntilEndedAsync(RpcMethod method, RpcCall call)
    {
        // The client of a stream may be silent for as long as it likes.
        call.Http.Features.Get<IHttpMinRequestBodyDataRateFeature>()?.MinDataRate = null;
        var leaderless = call.RequiresLeader ? member.LeaderMissed : CancellationToken.None;
        var inputEnded = ClientEnd.InputEndedOf(call.Http);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(call.Cancel, inputEnded, draining, leaderless);
        call.Cancel = ending.Token;
        try
        {
            await method.RunAsync(call);
        }
        catch (OperationCanceledException) when (leaderless.IsCancellationRequested)
        {
            throw new RpcException(V3Errors.NoLeader);
        }
    }
}
