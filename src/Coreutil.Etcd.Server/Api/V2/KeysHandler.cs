using System.Buffers;
using System.Text;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V2;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.V2;

/// <summary>/v2/keys. Reads use the store's current view, writes go through the consensus loop, and watches register with the watcher hub.</summary>
internal sealed class KeysHandler(
    EtcdConfig config, LocalMember member, AccessCheck access, ProtectedKeys protectedKeys, WatchHandler watches, StoreStatistics statistics, MemberMetrics metrics)
{
    private const string Methods = "HEAD,GET,PUT,POST,DELETE";
    private const string Form = "application/x-www-form-urlencoded";
    private readonly BodyBudget _bodies = BodyBudget.For(config);
    private readonly LargeListings _listings = new();

    public async Task HandleAsync(HttpContext context, string key, ReadOnlyMemory<byte> query)
    {
        string method = context.Request.Method;
        if (method is not ("HEAD" or "GET" or "PUT" or "POST" or "DELETE"))
        {
            await Reply.MethodNotAllowedAsync(context, Methods);
            return;
        }

        context.Response.Headers["X-Etcd-Cluster-Id"] = member.ClusterIdText;
        long started = member.Loop.Time.GetTimestamp();
        var (request, refusal) = method is "PUT" or "POST" ? await ParseWithBodyAsync(context, key, query) : Parse(method, key, [], query);
        if (request is not null && (access.IsEnabled || !protectedKeys.IsEmpty))
        {
            refusal = await RefuseAccessAsync(context, key, request);
        }

        if (refusal is not null)
        {
            await Reply.ErrorAsync(context, refusal);
            metrics.CountFailed(context.Response.StatusCode, method);
            return;
        }

        metrics.CountReceived(method);
        switch (request)
        {
            case KeysRequest.Watch watch:
                await WatchAsync(context, watch);
                return;
            case KeysRequest.Read read:
                refusal = read.IsQuorum ? await member.Store.ReadIndexAsync(context.RequestAborted) : null;
                await (refusal is not null ? Reply.ErrorAsync(context, refusal) : ReadAsync(context, read));
                break;
            case KeysRequest.Write write:
                await SendAsync(context, await member.Store.ProposeAsync(write.Command, context.RequestAborted));
                break;
            default:
                throw new InvalidOperationException($"unknown request {request?.GetType().Name}");
        }

        if (context.Response.StatusCode < StatusCodes.Status400BadRequest)
        {
            metrics.ObserveSuccess(method, member.Loop.Time.GetElapsedTime(started));
        }
        else
        {
            metrics.CountFailed(context.Response.StatusCode, method);
        }
    }

    public static void SetIndexes(HttpContext context, ulong index, ulong raftIndex, ulong raftTerm)
    {
        var headers = context.Response.Headers;
        headers["X-Etcd-Index"] = Reply.Text(index);
        headers["X-Raft-Index"] = Reply.Text(raftIndex);
        headers["X-Raft-Term"] = Reply.Text(raftTerm);
    }

    private async ValueTask<(KeysRequest? Request, EtcdError? Refusal)> ParseWithBodyAsync(HttpContext context, string key, ReadOnlyMemory<byte> query)
    {
        var request = context.Request;
        string? header = request.Headers.ContentType is [{ Length: > 0 } first, ..] ? first : null;
        var (type, failure) = header is null or Form ? (header, null) : MediaType.Parse(header);
        if (failure is not null)
        {
            return (null, new EtcdError(EtcdErrorCode.InvalidForm, failure, 0));
        }

        // A body that is no form is ignored without an error. Clients rely on that (etcd.md §1.2).
        if (type != Form)
        {
            return Parse(request.Method, key, [], query);
        }

        if (!_bodies.TryTake(context, Math.Min(request.ContentLength ?? long.MaxValue, config.MaximumRequestBytes)))
        {
            return (null, new EtcdError(EtcdErrorCode.RaftInternal, "etcdserver: too many large requests at the same time; try again", 0));
        }

        var input = request.BodyReader;
        using var body = new RentedBuffer();
        for (bool isComplete = false; !isComplete;)
        {
            if (!input.TryRead(out var read))
            {
                read = await input.ReadAsync(context.RequestAborted);
            }

            read.Buffer.CopyTo(body.Append((int)read.Buffer.Length));
            input.AdvanceTo(read.Buffer.End);
            isComplete = read.IsCompleted;
            if (body.Length > config.MaximumRequestBytes)
            {
                return (null, new EtcdError(EtcdErrorCode.InvalidForm, "http: POST too large", 0));
            }
        }

        await LongWork.BeginIfLargeAsync(body.Length);
        return Parse(request.Method, key, body.Written, query);
    }

    private (KeysRequest? Request, EtcdError? Refusal) Parse(string method, string key, ReadOnlySpan<byte> body, ReadOnlyMemory<byte> query) =>
        Encoding.UTF8.GetByteCount(key) > config.MaximumKeyBytes
            ? (null, new EtcdError(EtcdErrorCode.InvalidField, $"a key has at most {config.MaximumKeyBytes} bytes (--max-key-bytes)", 0))
            : KeysRequest.Parse(method, key, FormValues.Parse(body, query.Span), member.Loop.Time.GetUtcNow());

    private async ValueTask<EtcdError?> RefuseAccessAsync(HttpContext context, string key, KeysRequest request)
    {
        if (!await MayPassAsync(context, key, request))
        {
            return new EtcdError(EtcdErrorCode.Unauthorized, "Insufficient credentials", 0);
        }

        return request is KeysRequest.Write write ? await protectedKeys.RefuseAsync(Caller.Of(context), write.Command) : null;
    }

    private ValueTask<bool> MayPassAsync(HttpContext context, string key, KeysRequest request) => access.MayUseKeyAsync(
        Caller.Of(context),
        // A request for the root without a trailing slash has an empty key, which not even the pattern /* matches.
        context.Request.Path == "/v2/keys" ? "" : key,
        request is KeysRequest.Read { IsRecursive: true } or KeysRequest.Watch { IsRecursive: true } or KeysRequest.Write { Command.IsRecursive: true },
        isWrite: context.Request.Method is not ("GET" or "HEAD"));

    private Task WatchAsync(HttpContext context, KeysRequest.Watch watch) =>
        watches.RunAsync(context, watch, () => access.IsEnabled ? MayPassAsync(context, watch.Key, watch) : new(true));

    private async Task ReadAsync(HttpContext context, KeysRequest.Read read)
    {
        var path = KeyPath.Parse(read.Key);
        if (member.Store.View.Keys.Find(path.Components) is { IsDirectory: true, Bytes: var bytes })
        {
            await _listings.EnterAsync(context, read.IsRecursive ? bytes : 0);
            await LongWork.BeginIfLargeAsync(bytes);
        }

        await ReadNowAsync(context, read, path);
    }

    private Task ReadNowAsync(HttpContext context, KeysRequest.Read read, KeyPath path)
    {
        var (now, view) = (member.Loop.Time.GetUtcNow(), member.Store.View);
        var (node, refusal) = MachinesDirectory.Overlay(view, read.Key).Find(StoreSpace.Keys, path);
        statistics.CountGet(node is not null);
        if (node is null)
        {
            return Reply.ErrorAsync(context, refusal!);
        }

        SetIndexes(context, view.Index, member.Loop.AppliedIndex, member.Loop.Term);
        return node.IsDirectory
            ? SendAsync(context, new Listing(path.Text, node, read.IsRecursive, now))
            : SendAsync(context, StatusCodes.Status200OK, new KeyEvent("get", StoreView.Describe(path.Text, node, now)));
    }

    private static Task SendAsync(HttpContext context, StoreResult result)
    {
        if (result.Outcome.Refusal is { } refusal)
        {
            return SendAsync(context, refusal);
        }

        var occurred = result.Outcome.Event!;
        bool isNew = occurred.Action == "create" || (occurred.Action == "set" && occurred.PrevNode is null);
        SetIndexes(context, result.Outcome.Index, result.RaftIndex, result.RaftTerm);
        return SendAsync(context, isNew ? StatusCodes.Status201Created : StatusCodes.Status200OK, occurred);
    }

    /// <summary>The cause of a failed comparison contains both values.</summary>
    private static async Task SendAsync(HttpContext context, EtcdError refusal)
    {
        await LongWork.BeginIfLargeAsync(refusal.Cause.Length);
        await Reply.ErrorAsync(context, refusal);
    }

    private static async Task SendAsync(HttpContext context, int status, KeyEvent occurred)
    {
        await LongWork.BeginIfLargeAsync(occurred.ValueBytes);

        // The client may have left while this request waited for the pool. Thousands of such answers would fill the memory.
        context.RequestAborted.ThrowIfCancellationRequested();
        using var json = new RentedBuffer();
        EtcdJson.WriteEvent(json, occurred);
        await Reply.WriteAsync(context, status, Reply.Json, json.WrittenMemory);
    }

    /// <summary>A listing of one part has a Content-Length. A longer one is sent in chunks, as in upstream etcd.</summary>
    private static async Task SendAsync(HttpContext context, Listing listing)
    {
        using var owned = listing;
        var first = listing.NextPart();
        if (listing.IsComplete)
        {
            await Reply.WriteAsync(context, StatusCodes.Status200OK, Reply.Json, first);
            return;
        }

        context.Response.ContentType = Reply.Json;
        if (HttpMethods.IsHead(context.Request.Method))
        {
            return;
        }

        await context.Response.Body.WriteAsync(first, context.RequestAborted);
        while (!listing.IsComplete)
        {
            // Other requests get the thread between two parts.
            await LongWork.BeginAsync();
            await context.Response.Body.WriteAsync(listing.NextPart(), context.RequestAborted);
        }
    }
}
