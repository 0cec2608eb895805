using System.Net;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.V3;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Server.V3;

// docs/reference/etcd-v3-api.md, "Users and rights".
public sealed class AccountTests : MemberWithV3
{
    private const string Auth = "etcdserverpb.Auth";

    [Theory]
    [InlineData("root")]
    [InlineData("/app/rw")]
    public async Task A_role_is_listed_from_its_addition_to_its_deletion(string role)
    {
        await StartAsync();
        Assert.Empty(await ListRolesAsync());

        await Client.CallAsync($"{Auth}/RoleAdd", new AuthNameRequest { Name = role });
        Assert.Equal([role], await ListRolesAsync());
        Assert.Matches(role, (await SendAsync("GET", "/v2/auth/roles")).Body);

        await Client.CallAsync($"{Auth}/RoleDelete", new AuthRoleRequest { Role = role });
        Assert.Empty(await ListRolesAsync());
    }

    [Fact]
    public async Task A_token_holds_for_the_gateway_until_its_lifetime_ends()
    {
        await Member.StartAsync(Config with { TokenLifetime = new(TimeSpan.FromHours(1), IsRenewedByUse: true) });
        await Client.CallAsync($"{Auth}/UserAdd", new AuthUserAddRequest { Name = "root", Password = "secret" });
        await Client.CallAsync($"{Auth}/UserAdd", new AuthUserAddRequest { Name = "ops/ann", Password = "secret" });
        await Client.CallAsync($"{Auth}/UserGrantRole", new AuthUserGrantRoleRequest { User = "ops/ann", Role = "root" });
        await Client.CallAsync($"{Auth}/AuthEnable", new EmptyRequest());
        var login = new AuthenticateRequest { Name = "ops/ann", Password = "secret" };
        string token = (await Client.CallAsync($"{Auth}/Authenticate", login, AuthenticateResponse.Parser)).Token;
        Client.Metadata["token"] = token;

        Assert.Equal(HttpStatusCode.OK, await UseAsync(token));
        Assert.Equal(HttpStatusCode.Unauthorized, await UseAsync($"{token}0"));
        var deletion = Client.CallAsync($"{Auth}/RoleDelete", new AuthRoleRequest { Role = "root" });
        Assert.Equal(V3Errors.InvalidAuthChange, await RefusalOfAsync(deletion));

        await Member.StartAsync(Config with { TokenLifetime = new(TimeSpan.FromMilliseconds(1), IsRenewedByUse: false) });
        Assert.Equal(HttpStatusCode.Unauthorized, await UseAsync(token));
    }

    [Fact]
    [SlowTest]
    public async Task An_open_call_renews_its_lease_after_its_token_has_ended()
    {
        await Member.StartAsync(Config with { TokenLifetime = new(TimeSpan.FromSeconds(0.5), IsRenewedByUse: false) });
        var renewal = new LeaseKeepAliveRequest { ID = (await Client.GrantAsync(600)).ID };
        await Client.CallAsync($"{Auth}/UserAdd", new AuthUserAddRequest { Name = "root", Password = "secret" });
        await Client.CallAsync($"{Auth}/AuthEnable", new EmptyRequest());
        var login = new AuthenticateRequest { Name = "root", Password = "secret" };
        V3Stream<LeaseKeepAliveResponse>? open = null;
        await UntilAsync(async () =>
        {
            // On a busy machine a token can end before its first use.
            Client.Metadata["token"] = (await Client.CallAsync($"{Auth}/Authenticate", login, AuthenticateResponse.Parser)).Token;
            open = await Client.OpenAsync("etcdserverpb.Lease/LeaseKeepAlive", renewal, LeaseKeepAliveResponse.Parser);
            return await Record.ExceptionAsync(open.ReadAsync) is null;
        });
        using var stream = open!;

        await UntilAsync(async () => await UseAsync(Client.Metadata["token"]) == HttpStatusCode.Unauthorized);
        stream.Send(renewal);

        Assert.Equal(600, (await stream.ReadAsync()).TTL);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Only_a_simple_token_is_renewed_by_its_use(bool isSimple)
    {
        var expiry = new TokenExpiry(new(TimeSpan.FromSeconds(1), IsRenewedByUse: isSimple));

        Assert.True(expiry.TryUse("a.b.5000", now: 5900));
        Assert.Equal(isSimple, expiry.TryUse("a.b.5000", now: 6800));
        Assert.False(expiry.TryUse("a.b.5000", now: 7900));
        Assert.False(expiry.TryUse("a.b", now: 7900));
    }

    [Fact]
    public void A_token_in_use_outlasts_the_cleanup_of_ended_ones()
    {
        var expiry = new TokenExpiry(new(TimeSpan.FromSeconds(1), IsRenewedByUse: true));

        Assert.All([5900, 6800, 7700, 8600], now => Assert.True(expiry.TryUse("a.b.5000", now)));
    }

    private async Task<HttpStatusCode> UseAsync(string token) =>
        (await SendAsync("POST", "/v3/auth/user/list", "{}", ("Grpc-Metadata-token", token))).Status;

    private async Task<IEnumerable<string>> ListRolesAsync() =>
        (await Client.CallAsync($"{Auth}/RoleList", new EmptyRequest(), AuthRoleListResponse.Parser)).Roles;
}
