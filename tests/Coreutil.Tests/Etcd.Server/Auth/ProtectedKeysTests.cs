using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;
using Coreutil.Tests.Etcd.Server.Consensus;
using Coreutil.Tests.Etcd.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Auth;

/// <summary>Tries all ways to change a protected key from the network.</summary>
public sealed class ProtectedKeysTests : IAsyncLifetime
{
    private const string Token = "/discovery/0123456789abcdef0123456789abcdef";
    private ClientPort _port = null!;

    public async ValueTask InitializeAsync()
    {
        _port = await ClientPort.OpenAsync(new EtcdConfig { ProtectedKeys = ["/a/fleet", "/_etcd"] });
        await _port.Member.Propose(LoopMember.Set("/a/fleet/k"));
    }

    public ValueTask DisposeAsync() => _port.DisposeAsync();

    [Theory]
    [InlineData("PUT", "/v2/keys/a/fleet", "value=1")]
    [InlineData("PUT", "/v2/keys/a/fleet/k", "value=1")]
    [InlineData("PUT", "/v2/keys/a/fleet/k/", "value=1")]
    [InlineData("PUT", "/v2/keys/a%2Ffleet%2Fk", "value=1")]
    [InlineData("PUT", "/v2/keys/%61/fleet/k", "value=1")]
    [InlineData("PUT", "/v2/keys/a/fleet/k", "ttl=1&refresh=true&prevExist=true")]
    [InlineData("PUT", "/v2/keys/a/fleet/k?prevValue=v", "value=1")]
    [InlineData("POST", "/v2/keys/a/fleet", "value=1")]
    [InlineData("DELETE", "/v2/keys/a/fleet/k", "")]
    [InlineData("DELETE", "/v2/keys/a/fleet/k?prevValue=v", "")]
    [InlineData("DELETE", "/v2/keys/a?recursive=true", "")]
    [InlineData("PUT", "/v2/keys/a", "dir=true&ttl=1&prevExist=true")] // the directory would expire with all its keys
    [InlineData("PUT", "/v2/keys/a", "value=1")] // this key would prevent the creation of the directory
    [InlineData("GET", "/discovery/new", "")]
    [InlineData("PUT", Token + "/m1", "value=1")]
    [InlineData("DELETE", Token + "/m1", "")]
    public async Task A_guest_cannot_write_it(string method, string target, string body)
    {
        var before = _port.Member.Store.View;

        var answer = await _port.SendAsync(method, target, body);

        Assert.Equal(403, answer.Status);
        Assert.StartsWith("""{"errorCode":110,""", answer.Body, StringComparison.Ordinal);
        Assert.Contains("--protected-keys", answer.Body, StringComparison.Ordinal);
        Assert.Same(before, _port.Member.Store.View);
    }

    [Theory]
    [InlineData("GET", "/v2/keys/a/fleet/k", "", 200)]
    [InlineData("PUT", "/v2/keys/a/fleetctl", "value=1", 201)]
    [InlineData("PUT", "/v2/keys/a/b", "value=1", 201)]
    [InlineData("POST", "/v2/keys/a", "value=1", 201)]
    [InlineData("POST", "/v2/keys", "value=1", 201)]
    [InlineData("DELETE", "/v2/keys/?recursive=true", "", 400)] // the root is read-only for every user
    public async Task Reads_and_all_other_keys_stay_accessible(string method, string target, string body, int status) =>
        Assert.Equal(status, (await _port.SendAsync(method, target, body)).Status);

    [Fact]
    public async Task A_user_needs_a_role_for_every_key_that_a_write_would_change()
    {
        await AddUserAsync("ann", "/a/fleet*");
        await AddUserAsync("bob", "/a");
        await AddUserAsync(AuthRole.Guest, "/*");
        await _port.Member.Propose(LoopMember.User("root"));
        await _port.Member.Propose(LoopMember.Set("/2/enabled", "true") with { Space = StoreSpace.Auth });

        Assert.Equal(403, (await _port.SendAsync("PUT", "/v2/keys/a/fleet/k", "value=1")).Status);
        Assert.Equal(200, (await _port.SendAsync("PUT", "/v2/keys/a/fleet/k", "value=1", user: "ann:ann")).Status);
        Assert.Equal(401, (await _port.SendAsync("PUT", "/v2/keys/a/fleet/k", "value=1", user: "ann:wrong")).Status);
        Assert.Equal(403, (await _port.SendAsync("PUT", "/v2/keys/a", "dir=true&ttl=1&prevExist=true", user: "bob:bob")).Status);
        Assert.Equal(200, (await _port.SendAsync("PUT", "/v2/keys/a", "dir=true&ttl=1&prevExist=true", user: "root:root")).Status);
    }

    // A guest who could create the user root, or add a member, could write every key.
    [Theory]
    [InlineData("PUT", "/v2/auth/users/root", """{"user":"root","password":"p"}""")]
    [InlineData("PUT", "/v2/auth/enable", "")]
    [InlineData("DELETE", "/v2/auth/roles/guest", "")]
    [InlineData("POST", "/v2/members", """{"peerURLs":["http://m2:2380"]}""")]
    [InlineData("DELETE", "/v2/members/1", "")]
    public async Task A_guest_does_not_become_root_or_a_member(string method, string target, string body)
    {
        Assert.Equal(200, (await _port.SendAsync("GET", "/v2/auth/users")).Status);

        var answer = await _port.SendAsync(method, target, body);

        Assert.Equal((403, true), (answer.Status, answer.Body.Contains("--protected-keys", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("PUT", "/v2/admin/config")]
    [InlineData("DELETE", "/v2/admin/machines/m2")]
    [InlineData("DELETE", "/remove/m2")]
    public async Task The_peer_port_does_not_bypass_the_protection(string method, string target) =>
        Assert.Equal(403, (await _port.SendToPeerPortAsync(method, target, new HeaderDictionary(), "{}"u8.ToArray())).Status);

    private async Task AddUserAsync(string name, string writes)
    {
        await _port.Member.Propose(LoopMember.User(name, name));
        var role = new AuthRole(name, new([], [writes]));
        await _port.Member.Propose(LoopMember.Set($"/2/roles/{name}", role.ToRecord()) with { Space = StoreSpace.Auth });
    }
}
