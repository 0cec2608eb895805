using System.Net;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;
using Coreutil.Tests.Shared;
using static Coreutil.Tests.Shared.V3Client;

namespace Coreutil.Tests.Etcd.Server.V3;

public sealed class RightsTests : MemberWithV3
{
    private const string Auth = "etcdserverpb.Auth";
    private static readonly (string, string) _ann = ("Authorization", $"Basic {Convert.ToBase64String("ann:secret"u8)}");

    [Fact]
    public async Task No_way_of_v3_changes_a_protected_key()
    {
        await StartAsync();
        long lease = (await Client.GrantAsync(600)).ID;
        await Client.PutAsync("/top/safe/key", "kept", lease);
        await Member.StartAsync(Config with { ProtectedKeys = ["/top/safe"] });
        using var guest = Connect();
        var nested = new TxnRequest { Failure = { new RequestOp { RequestTxn = new() { Failure = { Put("/top/safe/new") } } } } };

        Task[] attempts =
        [
            guest.PutAsync("/top/safe/key"), guest.PutAsync("/top"), guest.TransactAsync(nested), guest.RevokeAsync(lease),
            guest.DeleteAsync(new DeleteRangeRequest { Key = Bytes("/a"), RangeEnd = Bytes("/z") }), guest.PutAsync("/other", "v", lease),
            guest.KeepAliveAsync(lease), guest.LockAsync("/top/safe", 0),
            guest.CallAsync($"{Auth}/UserAdd", new AuthUserAddRequest { Name = "root" }),
            guest.CallAsync("etcdserverpb.Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { "http://127.0.0.1:1" } }),
            guest.CallAsync("etcdserverpb.Maintenance/Snapshot", new EmptyRequest()),
        ];

        await Assert.AllAsync(attempts, async attempt => Assert.Equal(RpcCode.PermissionDenied, (await RefusalOfAsync(attempt)).Code));
        await guest.PutAsync("/top/safer");
        Assert.Equal(["kept", "v"], (await guest.ListAsync("/")).Kvs.Select(entry => entry.Value.ToStringUtf8()));
    }

    [Fact]
    public async Task A_web_page_cannot_write_through_the_gateway()
    {
        await StartAsync();

        var answer = await SendAsync("POST", "/v3/kv/put", """{"key":"L2E="}""", ("Origin", "http://site.example"));

        Assert.Equal(HttpStatusCode.Forbidden, answer.Status);
        Assert.Null(await Client.GetAsync("/a"));
    }

    [Fact]
    public async Task One_role_holds_for_both_APIs_also_in_transactions_and_through_leases()
    {
        using var ann = await StartWithUserAsync(("/app/", "/app0"), ("/c", "/f"));
        long lease = (await Client.GrantAsync(600)).ID;
        await Client.PutAsync("/secret", "v", lease);
        using var guest = Connect();

        Task[] attempts =
        [
            ann.GetAsync("/secret"), ann.ListAsync("/"), ann.RevokeAsync(lease), ann.PutAsync("/app/a", "v", lease), ann.PutAsync("/f"),
            ann.TransactAsync(new() { Compare = { new Compare { Key = Bytes("/secret") } } }),
            ann.TransactAsync(new() { Success = { Put("/app/a") }, Failure = { Put("/secret") } }),
        ];

        await Assert.AllAsync(attempts, async attempt => Assert.Equal(V3Errors.PermissionDenied, await RefusalOfAsync(attempt)));
        Assert.Equal(V3Errors.EmptyUser, await RefusalOfAsync(guest.GetAsync("/app/a")));
        await ann.PutAsync("/app/a");
        Assert.Equal(HttpStatusCode.OK, (await SendAsync("GET", "/v2/keys/app/a", null, _ann)).Status);
        Assert.Equal(HttpStatusCode.Created, (await SendAsync("PUT", "/v2/keys/d?value=1", null, _ann)).Status);
        Assert.Equal(HttpStatusCode.Unauthorized, (await SendAsync("GET", "/v2/keys/secret", null, _ann)).Status);
    }

    [Fact]
    public async Task The_right_to_a_bare_key_does_not_depend_on_the_API()
    {
        using var ann = await StartWithUserAsync(("/", "0"), ("open/", "open0"));
        await Client.PutAsync("closed/key");

        Assert.Equal(HttpStatusCode.Created, (await SendAsync("PUT", "/v2/keys/_v3/open/key?value=1", null, _ann)).Status);
        Assert.Equal(HttpStatusCode.Unauthorized, (await SendAsync("GET", "/v2/keys/_v3/closed/key", null, _ann)).Status);
        foreach (string directory in (string[])["_v3", "_v3/", "_v3/closed"])
        {
            var (status, _) = await SendAsync("DELETE", $"/v2/keys/{directory}?recursive=true", null, _ann);
            Assert.Equal(HttpStatusCode.Unauthorized, status);
        }
    }

    [Fact]
    public async Task A_new_password_ends_the_tokens_of_a_user_and_a_lost_right_ends_the_watches()
    {
        using var ann = await StartWithUserAsync(("/app/", "/app0"));
        using var watch = await ann.WatchAsync(new() { Key = Bytes("/app/a") });
        Assert.False((await watch.ReadAsync()).Canceled);

        await Client.CallAsync($"{Auth}/UserChangePassword", new AuthUserChangePasswordRequest { Name = "ann", Password = "new" });
        await Client.PutAsync("/app/a");

        Assert.Equal(V3Errors.InvalidToken, await RefusalOfAsync(ann.GetAsync("/app/a")));
        Assert.Single((await watch.ReadAsync()).Events);

        await Client.CallAsync($"{Auth}/UserRevokeRole", new AuthUserRevokeRoleRequest { Name = "ann", Role = "app" });
        await Client.PutAsync("/app/a");
        Assert.True(await watch.ReadAsync() is { Canceled: true, Events.Count: 0 });
    }

    private static async Task LogInAsync(V3Client client, string name)
    {
        var login = new AuthenticateRequest { Name = name, Password = "secret" };
        client.Metadata["token"] = (await client.CallAsync($"{Auth}/Authenticate", login, AuthenticateResponse.Parser)).Token;
    }

    /// <summary>Returns the client of a user who may read and write these ranges. <c>Client</c> is root afterwards.</summary>
    private async Task<V3Client> StartWithUserAsync(params (string Key, string End)[] ranges)
    {
        await StartAsync();
        await Client.CallAsync($"{Auth}/RoleAdd", new AuthNameRequest { Name = "app" });
        foreach (var (key, end) in ranges)
        {
            var permission = new KeyPermission { Key = Bytes(key), RangeEnd = Bytes(end), PermType = KeyPermission.Types.Type.Readwrite };
            await Client.CallAsync($"{Auth}/RoleGrantPermission", new AuthRoleGrantPermissionRequest { Name = "app", Perm = permission });
        }

        await Client.CallAsync($"{Auth}/UserAdd", new AuthUserAddRequest { Name = "root", Password = "secret" });
        await Client.CallAsync($"{Auth}/UserAdd", new AuthUserAddRequest { Name = "ann", Password = "secret" });
        await Client.CallAsync($"{Auth}/UserGrantRole", new AuthUserGrantRoleRequest { User = "ann", Role = "app" });
        await Client.CallAsync($"{Auth}/AuthEnable", new EmptyRequest());
        var ann = Connect();
        await LogInAsync(Client, "root");
        await LogInAsync(ann, "ann");
        return ann;
    }
}
