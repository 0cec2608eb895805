using System.Collections.Immutable;
using System.Text;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V3;
using Coreutil.Tests.Etcd.Server.Consensus;
using Coreutil.Tests.Etcd.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Auth;

// docs/reference/security.md, "Deployed programs". Only web.service is deployed.
public sealed class KeyLimitsTests : IAsyncLifetime
{
    private const string Job = "/_top/fleet/job";

    private static readonly LocalCaller _web = new(CallerKind.Unit, "web.service");
    private static readonly LocalCaller _shell = new(CallerKind.Unit, "session-1.scope");
    private ClientPort _port = null!;

    public async ValueTask InitializeAsync()
    {
        _port = await ClientPort.OpenAsync(new EtcdConfig { UnitKeyRules = new Rules() });
        await _port.Member.Propose(LoopMember.Set(Job));
        await _port.Member.Propose(LoopMember.Set("/services/db/1"));
    }

    public ValueTask DisposeAsync() => _port.DisposeAsync();

    [Theory]
    [InlineData("PUT", "/v2/keys/other/key", "value=1", "the deployed unit web.service writes only the keys that its file declares")]
    [InlineData("PUT", "/v2/keys/locks/web2", "value=1", "add Keys=/locks/web2 to its [X-Fleet]")]
    [InlineData("PUT", "/v2/keys/a/b%20c/d", "value=1", "add Keys=/a to")]
    [InlineData("PUT", "/v2/keys/lock/416f699b89313dd6", "value=1", "add Keys=/lock to")]
    [InlineData("POST", "/v2/keys/queue", "value=1", "add Keys=/queue to")]
    [InlineData("DELETE", "/v2/keys/locks?recursive=true", "", "add Keys=/locks to")]
    [InlineData("GET", "/discovery/new", "", "add Keys=/_etcd/registry to")]
    [InlineData("PUT", "/v2/keys" + Job, "value=1", "may not use the keys of fleet")]
    [InlineData("GET", "/v2/keys" + Job, "", "may not use the keys of fleet")]
    [InlineData("GET", "/v2/keys/_top%2Ffleet", "", "may not use the keys of fleet")]
    [InlineData("GET", "/v2/keys/_top?recursive=true", "", "may not use the keys of fleet")]
    [InlineData("GET", "/v2/keys/_top?recursive=true&wait=true&waitIndex=1", "", "may not use the keys of fleet")]
    [InlineData("GET", "/v2/backup", "", "may not administer etcd")]
    [InlineData("GET", "/v2/auth/users", "", "may not administer etcd")]
    public async Task A_deployed_program_is_refused_what_a_user_of_the_shell_may_do(string method, string target, string body, string why)
    {
        var refused = await SendAsync(_web, method, target, body);

        Assert.Equal(403, refused.Status);
        Assert.Contains(why, refused.Body, StringComparison.Ordinal);
        Assert.NotEqual(403, (await SendAsync(_shell, method, target, body)).Status);
    }

    [Theory]
    [InlineData("PUT", "/v2/keys/locks/web", "value=1&ttl=5", 201)]
    [InlineData("PUT", "/v2/keys/locks/web/a/b", "value=1", 201)]
    [InlineData("POST", "/v2/keys/locks/web", "value=1", 201)]
    [InlineData("DELETE", "/v2/keys/locks/web?recursive=true", "", 404)]
    [InlineData("GET", "/v2/keys/services/db/1", "", 200)]
    public async Task A_deployed_program_writes_its_keys_and_reads_others(string method, string target, string body, int status) =>
        Assert.Equal(status, (await SendAsync(_web, method, target, body)).Status);

