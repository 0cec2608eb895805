using System.Text;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Heap;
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
    private readonly BodyBudget _bodies = BodyBudget.For(config, member.Loop.Time);
    private readonly LargeListings _listings = new(() => member.Store.View, member.Loop.Time);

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
        var (request, refusal, share) = method is "GET" or "HEAD"
            ? Parse(method, key, [], query)
            : await ParseWithBodyAsync(context, key, query);
        if (request is not null && HasAccessRules(context))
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
                StoreResult result;
                var givenUp = ClientEnd.BeginWrite(context);
                try
                {
                    result = write switch
                    {
                        { Further.Count: > 0 } => await RefreshBatchAsync(context, write, givenUp),
                        { UnchangedSince: > 0 } or { UnlessExists: not null } => await ProposeUnlessDelayedAsync(write, givenUp),
                        _ => await member.Store.ProposeAsync(write.Command, givenUp),
                    };
                }
                catch (OperationCanceledException) when (givenUp.IsCancellationRequested)
                {
                    result = StoreResult.Refused(ClientEnd.GivenUp);
                }

                // A client that does not read its answer must not keep the room.
                share?.Dispose();
                await SendAsync(context, result);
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

    private async ValueTask<Parsed> ParseWithBodyAsync(HttpContext context, string key, ReadOnlyMemory<byte> query)
    {
        var request = context.Request;
        string? header = request.Method != "DELETE" && request.Headers.ContentType is [{ Length: > 0 } first, ..] ? first : null;
        var (type, failure) = header is null or Form ? (header, null) : MediaType.Parse(header);
        if (failure is not null)
        {
            return Refused(EtcdErrorCode.InvalidForm, failure);
        }

        // A body that is no form is ignored without an error. Clients rely on that (etcd.md §1.2).
        if (type != Form)
        {
            await RequestBody.SkipAsync(context);
            return Parse(request.Method, key, [], query);
        }

        using var body = new RentedBuffer();
        var (outcome, share) = await RequestBody.ReadAsync(context, body, config.MaximumRequestBytes, _bodies);
        if (outcome == BodyOutcome.TooLarge)
        {
            return Refused(EtcdErrorCode.InvalidForm, "http: POST too large");
        }

        if (outcome == BodyOutcome.NoRoom)
        {
            return new(null, StoreResult.Refused(BodyBudget.NoRoom, isNotApplied: true).Outcome.Refusal);
        }

        await LongWork.BeginIfLargeAsync(body.Length);
        return Parse(request.Method, key, body.Written, query) with { Share = share };
    }

    private Parsed Parse(string method, string key, ReadOnlySpan<byte> body, ReadOnlyMemory<byte> query)
    {
        if (Encoding.UTF8.GetByteCount(key) > config.MaximumKeyBytes)
        {
            return Refused(EtcdErrorCode.InvalidField, $"a key has at most {config.MaximumKeyBytes} bytes (--max-key-bytes)");
        }

        var (request, refusal) = KeysRequest.Parse(method, key, FormValues.Parse(body, query.Span), member.Loop.Time.GetUtcNow());
        return new(request, refusal);
    }

    /// <summary>Proposes all refreshes at once, so that they share the syncs of the log. Returns the result of the first.</summary>
    private async Task<StoreResult> RefreshBatchAsync(HttpContext context, KeysRequest.Write write, CancellationToken cancel)
    {
        var checkedCommands = new List<(StoreCommand Command, bool IsAllowed)>();
        foreach (var command in write.Further)
        {
            var refusal = HasAccessRules(context) ? await RefuseAccessAsync(context, command.Key, new KeysRequest.Write(command)) : null;
            checkedCommands.Add((command, refusal is null));
        }

        var first = member.Store.ProposeAsync(write.Command, cancel);
        bool[] refreshed = await Task.WhenAll(checkedCommands.Select(
            async each => each.IsAllowed && (await member.Store.ProposeAsync(each.Command, cancel)).Outcome.Refusal is null));
        context.Response.Headers[RefreshBatch.Header] = string.Concat(refreshed.Select(isDone => isDone ? '1' : '0'));
        return await first;
    }

    /// <summary>
    /// The test comes before the log, so the entry needs no format of its own. It sees each write that was acknowledged before the
    /// request arrived, which is enough to refuse a delayed one.
    /// </summary>
    private async Task<StoreResult> ProposeUnlessDelayedAsync(KeysRequest.Write write, CancellationToken cancel)
    {
        if (await member.Store.ReadIndexAsync(cancel) is { } failure)
        {
            return StoreResult.Refused(failure);
        }

        var command = write.Command;
        var view = member.Store.View;
        var root = view.Root(command.Space);
        if (write.UnlessExists is { } marker && root.Find(KeyPath.Parse(marker).Components) is not null)
        {
            return StoreResult.Refused(new EtcdError(EtcdErrorCode.TestFailed, $"{marker} exists", view.Index));
        }

        if (write.UnchangedSince > 0 && root.Find(KeyPath.Parse(command.Key).Components)?.ChangedIndex > write.UnchangedSince)
        {
            return StoreResult.Refused(new EtcdError(EtcdErrorCode.TestFailed, $"{command.Key} has changed", view.Index));
        }

        return await member.Store.ProposeAsync(command, cancel);
    }

    private bool HasAccessRules(HttpContext context) =>
        access.IsEnabled || !protectedKeys.IsEmpty || config.UnitKeyRules is not null || IsOfWorker(context);

    private bool IsOfWorker(HttpContext context) => config.PeerRules is not null && context.Features.Get<WorkerCall>() is not null;

    private static Parsed Refused(EtcdErrorCode code, string cause) => new(null, new EtcdError(code, cause, 0));

    private async ValueTask<EtcdError?> RefuseAccessAsync(HttpContext context, string key, KeysRequest request)
    {
        if (!await MayPassAsync(context, key, request) || !await MayReadMarkerAsync(context, request))
        {
            return new EtcdError(EtcdErrorCode.Unauthorized, "Insufficient credentials", 0);
        }

        var caller = Caller.Of(context);
        return ProtectedKeys.Forbid(RefuseRead(caller, key, request))
            ?? (request is KeysRequest.Write write ? await protectedKeys.RefuseAsync(caller, write.Command) : null);
    }

    private string? RefuseRead(Caller caller, string key, KeysRequest request)
    {
        string? read = request is KeysRequest.Write write ? write.UnlessExists : key;
        bool isRecursive = request is KeysRequest.Read { IsRecursive: true } or KeysRequest.Watch { IsRecursive: true };
        return read is null ? null : access.LimitsOf(caller)?.RefuseRead(KeyPath.Parse(read), isRecursive);
    }

    private ValueTask<bool> MayPassAsync(HttpContext context, string key, KeysRequest request) => access.MayUseKeyAsync(
        Caller.Of(context),
        // A request for the root without a trailing slash has an empty key, which not even the pattern /* matches.
        context.Request.Path == "/v2/keys" ? "" : key,
        request is KeysRequest.Read { IsRecursive: true } or KeysRequest.Watch { IsRecursive: true } or KeysRequest.Write { Command.IsRecursive: true },
        isWrite: context.Request.Method is not ("GET" or "HEAD"));

    /// <summary>The answer shows whether the marker exists.</summary>
    private async ValueTask<bool> MayReadMarkerAsync(HttpContext context, KeysRequest request) =>
        request is not KeysRequest.Write { UnlessExists: { } marker }
        || await access.MayUseKeyAsync(Caller.Of(context), KeyPath.Parse(marker).Text, isRecursive: false, isWrite: false);

    private Task WatchAsync(HttpContext context, KeysRequest.Watch watch) => watches.RunAsync(
        context, watch, () => access.IsEnabled ? MayPassAsync(context, watch.Key, watch) : new(true),
        skipsHidden: config.UnitKeyRules is not null && access.LimitsOf(Caller.Of(context)) is { IsConfined: true });

    private async Task ReadAsync(HttpContext context, KeysRequest.Read read)
    {
        var path = KeyPath.Parse(read.Key);
        long bytes = member.Store.View.Keys.Find(path.Components) is { IsDirectory: true } directory ? directory.Bytes : 0;
        using var turn = read.IsRecursive && bytes >= LargeListings.Large ? await _listings.EnterAsync(context) : null;
        await LongWork.BeginIfLargeAsync(bytes);
        await ReadNowAsync(context, read, path, turn);
    }

    private Task ReadNowAsync(HttpContext context, KeysRequest.Read read, KeyPath path, LargeListings.Turn? turn)
    {
        var (now, view) = (member.Loop.Time.GetUtcNow(), turn?.View ?? member.Store.View);
        var (node, refusal) = MachinesDirectory.Overlay(view, read.Key).Find(StoreSpace.Keys, path);
        statistics.CountGet(node is not null);
        if (node is null)
        {
            return Reply.ErrorAsync(context, refusal!);
        }

        SetIndexes(context, view.Index, member.Loop.AppliedIndex, member.Loop.Term);
        return node.IsDirectory
            ? SendAsync(context, StatusCodes.Status200OK, new Listing(path.Text, node, read.IsRecursive, now, view.V3?.Leases), turn)
            : SendAsync(context, StatusCodes.Status200OK, new KeyEvent("get", StoreView.Describe(path.Text, node, now, view.V3?.Leases)));
    }

    private Task SendAsync(HttpContext context, StoreResult result)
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
    private async Task SendAsync(HttpContext context, EtcdError refusal)
    {
        using var open = refusal.Cause.Length > BodyBudget.SmallBody ? await BeginLargeAsync(context, 4L * refusal.Cause.Length) : null;
        await LongWork.BeginIfLargeAsync(refusal.Cause.Length);
        open?.Client.BeginWait();
        await Reply.ErrorAsync(context, refusal);
    }

    private async Task SendAsync(HttpContext context, int status, KeyEvent occurred)
    {
        await LongWork.BeginIfLargeAsync(occurred.ValueBytes);

        // The client may have left while this request waited for the pool. Thousands of such answers would fill the memory.
        context.RequestAborted.ThrowIfCancellationRequested();
        if (EventParts.IsLarge(occurred))
        {
            await SendAsync(context, status, new EventParts(occurred), turn: null);
            return;
        }

        using var json = new RentedBuffer();
        EtcdJson.WriteEvent(json, occurred);
        await Reply.WriteAsync(context, status, Reply.Json, json.WrittenMemory);
    }

    /// <summary>An answer of one part has a Content-Length. A longer one is sent in chunks, as in upstream etcd.</summary>
    private async Task SendAsync(HttpContext context, int status, AnswerParts answer, LargeListings.Turn? turn)
    {
        using var owned = answer;
        var first = answer.NextPart();
        if (answer.IsComplete)
        {
            await Reply.WriteAsync(context, status, Reply.Json, first);
            return;
        }

        (context.Response.StatusCode, context.Response.ContentType) = (status, Reply.Json);
        if (HttpMethods.IsHead(context.Request.Method))
        {
            return;
        }

        using var open = await BeginLargeAsync(context, workBytes: 0);
        for (var part = first; ; part = answer.NextPart())
        {
            turn?.Client.BeginWait();
            open.Client.BeginWait();
            await context.Response.Body.WriteAsync(part, context.RequestAborted);
            open.Client.EndWait();
            turn?.Client.EndWait();
            if (answer.IsComplete)
            {
                return;
            }

            // Other requests get the thread between two parts.
            await LongWork.BeginAsync();
        }
    }

    private ValueTask<OpenAnswers.Answer> BeginLargeAsync(HttpContext context, long workBytes) =>
        member.Store.Memory.Answers.BeginAsync(context, workBytes, context.RequestAborted);

    /// <param name="Share">The room of a large body. The request keeps it until the store has decided.</param>
    private readonly record struct Parsed(KeysRequest? Request, EtcdError? Refusal, BodyBudget.Share? Share = null);
}
