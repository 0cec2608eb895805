using System.Collections.Immutable;
using System.Net;
using System.Text;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Http;
using Coreutil.Tests.Etcd.Server.Consensus;

namespace Coreutil.Tests.Etcd.Server.Auth;

/// <summary>The users, the roles and the authentication switch of a running member, and the rights that follow from them (etcd.md §3).</summary>
public sealed class AuthStoreTests : IAsyncLifetime
{
    private const string Guest = "";
    private LoopMember _member = null!;
    private AuthStore _auth = null!;
    private AccessCheck _access = null!;

    public async ValueTask InitializeAsync()
    {
        _member = await LoopMember.StartAsync(members: 1);
        _auth = new AuthStore(_member.Replicated);
        _access = new AccessCheck(_auth, new Passwords());
    }

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Fact]
    public async Task Only_users_with_the_role_root_administer_while_authentication_is_enabled()
    {
        await CreateAsync(new AuthRole("reader", new(["/r/*"], [])));
        await CreateAsync("root");
        await CreateAsync("second", AuthRole.Root);
        await CreateAsync("ann", "reader");
        string[] callers = [Guest, "root:root", "second:second", "ann:ann", "root:wrong", "nobody:nobody", "root"];

        Assert.Equal(callers, await AdministratorsAsync(callers));
        await _auth.EnableAsync(CancellationToken.None);
        Assert.Equal(["root:root", "second:second"], await AdministratorsAsync(callers));
        await _auth.UpdateUserAsync(new AuthUser("second", "", default) { Revoke = [AuthRole.Root] }, CancellationToken.None);
        Assert.Equal(["root:root"], await AdministratorsAsync(callers));
        await _auth.DisableAsync(CancellationToken.None);
        Assert.Equal(callers, await AdministratorsAsync(callers));
    }

    [Fact]
    public async Task A_key_is_accessible_if_one_of_the_roles_permits_it()
    {
        await CreateAsync(new AuthRole("reader", new(["/r/*"], [])));
        await CreateAsync(new AuthRole("writer", new([], ["/w"])));
        await CreateAsync(new AuthRole(AuthRole.Guest, new(["/g*"], [])));
        await CreateAsync("root");
        await CreateAsync("ann", "reader", "writer", "missing");
        await CreateAsync("bob");
        Assert.True(await MayUseAsync("ann:wrong", "/x", isWrite: true));

        await _auth.EnableAsync(CancellationToken.None);

        Assert.True(await MayUseAsync("root:root", "/x", isWrite: true));
        Assert.True(await MayUseAsync("ann:ann", "/r/1", isWrite: false));
        Assert.True(await MayUseAsync("ann:ann", "/w", isWrite: true));
        Assert.False(await MayUseAsync("ann:ann", "/r/1", isWrite: true));
        Assert.False(await MayUseAsync("ann:ann", "/g", isWrite: false));
        Assert.False(await MayUseAsync("ann:wrong", "/r/1", isWrite: false));
        Assert.False(await MayUseAsync("bob:bob", "/r/1", isWrite: false));
        Assert.True(await MayUseAsync(Guest, "/g", isWrite: false));
        Assert.False(await MayUseAsync(Guest, "/g", isWrite: true));
        Assert.False(await MayUseAsync("nobody:wrong", "/g", isWrite: false));
    }

    [Fact]
    public async Task A_new_password_replaces_the_old_one_at_once()
    {
        await CreateAsync("root");
        await _auth.EnableAsync(CancellationToken.None);
        Assert.True(await MayAdministerAsync("root:root"));

        await _auth.UpdateUserAsync(new AuthUser("root", "new", default), CancellationToken.None);

        Assert.False(await MayAdministerAsync("root:root"));
        Assert.True(await MayAdministerAsync("root:new"));
    }

    [Fact]
    public async Task Authentication_needs_the_user_root_who_cannot_be_deleted_then()
    {
        Assert.Equal(HttpStatusCode.Conflict, (await _auth.EnableAsync(CancellationToken.None))!.Status);
        Assert.Equal(HttpStatusCode.Conflict, (await _auth.DisableAsync(CancellationToken.None))!.Status);
        await CreateAsync("root");

        Assert.Null(await _auth.EnableAsync(CancellationToken.None));
        Assert.Equal(HttpStatusCode.Conflict, (await _auth.EnableAsync(CancellationToken.None))!.Status);
        Assert.Equal([AuthRole.Guest, AuthRole.Root], _auth.RoleNames);
        Assert.Equal(HttpStatusCode.Forbidden, (await _auth.DeleteUserAsync("root", CancellationToken.None))!.Status);

        Assert.Null(await _auth.DisableAsync(CancellationToken.None));
        Assert.Null(await _auth.DeleteUserAsync("root", CancellationToken.None));
        Assert.Empty(_auth.UserNames);
    }

    [Fact]
    public async Task Users_and_roles_are_created_once_and_disappear_when_deleted()
    {
        var role = new AuthRole("r", new(["/r"], []));
        await CreateAsync(role);
        var (created, _) = await _auth.CreateUserAsync(new AuthUser("ann", "p", ["r"]), CancellationToken.None);
        Assert.Equal(created!.Password, _auth.User("ann")!.Password);
        Assert.NotEqual("p", created.Password);

        Assert.Equal(HttpStatusCode.Conflict, (await _auth.CreateRoleAsync(role, CancellationToken.None))!.Status);
        Assert.Equal(HttpStatusCode.Conflict, (await _auth.CreateUserAsync(new AuthUser("ann", "p", []), CancellationToken.None)).Refusal!.Status);
        Assert.Equal(HttpStatusCode.BadRequest, (await _auth.CreateUserAsync(new AuthUser("bob", "", []), CancellationToken.None)).Refusal!.Status);
        await _auth.UpdateRoleAsync(role with { Grant = new(["/more"], []) }, CancellationToken.None);
        Assert.Equal(["/more", "/r"], _auth.Role("r")!.Permissions.Read.AsEnumerable());

        Assert.Null(await _auth.DeleteRoleAsync("r", CancellationToken.None));
        Assert.Null(await _auth.DeleteUserAsync("ann", CancellationToken.None));
        Assert.Equal(HttpStatusCode.NotFound, (await _auth.DeleteRoleAsync("r", CancellationToken.None))!.Status);
        Assert.Equal(HttpStatusCode.NotFound, (await _auth.DeleteUserAsync("ann", CancellationToken.None))!.Status);
        Assert.Equal(HttpStatusCode.NotFound, (await _auth.UpdateRoleAsync(role, CancellationToken.None)).Refusal!.Status);
        Assert.Equal(HttpStatusCode.NotFound, (await _auth.UpdateUserAsync(new AuthUser("ann", "p", []), CancellationToken.None)).Refusal!.Status);
        Assert.Equal([AuthRole.Root], _auth.RoleNames);
    }

    [Fact]
    public async Task The_role_root_cannot_be_changed()
    {
        Assert.Equal(HttpStatusCode.Forbidden, (await _auth.CreateRoleAsync(AuthRole.RootRole, CancellationToken.None))!.Status);
        Assert.Equal(HttpStatusCode.Forbidden, (await _auth.UpdateRoleAsync(AuthRole.RootRole, CancellationToken.None)).Refusal!.Status);
        Assert.Equal(HttpStatusCode.Forbidden, (await _auth.DeleteRoleAsync(AuthRole.Root, CancellationToken.None))!.Status);
    }

    // Upstream etcd creates its directories with the first change. Each directory counts as an event.
    [Fact]
    public async Task The_first_change_counts_as_five_events_and_each_later_one_as_one()
    {
        ulong before = _member.Store.View.Index;

        await CreateAsync(new AuthRole("a", AuthPermissions.None));
        Assert.Equal(before + 5, _member.Store.View.Index);
        await CreateAsync(new AuthRole("b", AuthPermissions.None));

        Assert.Equal(before + 6, _member.Store.View.Index);
    }

    private async Task CreateAsync(string name, params ImmutableArray<string> roles) => Assert.Null((await _member.Propose(LoopMember.User(name, roles))).Outcome.Refusal);

    private async Task CreateAsync(AuthRole role) => Assert.Null(await _auth.CreateRoleAsync(role, CancellationToken.None));

    private async Task<List<string>> AdministratorsAsync(string[] callers)
    {
        var administrators = new List<string>();
        foreach (string caller in callers)
        {
            if (await MayAdministerAsync(caller))
            {
                administrators.Add(caller);
            }
        }

        return administrators;
    }

    private ValueTask<bool> MayAdministerAsync(string caller) => _access.MayAdministerAsync(CallerOf(caller));

    private ValueTask<bool> MayUseAsync(string caller, string key, bool isWrite) =>
        _access.MayUseKeyAsync(CallerOf(caller), key, isRecursive: false, isWrite);

    private static Caller CallerOf(string caller) =>
        new(caller == Guest ? null : "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes(caller)), "10.0.0.1", CancellationToken.None);
}
