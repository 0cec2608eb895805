using System.Net;
using System.Text;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Tests.Cluster.Callers;
using Coreutil.Tests.Fleet.Fetching;
using Coreutil.Units.Files;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Access;

// What a worker can do and cannot do (docs/reference/security.md), with a real member, proxy and TLS.
public sealed class WorkerTests : IAsyncDisposable
{
    private const string Root = "/_coreos.com/fleet";

    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    public async Task A_worker_runs_units_and_gets_only_their_secrets()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        using var api = ApiOf(member);
        var own = (await api.Secrets.StoreSecretAsync("own", new("mine"u8.ToArray()), Cancel)).Version;
        var other = (await api.Secrets.StoreSecretAsync("other", new("theirs"u8.ToArray()), Cancel)).Version;

        await StartOnAsync(api, "own.service", worker, "own");
        await StartOnAsync(api, "other.service", member, "other");

        Assert.False(File.Exists(Path.Combine(worker.DataDirectory, "cluster", "authority.pem")));
        using var store = StoreOf(member);
        Assert.Single(await store.Members!.ListAsync(Cancel));
        using var asWorker = new EtcdHttpClient(WithKeyOf(worker, member.Member.ApiUrl.OriginalString));
        Assert.Equal("mine", Encoding.UTF8.GetString((await GetAsync($"x-given/own/{own.Id}")).Body));
        Assert.Equal(403, (await GetAsync($"x-given/other/{other.Id}")).Status);
        Assert.Equal(["own"], await store.Secrets.FindKnownAsync(IdOf(worker), Cancel));

        // The status of a unit is forwarded in both directions.
        using var onWorker = ApiOf(worker);
        Assert.NotNull(await api.ReadStatusAsync("own.service", IdOf(worker), Cancel));
        Assert.NotNull(await onWorker.ReadStatusAsync("other.service", IdOf(member), Cancel));

