using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Detection;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Etcd.Client.V3;
using Coreutil.Fleet.Registry;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Client.Failover;

/// <summary>Writes to a real etcd through a proxy that loses an answer, or keeps a write for later.</summary>
public abstract class LateWriteTests(ApiVersion api) : IAsyncLifetime
{
    private readonly HttpClient _forwarder = new();
    private RealEtcd? _etcd;
    private LoopbackServer? _proxy;
    private EtcdHttpClient? _http;
    private HttpRequestMessage? _delayed;
    private Fault _next;
    private Func<Task> _beforeLostAnswer = () => Task.CompletedTask;

    private enum Fault
    {
        None,
        LoseAnswer,
        DelayWrite,
        RefuseAnyRequest,
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private IKeysApi Plain => ApiDetection.KeysOf(_http!, api, TimeProvider.System);

    public async ValueTask InitializeAsync()
    {
        _etcd = await RealEtcd.StartAsync(hasV2: true, "--heartbeat-interval=10", "--election-timeout=100");
        _forwarder.BaseAddress = _etcd.Url;
        _proxy = await LoopbackServer.StartAsync(ForwardAsync);
        _http = new(new() { Endpoints = [_proxy.Url, _proxy.Url], EndpointTimeout = TimeSpan.Zero });
    }