    // Upstream etcd hides a hidden key from listings and new events, but not from past ones (etcd.md §1.9).
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_deployed_program_lists_and_watches_all_keys_without_those_of_fleet(bool isWatch)
    {
        string wait = isWatch ? $"&wait=true&waitIndex={_port.Member.Store.View.Index - 1}" : "";

        string body = (await SendAsync(_web, "GET", $"/v2/keys/?recursive=true{wait}")).Body;

        Assert.Contains("/services/db/1", body, StringComparison.Ordinal);
        Assert.DoesNotContain(Job, body, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("PUT", "/v2/keys/services/db/1", "value=1")]
    [InlineData("POST", "/v2/keys/services/db/1", "value=1")]
    [InlineData("DELETE", "/v2/keys/services/db/1", "")]
    [InlineData("DELETE", "/v2/keys/services?recursive=true", "")]
    [InlineData("PUT", "/v2/keys/services/db", "dir=true&ttl=1&prevExist=true")]
    public async Task Only_an_administrator_changes_an_announced_key(string method, string target, string body)
    {
        const string Reason = "/services/db/1 is the Announce= key of db@1.service";

        Assert.Contains(Reason, (await SendAsync(_shell, method, target, body)).Body, StringComparison.Ordinal);
        Assert.Contains(Reason, (await SendAsync(caller: null, method, target, body)).Body, StringComparison.Ordinal);
        Assert.NotEqual(403, (await SendAsync(new(CallerKind.Administrator), method, target, body)).Status);
    }

    [Theory]
    [InlineData("PUT", "/v2/keys/services/db/10", "value=1&ttl=5", 201)]
    [InlineData("PUT", "/v2/keys/services/db", "dir=true&prevExist=false", 412)]
    public async Task A_sidekick_writes_beside_an_announced_key(string method, string target, string body, int status) =>
        Assert.Equal(status, (await SendAsync(_shell, method, target, body)).Status);

    [Fact]
    public async Task Only_a_right_login_frees_a_deployed_program()
    {
        Assert.Equal(403, (await SendAsync(_web, "PUT", "/v2/keys/a", "value=1", login: "root:word")).Status);
        await _port.SendAsync("PUT", "/v2/auth/users/root", """{"user":"root","password":"word"}""");
        await _port.SendAsync("PUT", "/v2/auth/enable");

        Assert.Equal(403, (await SendAsync(_web, "PUT", "/v2/keys/a", "value=1")).Status);
        Assert.Equal(401, (await SendAsync(_web, "PUT", "/v2/keys/a", "value=1", login: "root:wrong")).Status);
        Assert.Equal(201, (await SendAsync(_web, "PUT", "/v2/keys/a", "value=1", login: "root:word")).Status);
        Assert.Equal(200, (await SendAsync(_web, "GET", "/v2/keys" + Job, login: "root:word")).Status);
    }

    [Fact]
    public void The_v3_API_judges_each_key_of_a_range_and_of_a_lease()
    {
        var rights = Rights.Root with { Limits = new UnitKeys(new Rules()).LimitsOf(new(null, "", default) { Local = _web }) };

        rights.DemandRead(Prefix("/services/"));
        rights.DemandWrite(Prefix("/locks/web/"));
        rights.DemandWrite(LeaseOf("/locks/web/a"));

        AssertRefused(() => rights.DemandRead(Prefix("/")), "the keys of fleet");
        AssertRefused(() => rights.DemandRead(LeaseOf(Job)), "the keys of fleet");
        AssertRefused(() => rights.DemandWrite(Prefix("/locks/web")), "add Keys=/locks to");
        AssertRefused(() => rights.DemandWrite(KeyRange.Only("bare/key"u8.ToArray())), "add Keys=/_v3/bare/key to");
        AssertRefused(() => rights.DemandWrite(LeaseOf("/other")), "add Keys=/other to");
        AssertRefused(() => rights.DemandWrite(LeaseOf("/services/db/1")), "is the Announce= key");

        static KeyRange Prefix(string text) => KeyRange.WithPrefix(Encoding.UTF8.GetBytes(text));

        static Lease LeaseOf(string key) => new Lease(1, 1, default).Attach(new(Encoding.UTF8.GetBytes(key), [], 1, 1, 1, 1));

        static void AssertRefused(Action demand, string why) =>
            Assert.Contains(why, Assert.Throws<RpcException>(demand).Error.Message, StringComparison.Ordinal);
    }

    private Task<Answer> SendAsync(LocalCaller? caller, string method, string target, string body = "", string? login = null)
    {
        IHeaderDictionary headers = new HeaderDictionary();
        headers.ContentType = "application/x-www-form-urlencoded";
        headers.Authorization = login is null ? null : $"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes(login))}";
        return Answer.OfAsync(HandleAsync, method, target, headers, Encoding.UTF8.GetBytes(body)).Soon();

        Task HandleAsync(HttpContext context)
        {
            context.Features.Set(caller);
            return _port.HandleAsync(context);
        }
    }

    private sealed class Rules : IUnitKeyRules
    {
        public string GuardedKey => "/_top/fleet";

        public ILookup<string, Announcer> Announced { get; } =
            ((Announcer[])[new("/services/db/1", "db@1.service", null)]).ToLookup(announcer => announcer.Key);

        public ImmutableArray<KeyGrant> GrantsOf(LocalCaller caller, string? worker) =>
            caller == _web ? [new(caller.Name, ["/locks/web"])] : [];

        public bool MayAnnounce(string worker, string key) => false;
    }
}