        Task<EtcdReply> GetAsync(string path) => asWorker.SendAsync(new(HttpMethod.Get, $"/fleet/v1/{path}"), Cancel);
    }

    [Fact]
    public async Task A_worker_reads_only_the_journals_of_its_own_units()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        using var api = ApiOf(member);
        using var onWorker = ApiOf(worker);
        await api.Secrets.StoreSecretAsync("pw", new("hunter2"u8.ToArray()), Cancel);
        await StartOnAsync(api, "own.service", worker, "pw");
        await StartOnAsync(api, "other.service", member, "pw");
        _nodes[member].Unitd.Printed = _nodes[worker].Unitd.Printed = "said hunter2";
        await UntilAsync(async () => (await onWorker.FindUnitAsync("other.service", Cancel))?.MachineId is not null);

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => ReadAsync(onWorker, "other.service", member));

        Assert.Contains("a worker reads only the journals of its own units", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(["said ***"], await ReadAsync(onWorker, "own.service", worker));
        Assert.Equal(["said ***"], await ReadAsync(api, "own.service", worker));
        Assert.EndsWith("\n\nsaid ***\n", await ReadStatusAsync(api), StringComparison.Ordinal);
        Assert.EndsWith("(hidden)\n", await ReadStatusAsync(onWorker), StringComparison.Ordinal);

        async Task<string?> ReadStatusAsync(FleetApiClient client) =>
            (await client.ReadStatusAsync("other.service", IdOf(member), Cancel))?.Text;

        static async Task<List<string>> ReadAsync(FleetApiClient client, string unit, NodeRequest node) =>
            await (await client.OpenJournalAsync(unit, IdOf(node), new(Lines: 1), Cancel))!.ToListAsync(Cancel);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Root_of_a_worker_is_not_root_of_the_cluster(bool hasUsers)
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        using var store = StoreOf(member);
        if (hasUsers)
        {
            await SendAsync(store.Http, HttpMethod.Put, "/v2/auth/users/root", """{"user":"root","password":"long enough"}""", 201);
            await SendAsync(store.Http, HttpMethod.Put, "/v2/auth/enable", null, 200);
        }

        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        using var peerPort = new EtcdHttpClient(WithKeyOf(worker, member.Member.PeerUrl));
        var keys = new KeysApi(peerPort);

        await keys.SetAsync("/services/a", "1", new(), Cancel);
        string[] closed =
        [
            "job/a.service/object", "job/a.service/target", "unit/0", $"x-assigned/{IdOf(worker)}", $"machines/{IdOf(member)}/x-gone",
            $"states/a.service/{IdOf(member)}", "lease/engine-leader", $"x-roster/members/{IdOf(worker)}", "x-keys/current",
        ];
        foreach (string key in closed)
        {
            await RefuseAsync(keys.SetAsync($"{Root}/{key}", "1", new(), Cancel));
        }

        await RefuseAsync(keys.DeleteAsync("/_coreos.com", new(IsRecursive: true), Cancel));
        await RefuseAsync(keys.SetAsync($"{Root}/machines/{IdOf(worker)}/x-hold", null, new(IsDirectory: true), Cancel));
        await SendAsync(peerPort, HttpMethod.Post, "/v2/members", """{"peerURLs":["https://127.0.0.1:1"]}""", hasUsers ? 401 : 403);
        await SendAsync(peerPort, HttpMethod.Get, "/v2/backup", null, hasUsers ? 401 : 403);
        await SendAsync(peerPort, HttpMethod.Get, "/v2/members", null, 200);
        await SendAsync(peerPort, HttpMethod.Get, "/coreutil/health", null, 404);
        using var apiPort = new EtcdHttpClient(WithKeyOf(worker, member.Member.ApiUrl.OriginalString));
        await SendAsync(apiPort, HttpMethod.Put, "/fleet/v1/units/a.service", "{}", 403);
        using var own = ApiOf(worker);
        var refusal = await Assert.ThrowsAsync<FleetApiException>(
            () => own.PutUnitAsync("a.service", "launched", [new("Service", "ExecStart", "/a")], Cancel));
        Assert.Contains("run the command on a member", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("only members can invite", (await RunAsync(worker, "invite")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_v3_API_gives_a_worker_no_more_rights()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a") with { EnablesV3 = true });
        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        using var peerPort = new EtcdHttpClient(WithKeyOf(worker, member.Member.PeerUrl));
        using var loopback = new EtcdHttpClient(new() { Endpoints = [worker.ClientListeners[0]], EndpointTimeout = Eventually.Timeout });
        string unit = Convert.ToBase64String(Encoding.UTF8.GetBytes($"{Root}/unit/0"));

        foreach (var http in (EtcdHttpClient[])[peerPort, loopback])
        {
            await SendAsync(http, HttpMethod.Post, "/v3/kv/put", """{"key":"L2E="}""", 200);
            await SendAsync(http, HttpMethod.Post, "/v3/kv/put", $$"""{"key":"{{unit}}"}""", 403);
            await SendAsync(http, HttpMethod.Post, "/v3/kv/deleterange", """{"key":"AA==","range_end":"AA=="}""", 403);
            await SendAsync(http, HttpMethod.Post, "/v3/kv/compaction", """{"revision":2}""", 403);
            await SendAsync(http, HttpMethod.Post, "/v3/auth/user/list", "{}", 403);
            await SendAsync(http, HttpMethod.Post, "/v3/maintenance/snapshot", "{}", 403);
        }
    }

    [Fact]
    public async Task An_ordinary_user_of_a_worker_cannot_write_its_state()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        using var loopback = new EtcdHttpClient(new() { Endpoints = [worker.ClientListeners[0]], EndpointTimeout = Eventually.Timeout });
        using var root = StoreOf(worker);
        string key = $"{Root}/machines/{IdOf(worker)}/x-hold";

        await new KeysApi(loopback).SetAsync("/open", "1", new(), Cancel);
        await RefuseAsync(new KeysApi(loopback).SetAsync(key, "5", new(), Cancel));
        await root.Keys.SetAsync(key, "5", new(), Cancel);
    }

    [Fact]
    [SlowTest]
    public async Task A_worker_outlasts_the_member_that_has_invited_it_also_across_a_restart()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(first, "w", isWorker: true);
        var second = await _nodes.JoinAsync(first, "b");
        var log = _nodes[worker].Log;
        await Eventually.IsTrueAsync(() => log.ToString().Contains(second.Member.PeerUrl, StringComparison.Ordinal), log.ToString);

        var removal = await RunAsync(second, $"remove {IdOf(first)}");
        Assert.True(removal.Code == 0, removal.Error);
        await _nodes.StopAsync(worker);
        await _nodes.StartAsync(worker);

        using var api = ApiOf(second);
        await api.UntilServingAsync(machine => machine.Id == IdOf(worker));
        await api.Secrets.StoreSecretAsync("late", new([1]), Cancel);
        await StartOnAsync(api, "a.service", worker, "late");
    }

    [Fact]
    [SlowTest]
    public async Task A_worker_downloads_with_the_present_value_of_a_login()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        using var api = ApiOf(member);
        using var server = new FetchBench();
        var item = server.Answer("app", Guid.NewGuid().ToByteArray(), client => FetchBench.SendAsync(client, "HTTP/1.1 401 No\r\n\r\n"));
        await api.Secrets.StoreSecretAsync("key", new("hunter1"u8.ToArray()), Cancel);
        string fetch = $"{item.Url} sha256:{item.Sha256} login=key";

        await api.PutUnitAsync(
            "a.service", "launched", [new("X-Fleet", "MachineID", IdOf(worker)), new("X-Fleet", "Fetch", fetch)], Cancel);
        await UntilSentAsync("hunter1");
        var next = (await api.Secrets.StoreSecretAsync("key", new("hunter2"u8.ToArray()), Cancel)).Version;
        using var store = StoreOf(member);
        await new KeysApi(store.Http).SetAsync(new RegistryKeys(Root).CurrentSecret("key"), next.Id, new(), Cancel);
        await UntilSentAsync("hunter2");

        Assert.Equal(["key"], await store.Secrets.FindKnownAsync(IdOf(worker), Cancel));
        Assert.DoesNotContain("hunter", $"{_nodes[worker].Log}{_nodes[member].Log}", StringComparison.Ordinal);

        Task UntilSentAsync(string token) =>
            Eventually.IsTrueAsync(() => server.Headers.Contains($"/app Authorization: Bearer {token}"), _nodes[worker].Log.ToString);
    }

    [Fact]
    public async Task An_invited_worker_cannot_choose_its_rights_or_the_ID_of_another_machine()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var target = await InviteAsync(member, isWorker: true);
        var place = _nodes.Request("w").Member;

        var twin = await Assert.ThrowsAsync<JoinException>(
            () => AskToJoinAsync(place, place.AsHost(IdOf(member), MachineKey.Make()), target, "w"));
        var reply = await AskToJoinAsync(place, place.AsHost("w", MachineKey.Make()) with { MemberId = "1" }, target, "w");

        Assert.Contains("has the same machine ID", twin.Message, StringComparison.Ordinal);
        Assert.Equal((true, null), (reply.Roster!.Own.IsWorker, reply.Roster.Own.MemberId));
        Assert.DoesNotContain("PRIVATE KEY", reply.Authority, StringComparison.Ordinal);

        // Only the owner of a worker's key may replace it.
        var second = await InviteAsync(member, isWorker: true);
        await Assert.ThrowsAsync<JoinException>(
            () => AskToJoinAsync(place, place.AsHost("w", MachineKey.Make()), second, "x", earlier: MachineKey.Make()));
    }

    [Fact]
    public async Task Only_the_fleetd_of_its_machine_writes_an_announced_key()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        using var asRoot = StoreOf(worker);
        using var port = new EtcdHttpClient(new() { Endpoints = [worker.ClientListeners[0]], EndpointTimeout = Eventually.Timeout });
        foreach (var (unit, node) in ((string, NodeRequest)[])[("own", worker), ("other", member)])
        {
            UnitOption[] announced = [new("X-Fleet", "Announce", $"/{unit}"), new("X-Fleet", "AnnouncePort", "80")];
            await StartUnitAsync(member, $"{unit}.service", [new("X-Fleet", "MachineID", IdOf(node)), .. announced]);
            await UntilAsync(async () => await asRoot.Keys.FindAsync($"/{unit}", Cancel) is not null);
        }

        await RefuseAsync(new KeysApi(port).SetAsync("/own", "1", new(), Cancel));
        await RefuseAsync(asRoot.Keys.SetAsync("/other", "1", new(), Cancel));
        await RefuseAsync(asRoot.Keys.DeleteAsync("/other", new(), Cancel));
    }

    [Fact]
    public async Task A_member_confines_the_deployed_program_that_the_proxy_of_a_worker_names()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        using var store = StoreOf(member);
        await StartUnitAsync(member, "web.service", new UnitOption("X-Fleet", "MachineID", IdOf(worker)));
        await store.Keys.SetAsync(store.Paths.UnitRecord("web.service"), """{"id":"1","isDeployed":true}""", new(), Cancel);
        var write = new RouteRow("etcd", "PUT", "/v2/keys/a?value=1");
        (string, string)[] headers = [("X-Etcd-Guest", "true"), ("X-Etcd-Caller", "Unit/0/web.service")];
        string machineKey = new ClusterDirectory(worker.DataDirectory).Tls.KeyFile;
        var proxy = new Caller("", new(member.Member.PeerUrl), machineKey) { Headers = headers };

        Assert.Contains("add Keys=/a to", (await proxy.AskAsync(write)).Answer, StringComparison.Ordinal);

        // The proxy asks the kernel, and drops what its client says of itself.
        Assert.True((await new Caller("", worker.ClientListeners[0]) { Headers = headers }.AskAsync(write)).IsAdmitted);
        Assert.Matches("^20", (await new Caller("", worker.Member.RootSocket) { Headers = headers }.AskAsync(write)).Answer);
    }

    private static async Task RefuseAsync(Task write) =>
        Assert.Equal(EtcdErrorCode.Unauthorized, (await Assert.ThrowsAsync<EtcdException>(() => write)).Error.Code);

    private static async Task SendAsync(EtcdHttpClient http, HttpMethod method, string path, string? json, int status) => Assert.Equal(
        (HttpStatusCode)status,
        (HttpStatusCode)(await http.SendAsync(new(method, path) { Json = json, Patience = TimeSpan.FromMinutes(1) }, Cancel)).Status);

    private async Task StartOnAsync(FleetApiClient api, string unit, NodeRequest node, string secret)
    {
        await api.PutUnitAsync(
            unit,
            "launched",
            [new("Service", "ExecStart", "/a"), new("X-Fleet", "MachineID", IdOf(node)), new("X-Fleet", "Credential", secret)],
            Cancel);
        await Eventually.IsTrueAsync(() => _nodes[node].Unitd.Manager.IsActive(unit), _nodes[node].Log.ToString);
        await UntilAsync(async () => (await api.FindUnitAsync(unit, Cancel))?.CurrentState == "launched");
    }
}