    public async ValueTask DisposeAsync()
    {
        _http?.Dispose();
        _forwarder.Dispose();
        await (_proxy?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_etcd?.DisposeAsync() ?? ValueTask.CompletedTask);
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task A_script_passes_a_failing_member_and_learns_that_a_lost_answer_leaves_the_result_unknown()
    {
        var keys = new RetryingWrites(Plain, _http!.Choice, TimeProvider.System);
        _next = Fault.RefuseAnyRequest;
        await keys.SetAsync("/k", "v", new(), Cancel);

        await AssertUnknownAsync(() => keys.CreateInOrderAsync("/queue", "job", ttl: null, Cancel));
        await AssertUnknownAsync(() => keys.SetAsync("/lock", "me", new(PrevExist: false), Cancel));
        await AssertUnknownAsync(() => keys.DeleteAsync("/k", new(), Cancel));

        Assert.Single(await keys.ListFilesAsync("/queue", Cancel));
        var second = await Assert.ThrowsAsync<EtcdException>(() => keys.SetAsync("/lock", "me", new(PrevExist: false), Cancel));
        Assert.Equal(EtcdErrorCode.NodeExist, second.Error.Code);
    }

    [Fact]
    public async Task A_new_role_passes_a_failing_member_and_is_not_called_a_duplicate_of_itself()
    {
        IAuthApi auth = api == ApiVersion.V2 ? new AuthApi(_http!) : new GatewayAuth(new(_http!));
        _next = Fault.RefuseAnyRequest;
        await auth.CreateRoleAsync("first", Cancel);

        await AssertUnknownAsync(() => auth.CreateRoleAsync("second", Cancel));
    }

    [Fact]
    public async Task Fleet_recognizes_its_own_writes_and_not_those_of_a_rival()
    {
        var keys = KeysOfFleet();
        var lease = new EngineLease(keys, new("/fleet/"), "m1", version: 1, TimeSpan.FromMinutes(10));
        for (int renewal = 0; renewal < 3; renewal++)
        {
            _next = Fault.LoseAnswer;
            Assert.True((await lease.TryHoldAsync(layout: null, Cancel)).IsLeader);
        }

        _next = Fault.LoseAnswer;
        ulong index = await keys.SwapAsync("/job/plan", found: null, "mine", Cancel);
        Assert.Equal(index, (await keys.FindAsync("/job/plan", Cancel))?.ModifiedIndex);
        await AssertUnknownAsync(() => keys.SwapAsync("/job/plan", found: null, "other", Cancel));

        _next = Fault.LoseAnswer;
        await keys.DeleteAsync("/job", new(IsRecursive: true), Cancel);
    }

    [Fact]
    public async Task A_delayed_copy_of_a_write_of_fleet_does_not_undo_a_later_write()
    {
        var keys = KeysOfFleet();
        Func<Task> start = () => keys.SetAsync("/target", "launched", new(), Cancel);
        foreach (var write in (Func<Task>[])[start, start, () => keys.DeleteAsync("/target", new(), Cancel)])
        {
            _next = Fault.DelayWrite;
            await write();
            await keys.SetAsync("/target", "loaded", new(), Cancel);

            using var late = await _forwarder.SendAsync(_delayed!, Cancel);

            Assert.Equal("loaded", (await keys.FindAsync("/target", Cancel))?.Value);
        }

        // This client has a wrong index of the key, so even its first copy would be refused.
        await Plain.SetAsync("/target", "inactive", new(), Cancel);
        _next = Fault.DelayWrite;
        await start();
        Assert.Equal("launched", (await keys.FindAsync("/target", Cancel))?.Value);
    }

    [Fact]
    public async Task A_delayed_creation_does_not_bring_back_a_removed_key_except_in_upstreams_v2()
    {
        _next = Fault.DelayWrite;
        await KeysOfFleet().SetAsync("/job/object", "unit", new(), Cancel);
        await KeysOfFleet().DeleteAsync("/job", new(IsRecursive: true), Cancel);

        using var late = await _forwarder.SendAsync(_delayed!, Cancel);

        Assert.Equal(api == ApiVersion.V2 ? "unit" : null, (await Plain.FindAsync("/job/object", Cancel))?.Value);
    }

    [Fact]
    public async Task A_removal_without_an_answer_is_not_repeated_on_a_directory_that_was_created_again()
    {
        await Plain.SetAsync("/job/object", "old", new(), Cancel);
        _beforeLostAnswer = () => Plain.SetAsync("/job/object", "new", new(), Cancel);

        await AssertUnknownAsync(() => KeysOfFleet().DeleteAsync("/job", new(IsRecursive: true), Cancel));

        Assert.Equal("new", (await Plain.FindAsync("/job/object", Cancel))?.Value);
    }

    private IKeysApi KeysOfFleet() => RegistryHome.WithSafeWrites(Plain, new("/fleet/"), _http!.Choice, TimeProvider.System);

    private async Task AssertUnknownAsync(Func<Task> write)
    {
        _next = Fault.LoseAnswer;
        var failure = await Assert.ThrowsAsync<EtcdUnavailableException>(write);
        Assert.Contains("the result of the write is unknown", failure.Message, StringComparison.Ordinal);
    }

    private async Task ForwardAsync(HttpContext context)
    {
        using var reader = new StreamReader(context.Request.Body);
        string body = await reader.ReadToEndAsync(Cancel);
        var request = new HttpRequestMessage(new(context.Request.Method), $"{context.Request.Path}{context.Request.QueryString}")
        {
            Content = new StringContent(body, encoding: null, context.Request.ContentType ?? "text/plain"),
        };
        bool isV3Write = body.Contains("request_put", StringComparison.Ordinal) || body.Contains("request_del", StringComparison.Ordinal)
            || context.Request.Path == "/v3/auth/role/add";
        bool isWrite = api == ApiVersion.V2 ? request.Method != HttpMethod.Get : isV3Write;
        var fault = isWrite || _next == Fault.RefuseAnyRequest ? Interlocked.Exchange(ref _next, Fault.None) : Fault.None;
        if (fault is Fault.DelayWrite or Fault.RefuseAnyRequest)
        {
            _delayed = request;
            context.Response.StatusCode = StatusCodes.Status504GatewayTimeout;
            return;
        }

        using var reply = await _forwarder.SendAsync(request, Cancel);
        if (fault == Fault.LoseAnswer)
        {
            await _beforeLostAnswer();
            context.Abort();
            return;
        }

        context.Response.StatusCode = (int)reply.StatusCode;
        await reply.Content.CopyToAsync(context.Response.Body, Cancel);
    }
}

public sealed class V2LateWriteTests() : LateWriteTests(ApiVersion.V2);

public sealed class V3LateWriteTests() : LateWriteTests(ApiVersion.V3);
