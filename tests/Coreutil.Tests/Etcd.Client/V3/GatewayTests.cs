using System.Net;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Etcd.Rpc;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Client.V3;

/// <summary>Users, roles, members and logins of a real etcd 3.</summary>
public abstract class GatewayTests(EtcdVersion version) : IAsyncLifetime
{
    private RealEtcd _etcd = null!;
    private EtcdHttpClient _root = null!;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _etcd = await RealEtcd.StartAsync(new DebianEtcd(version));
        _root = _etcd.Connect("root", "pw");
    }

    public async ValueTask DisposeAsync()
    {
        _root?.Dispose();
        await (_etcd?.DisposeAsync() ?? ValueTask.CompletedTask);
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task A_role_has_the_patterns_of_the_v2_API()
    {
        var auth = new GatewayAuth(new(_root));
        await auth.CreateRoleAsync("r", Cancel);

        await auth.GrantAsync(new("r", ["/a/*", "/b", "/*"], ["/a/*"]), Cancel);
        var granted = await auth.RoleAsync("r", Cancel);
        await auth.RevokeAsync(new("r", ["/a/*", "/b"], []), Cancel);
        var revoked = await auth.RoleAsync("r", Cancel);

        Assert.Equal(["/*", "/a/*", "/b"], granted.Read.Order(StringComparer.Ordinal));
        Assert.Equal(["/a/*"], granted.Write.AsEnumerable());
        Assert.Equal(["/*"], revoked.Read.AsEnumerable());
        Assert.Equal(["/a/*"], revoked.Write.AsEnumerable());
        Assert.Equal(HttpStatusCode.NotFound, (await Assert.ThrowsAsync<EtcdApiException>(() => auth.RoleAsync("none", Cancel))).Status);
    }

    [Theory]
    [InlineData("\0", "\0", "*")]
    [InlineData("/a", "/c", "[/a, /c)")]
    public async Task A_range_that_another_client_has_granted_is_shown(string key, string end, string shown)
    {
        var gateway = new Gateway(_root);
        var auth = new GatewayAuth(gateway);
        await auth.CreateRoleAsync("r", Cancel);
        var permission = new KeyPermission { Key = KeyMessages.Bytes(key), RangeEnd = KeyMessages.Bytes(end) };

        await gateway.ChangeAsync(new("auth/role/grant", new AuthRoleGrantPermissionRequest { Name = "r", Perm = permission }), Cancel);

        Assert.Equal([shown], (await auth.RoleAsync("r", Cancel)).Read.AsEnumerable());
    }

    [Fact]
    public async Task A_user_sees_only_the_keys_of_its_role()
    {
        var auth = new GatewayAuth(new(_root));
        await auth.SetUserAsync("root", "pw", Cancel);
        await auth.SetUserAsync("ann", "first", Cancel);
        await auth.SetUserAsync("ann", "second", Cancel);
        await auth.CreateRoleAsync("app", Cancel);
        await auth.GrantAsync(new("app", ["/app/*"], ["/app/*"]), Cancel);
        await auth.GrantRolesAsync("ann", ["app"], Cancel);
        await auth.EnableAsync(Cancel);
        using var http = _etcd.Connect("ann", "second");
        using var wrong = _etcd.Connect("ann", "first");
        var keys = new GatewayKeys(new(http), TimeProvider.System);

        ulong index = (await keys.SetAsync("/app/k", "1", new(Ttl: TimeSpan.FromSeconds(60)), Cancel)).Node.ModifiedIndex;

        // A change of a role makes etcd refuse all earlier tokens.
        await auth.GrantAsync(new("app", ["/other"], []), Cancel);
        await keys.SetAsync("/app/k", "2", new(PrevIndex: index), Cancel);
        Assert.Equal("2", Assert.Single((await keys.GetAsync("/app/", new(IsRecursive: true), Cancel)).Node.Nodes).Value);
        var seen = await keys.WatchAsync("/app/", isRecursive: true, index, Cancel).FirstAsync(Cancel);
        Assert.Equal("1", seen.Events[0].Node.Value);
        await RefusesAsync(() => keys.SetAsync("/elsewhere", "1", new(), Cancel));
        await RefusesAsync(() => keys.WatchAsync("/elsewhere", isRecursive: true, 0, Cancel).FirstAsync(Cancel).AsTask());
        await RefusesAsync(() => new GatewayKeys(new(wrong), TimeProvider.System).GetAsync("/app/k", new(), Cancel));
        Assert.Null(await auth.UserRolesAsync("none", Cancel));
        await auth.DisableAsync(Cancel);
    }

    [Fact]
    public async Task A_client_logs_in_again_when_etcd_has_dropped_its_token()
    {
        var auth = new GatewayAuth(new(_root));
        await auth.SetUserAsync("root", "pw", Cancel);
        await auth.EnableAsync(Cancel);
        var keys = new GatewayKeys(Gateway.WithGrpc(_root, TimeProvider.System), TimeProvider.System);
        await keys.SetAsync("/k", "1", new(), Cancel);

        await auth.SetUserAsync("root", "pw", Cancel);

        Assert.Equal("1", (await keys.GetAsync("/k", new(), Cancel)).Node.Value);
    }

    // A restored etcd waits for the index at the end of a token.
    [Fact]
    public async Task A_client_gives_up_a_token_that_gets_no_answer()
    {
        string? unanswered = null;
        string? lastToken = null;
        using var forwarder = new HttpClient { BaseAddress = _etcd.Url };
        await using var proxy = await LoopbackServer.StartAsync(ForwardAsync);
        var options = new EtcdClientOptions { Endpoints = [proxy.Url], Username = "root", Password = "pw", EndpointTimeout = default };
        using var http = new EtcdHttpClient(options);
        var auth = new GatewayAuth(new(_root));
        await auth.SetUserAsync("root", "pw", Cancel);
        await auth.EnableAsync(Cancel);
        var keys = new GatewayKeys(new(http), TimeProvider.System);
        await keys.SetAsync("/k", "1", new(), Cancel);

        unanswered = lastToken;
        for (int request = 0; request < 3; request++)
        {
            await Assert.ThrowsAsync<EtcdUnavailableException>(() => keys.GetAsync("/k", new(), Cancel));
        }

        Assert.Equal("1", (await keys.GetAsync("/k", new(), Cancel)).Node.Value);

        async Task ForwardAsync(HttpContext context)
        {
            lastToken = context.Request.Headers.Authorization;
            if (lastToken is not null && lastToken == unanswered)
            {
                context.Response.StatusCode = StatusCodes.Status504GatewayTimeout;
                return;
            }

            using var request = new HttpRequestMessage(HttpMethod.Post, context.Request.Path.Value);
            request.Content = new StreamContent(context.Request.Body);
            if (lastToken is not null)
            {
                request.Headers.TryAddWithoutValidation("Authorization", lastToken);
            }

            using var reply = await forwarder.SendAsync(request, Cancel);
            context.Response.StatusCode = (int)reply.StatusCode;
            await reply.Content.CopyToAsync(context.Response.Body, Cancel);
        }
    }

    [Fact]
    public async Task Members_are_listed_and_updated()
    {
        var members = new GatewayMembers(_root);
        var self = Assert.Single(await members.ListAsync(Cancel));
        Assert.Equal(self.Id, (await members.LeaderAsync(Cancel)).Id);
        Assert.Equal([_etcd.Url.OriginalString], self.ClientUrls.AsEnumerable());

        await members.UpdateAsync(self.IdText, ["http://127.0.0.1:1"], Cancel);

        Assert.Equal(["http://127.0.0.1:1"], Assert.Single(await members.ListAsync(Cancel)).PeerUrls.AsEnumerable());
        await Assert.ThrowsAsync<EtcdApiException>(() => members.RemoveAsync("99", Cancel));
    }

    // etcd has compacted its history. A reader must list the keys again.
    [Fact]
    public async Task A_watch_before_the_compacted_revision_is_refused()
    {
        var gateway = new Gateway(_root);
        var keys = new GatewayKeys(gateway, TimeProvider.System);
        ulong first = (await keys.SetAsync("/k", "1", new(), Cancel)).Node.ModifiedIndex;
        ulong last = (await keys.SetAsync("/k", "2", new(), Cancel)).Node.ModifiedIndex;
        await gateway.ChangeAsync(new("kv/compaction", new CompactionRequest { Revision = (long)last }), Cancel);

        var cleared = await Assert.ThrowsAsync<EtcdException>(() => keys.WatchAsync("/k", isRecursive: false, first, Cancel).FirstAsync(Cancel).AsTask());

        Assert.Equal(EtcdErrorCode.EventIndexCleared, cleared.Error.Code);
    }

    // A script may try to take a lock every second.
    [Fact]
    public async Task A_refused_write_leaves_no_lease_behind()
    {
        var gateway = new Gateway(_root);
        var keys = new GatewayKeys(gateway, TimeProvider.System);
        await keys.SetAsync("/lock", "a", new(), Cancel);

        var taken = await Assert.ThrowsAsync<EtcdException>(() => keys.SetAsync("/lock", "b", new(Ttl: TimeSpan.FromDays(1), PrevExist: false), Cancel));

        Assert.Equal(EtcdErrorCode.NodeExist, taken.Error.Code);
        Assert.Empty((await gateway.CallAsync(new("lease/leases", new EmptyRequest()), LeaseLeasesResponse.Parser, Cancel)).Leases);
    }

    // etcd would wait for this revision and send nothing until then.
    [Fact]
    public async Task A_watch_after_the_last_revision_finds_that_etcd_was_replaced()
    {
        var keys = new GatewayKeys(new(_root), TimeProvider.System);
        ulong last = (await keys.SetAsync("/k", "1", new(), Cancel)).Node.ModifiedIndex;

        var lost = await Assert.ThrowsAsync<EtcdException>(() => keys.WatchAsync("/k", isRecursive: true, last + 10, Cancel).FirstAsync(Cancel).AsTask());

        Assert.Equal((EtcdErrorCode.EventIndexCleared, last), (lost.Error.Code, lost.Error.Index));
    }

    // The directories above may be hidden from this user. It must still see that a key is in its way.
    [Fact]
    public async Task A_user_of_a_subtree_cannot_write_below_a_key()
    {
        var auth = new GatewayAuth(new(_root));
        await auth.SetUserAsync("root", "pw", Cancel);
        await auth.SetUserAsync("ann", "a", Cancel);
        await auth.CreateRoleAsync("app", Cancel);
        await auth.GrantAsync(new("app", ["/x/app/*"], ["/x/app/*"]), Cancel);
        await auth.GrantRolesAsync("ann", ["app"], Cancel);
        await auth.EnableAsync(Cancel);

        // One of the endpoints is down.
        using var http = new EtcdHttpClient(new() { Endpoints = [_etcd.Url, new("http://127.0.0.1:1")], Username = "ann", Password = "a" });
        var keys = new GatewayKeys(new(http), TimeProvider.System);
        await keys.SetAsync("/x/app/file", "1", new(), Cancel);

        Assert.Equal(EtcdErrorCode.NotDirectory, (await Assert.ThrowsAsync<EtcdException>(() => keys.SetAsync("/x/app/file/below", "1", new(), Cancel))).Error.Code);
    }

    private static async Task RefusesAsync<T>(Func<Task<T>> ask) => Assert.Equal(EtcdErrorCode.Unauthorized, (await Assert.ThrowsAsync<EtcdException>(ask)).Error.Code);
}

public sealed class Etcd34GatewayTests() : GatewayTests(EtcdVersion.V34);

public sealed class Etcd35GatewayTests() : GatewayTests(EtcdVersion.V35);
