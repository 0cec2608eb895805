using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Etcd.Server.Http;

namespace Coreutil.Tests.Etcd.Client;

/// <summary>Tests coreutil's etcd client against coreutil's etcd server.</summary>
public sealed class AgainstTheServerTests : IAsyncLifetime
{
    private ClientPort _member = null!;
    private LoopbackServer _server = null!;
    private EtcdHttpClient _http = null!;

    public async ValueTask InitializeAsync()
    {
        _member = await ClientPort.OpenAsync(new EtcdConfig { IsReconfigurationStrict = false });
        _server = await LoopbackServer.StartAsync(_member.HandleAsync);
        _http = new EtcdHttpClient(new() { Endpoints = [_server.Url], EndpointTimeout = TimeSpan.Zero, Username = "root", Password = "p" });
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _server.DisposeAsync();
        await _member.DisposeAsync();
    }

    [Fact]
    public async Task One_request_renews_many_keys_but_none_without_the_right_to_it()
    {
        var none = CancellationToken.None;
        var root = new KeysApi(_http);
        KeyValuePair<string, string>[] own = [new("/app/a", "v"), new("/app/b", "v"), new("/app/c", "v")];
        await Task.WhenAll(own.Select(pair => pair.Key).Append("/other").Select(key => root.SetAsync(key, "v", new(), none)));
        int requests = 0;
        var options = await CreateUserOfAppAsync();
        using var http = new EtcdHttpClient(options with { OnRequest = (_, _) => requests++ });

        Assert.Empty(await new KeysApi(http).RenewAsync(own, TimeSpan.FromHours(1), none));
        Assert.Equal(1, requests);

        await new KeysApi(http).RenewAsync([own[0], new("/other", "v"), new("/app/../other", "v")], TimeSpan.FromHours(1), none);
        Assert.NotNull((await root.GetAsync("/app/c", new(), none)).Node.Expiration);
        Assert.Null((await root.GetAsync("/other", new(), none)).Node.Expiration);
    }

    [Theory]
    [InlineData("/other")]
    [InlineData("/app/../other")]
    public async Task The_marker_of_a_creation_needs_the_right_to_read_it(string marker)
    {
        var none = CancellationToken.None;
        using var http = new EtcdHttpClient(await CreateUserOfAppAsync());
        await CreateAsync("/app/a", "/app/marker");

        var refused = await Assert.ThrowsAsync<EtcdException>(() => CreateAsync("/app/b", marker));

        Assert.Equal(EtcdErrorCode.Unauthorized, refused.Error.Code);

        Task CreateAsync(string key, string unless) =>
            new KeysApi(http).SetAsync(key, "v", new(PrevExist: false) { UnlessExists = unless }, none);
    }

    [Fact]
    public async Task Keys_are_written_under_conditions_and_deleted()
    {
        var keys = new KeysApi(_http);
        var none = CancellationToken.None;

        var set = await keys.SetAsync("/a b/\u00e9", "x&y=1", new(TimeSpan.FromSeconds(60), PrevExist: false), none);
        var queued = await keys.CreateInOrderAsync("/queue", "q", null, none);
        var taken = await Assert.ThrowsAsync<EtcdException>(() => keys.SetAsync("/a b/\u00e9", "z", new(PrevIndex: 99), none));
        await keys.DeleteAsync("/a b/\u00e9", new(PrevValue: "x&y=1"), none);
        await keys.DeleteAsync("/a b", new(IsDirectory: true), none);
        var all = await keys.GetAsync("/", new(IsRecursive: true, IsSorted: true, IsQuorum: true), none);

        Assert.Equal(("/a b/\u00e9", "x&y=1", 60L), (set.Node.Key, set.Node.Value, set.Node.TtlSeconds));
        Assert.Equal(EtcdErrorCode.TestFailed, taken.Error.Code);
        Assert.Equal([queued.Node.Key], Assert.Single(all.Node.Nodes).Nodes.Select(node => node.Key));
    }

    [Fact]
    public async Task Users_and_roles_are_kept_as_they_were_sent()
    {
        var auth = new AuthApi(_http);
        var none = CancellationToken.None;
        await auth.SetUserAsync("root", "p", none);
        await auth.EnableAsync(none);

        await auth.CreateRoleAsync("r", none);
        await auth.GrantAsync(new("r", ["/a", "/b*"], ["/w"]), none);
        await auth.RevokeAsync(new("r", ["/a"], []), none);
        await auth.SetUserAsync("ann", "a", none);
        await auth.SetUserAsync("ann", "another password", none);
        await auth.GrantRolesAsync("ann", ["r", "guest"], none);
        await auth.RevokeRolesAsync("ann", ["guest"], none);

        var role = await auth.RoleAsync("r", none);
        Assert.Equal(["/b*"], role.Read.AsEnumerable());
        Assert.Equal(["/w"], role.Write.AsEnumerable());
        Assert.Equal(["r"], (await auth.UserRolesAsync("ann", none))!.Value.AsEnumerable());
        Assert.Equal(["ann", "root"], (await auth.UsersAsync(none)).AsEnumerable());
        await auth.RemoveUserAsync("ann", none);
        await auth.RemoveRoleAsync("r", none);
        Assert.Null(await auth.UserRolesAsync("ann", none));
        Assert.Equal(["guest", "root"], (await auth.RolesAsync(none)).AsEnumerable());
        await auth.DisableAsync(none);
        Assert.False(_member.Ports.IsAuthenticationEnabled);
    }

    [Fact]
    public async Task Members_are_listed_moved_and_added()
    {
        var members = new MembersApi(_http);
        var none = CancellationToken.None;

        await members.UpdateAsync("1", ["http://m1:1", "http://m1:2"], none);
        var refused = await Assert.ThrowsAsync<EtcdApiException>(() => members.RemoveAsync("99", none));
        var added = await members.AddAsync(["http://m2:1"], none);

        Assert.Equal(["http://m1:1", "http://m1:2"], (await members.LeaderAsync(none)).PeerUrls.AsEnumerable());
        Assert.Equal("No such member: 99", refused.Message);
        Assert.Equal(["1", added.IdText], (await members.ListAsync(none)).Select(known => known.IdText));
    }

    private async Task<EtcdClientOptions> CreateUserOfAppAsync()
    {
        var (auth, none) = (new AuthApi(_http), CancellationToken.None);
        await auth.SetUserAsync("root", "p", none);
        await auth.SetUserAsync("ann", "a", none);
        await auth.CreateRoleAsync("app", none);
        await auth.GrantAsync(new("app", ["/app/*"], ["/app/*"]), none);
        await auth.GrantRolesAsync("ann", ["app"], none);
        await auth.EnableAsync(none);
        return new() { Endpoints = [_server.Url], EndpointTimeout = default, Username = "ann", Password = "a" };
    }
}
