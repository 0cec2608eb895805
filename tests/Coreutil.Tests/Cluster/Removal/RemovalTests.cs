using System.Net;
using Coreutil.Applets.Node;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Units.Files;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Removal;

// coreutil node remove, with real members and TLS.
public sealed class RemovalTests : IAsyncDisposable
{
    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task A_dismissed_node_keeps_the_quorum_of_two_until_its_removal_is_repeated()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var second = await _nodes.JoinAsync(first, "b");
        using var store = StoreOf(second);
        var host = (await store.Roster.ReadAsync(Cancel)).Hosts[IdOf(first)];
        var (running, _, log, _) = _nodes[first];

        await store.Roster.WriteAsync(host with { State = HostState.Leaving }, Cancel);
        await Eventually.IsTrueAsync(
            () => running.IsCompleted || log.ToString().Contains("node: leaving", StringComparison.Ordinal), log.ToString);
        var removal = await RunAsync(second, $"remove {IdOf(first)}");

        Assert.True(removal.Code == 0, removal.Error);
        Assert.Equal(0, await running.Soon());
    }

    [Fact]
    [SlowTest]
    public async Task A_removed_member_loses_its_units_its_connections_and_all_keys()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var second = await _nodes.JoinAsync(first, "b");
        var third = await _nodes.JoinAsync(first, "c");
        using var api = ApiOf(first);
        var version = (await api.Secrets.StoreSecretAsync("password", new([7]), Cancel)).Version;
        string[] units = ["w@1.service", "w@2.service", "w@3.service"];
        await Task.WhenAll(units.Select(unit => StartAsync(api, unit, new UnitOption("X-Fleet", "Credential", "password"))));
        await Eventually.IsTrueAsync(() => units.Any(_nodes[third].Unitd.Manager.IsActive), "no unit runs on the third machine");
        using var peerPort = new EtcdHttpClient(WithKeyOf(third, first.Member.PeerUrl));
        using var apiPort = new EtcdHttpClient(WithKeyOf(third, first.Member.ApiUrl.OriginalString));
        await using var watch = await peerPort.OpenStreamAsync(new(HttpMethod.Get, "/v2/keys/quiet?wait=true"), Cancel);
        await using var page = await apiPort.OpenStreamAsync(new(HttpMethod.Get, "/fleet/v1/x-overview/stream"), Cancel);

        var removal = await RunAsync(first, $"remove {IdOf(third)}");

        Assert.True(removal.Code == 0, removal.Error);
        Assert.Contains("two members remain", removal.Error, StringComparison.Ordinal);
        Assert.Contains("change them with 'fleetctl secret set': password\n", removal.Output, StringComparison.Ordinal);
        Assert.All(units, unit => Assert.True(_nodes[first].Unitd.Manager.IsActive(unit) || _nodes[second].Unitd.Manager.IsActive(unit)));
        Assert.Equal(0, await _nodes[third].Running.Soon());
        await Assert.ThrowsAnyAsync<IOException>(() => watch.CopyToAsync(Stream.Null, Cancel).Soon());
        await Assert.ThrowsAnyAsync<IOException>(() => page.CopyToAsync(Stream.Null, Cancel).Soon());
        Assert.Equal((int)HttpStatusCode.Gone, await AskAsRemovedAsync(peerPort));
        await Assert.ThrowsAsync<EtcdUnavailableException>(() => apiPort.SendAsync(new(HttpMethod.Get, "/fleet/v1/units"), Cancel));

        // A later copy of the store tells the removed machine nothing, and the other members open it.
        using var store = StoreOf(second);
        string json = (await store.Keys.GetAsync(store.Paths.SecretValue(version), new(IsQuorum: true), Cancel)).Node.Value!;
        var stored = OperationJson.TryRead(json, OperationJson.Default.SealedSecret)!;
        var removedKeys = new SharedKeys(store.Keys, store.Paths, new ClusterDirectory(third.DataDirectory).Key, TimeProvider.System);
        Assert.Null(store.FirstSecretKey.Open(version, stored.Sealed));
        Assert.Null(await new SecretKeys(store.FirstSecretKey, removedKeys).OpenAsync(version, stored, Cancel));
        Assert.Equal(7, Assert.Single((await new SecretKeys(store.FirstSecretKey, store.SharedKeys).OpenAsync(version, stored, Cancel))!));

        Assert.Equal(0, (await RunAsync(second, $"remove {IdOf(third)}")).Code);
        var absences = (await api.FindAbsencesAsync(Cancel))!;
        Assert.Equal((0, 0), (absences.Machines.Length, absences.Drained.Length));
    }

    [Fact]
    public async Task A_certificate_of_the_authority_counts_only_until_an_open_roster_is_migrated()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        await InviteAsync(member);
        var stranger = _nodes.Request("s");
        Directory.CreateDirectory(Path.Combine(stranger.DataDirectory, "cluster"));
        File.Copy(new ClusterDirectory(member.DataDirectory).SecretKeyFile, new ClusterDirectory(stranger.DataDirectory).SecretKeyFile);
        new ClusterDirectory(stranger.DataDirectory).Prepare(stranger.Member, "s", "/");
        string[] urls = [member.Member.PeerUrl, member.Member.ApiUrl.OriginalString];
        using var store = StoreOf(member);
        await UntilAnswersAreAsync(false);

        // Up to 0.7.0, a cluster without a worker or a removal lacked this key.
        await store.Keys.DeleteAsync(store.Paths.RosterClosed, new(), Cancel);
        await UntilAnswersAreAsync(true);

        await _nodes.StopAsync(member);
        await _nodes.StartAsync(member);
        await UntilAnswersAreAsync(false);

        Task UntilAnswersAreAsync(bool wanted) =>
            UntilAsync(async () => !(await Task.WhenAll(urls.Select(AnswersAsync))).Contains(!wanted));

        async Task<bool> AnswersAsync(string url)
        {
            using var http = new EtcdHttpClient(WithKeyOf(stranger, url));
            return await Record.ExceptionAsync(() => http.SendAsync(new(HttpMethod.Get, "/version"), Cancel)) is null;
        }
    }

    [Fact]
    [SlowTest]
    public async Task A_member_that_joins_after_a_removal_opens_the_secrets()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(first, "w", isWorker: true);
        using var api = ApiOf(first);
        await api.Secrets.StoreSecretAsync("password", new([7]), Cancel);
        var removal = await RunAsync(first, $"remove {IdOf(worker)}");
        Assert.DoesNotContain("password", removal.Output, StringComparison.Ordinal);
        await _nodes.StopAsync(worker);

        // The removed worker comes back as a member, with a new key.
        var again = worker with { Join = await InviteAsync(first), IsForced = true };
        await _nodes.StartAsync(again);
        await StartAsync(api, "a.service", new("X-Fleet", "Credential", "password"), new("X-Fleet", "MachineID", IdOf(again)));

        await Eventually.IsTrueAsync(() => _nodes[again].Unitd.Manager.IsActive("a.service"), _nodes[again].Log.ToString);
        Assert.Equal(
            2, (await RunAsync(first, "list")).Output.Split('\n').Count(line => line.Contains("member", StringComparison.Ordinal)));
    }

    [Fact]
    [SlowTest]
    public async Task A_sticky_unit_needs_force_and_failed_units_do_not_block()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(first, "w", isWorker: true);
        using var api = ApiOf(first);
        await StartAsync(api, "w@1.service");
        await StartAsync(api, "w@2.service");
        await StartAsync(api, "db.service", new("X-Fleet", "Sticky", "true"), new("X-Fleet", "MachineID", IdOf(worker)));
        var (here, there) = (_nodes[first].Unitd.Manager, _nodes[worker].Unitd.Manager);
        await Eventually.IsTrueAsync(
            () => there.IsActive("db.service") && (there.IsActive("w@1.service") || there.IsActive("w@2.service")), "no units");
        var (moving, failed) = there.IsActive("w@1.service") ? ("w@1.service", "w@2.service") : ("w@2.service", "w@1.service");
        await Eventually.IsTrueAsync(() => here.IsActive(failed), "the other instance does not run");
        here.Become(failed, "failed", "failed");
        await UntilAsync(async () => (await api.FindStatesAsync(failed, Cancel)).Any(state => state.ActiveState == "failed"));

        var refused = await RunAsync(first, $"remove {IdOf(worker)}");
        Assert.Equal((1, true), (refused.Code, there.IsActive(moving)));
        Assert.Contains("db.service has Sticky=true", refused.Error, StringComparison.Ordinal);
        var forced = await RunAsync(first, $"remove {IdOf(worker)} --force");

        Assert.True(forced.Code == 0, forced.Error);
        Assert.Equal((true, false, false), (here.IsActive(moving), there.IsActive("db.service"), here.IsActive("db.service")));
    }

    [Fact]
    [SlowTest]
    public async Task A_removal_keeps_the_quorum_and_takes_a_dead_member()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var second = await _nodes.JoinAsync(first, "b");
        var dead = await _nodes.JoinAsync(first, "c");
        await _nodes.StopAsync(dead);

        Assert.Contains("survives no further loss", (await RunAsync(first, "invite")).Error, StringComparison.Ordinal);
        Assert.Contains("etcd needs", (await RunAsync(first, $"remove {IdOf(second)}")).Error, StringComparison.Ordinal);
        Assert.Contains("no machine has", (await RunAsync(first, $"remove {IdOf(dead)[..7]}")).Error, StringComparison.Ordinal);
        Assert.Contains("cannot remove itself", (await RunAsync(first, $"remove {IdOf(first)}")).Error, StringComparison.Ordinal);
        var removal = await RunAsync(first, $"remove {IdOf(dead)}");

        Assert.True(removal.Code == 0, removal.Error);
        using var store = StoreOf(first);
        Assert.Equal(["a", "b"], (await store.Members!.ListAsync(Cancel)).Select(member => member.Name).Order());

        // The dead machine returns, learns of its removal, and ends.
        await using var unitd = new MemoryUnitd(Path.Combine(dead.DataDirectory, "unitd"));
        var log = new SharedText();
        await NodeCommand.RunAsync(Context(TextWriter.Null, log), dead, Cancel).Soon();
        Assert.Contains("removed from the cluster", log.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    [SlowTest]
    public async Task A_removal_can_be_repeated_after_a_failure_at_each_step()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var second = await _nodes.JoinAsync(first, "b");
        await StartUnitAsync(first, "w@1.service");
        await StartUnitAsync(first, "w@2.service");
        await Eventually.IsTrueAsync(() => Runs(second) == 1 && Runs(first) == 1, "the units are not spread");

        foreach (string step in (string[])["Moving w@", "has stopped its units", "removed member", "replaced the key", "Removed "])
        {
            using var failing = new FailingWriter(step);
            string[] words = ["coreutil", "node", "remove", IdOf(second), "--data-dir", first.DataDirectory];
            Assert.Equal((step, 1), (step, await Multicall.RunAsync(AppletTable.All, Context(failing, failing), words, Cancel)));
        }

        await SucceedAsync(RunAsync(first, $"remove {IdOf(second)}"));
        Assert.Matches(@"member\s+removed\s+revoked", await SucceedAsync(RunAsync(first, "list")));
        Assert.Equal((2, 0), (Runs(first), Runs(second)));

        int Runs(NodeRequest node) => Enumerable.Range(1, 2).Count(number => _nodes[node].Unitd.Manager.IsActive($"w@{number}.service"));
    }

    [Fact]
    [SlowTest]
    public async Task Only_the_removal_of_a_running_machine_waits_for_the_turn()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var running = await _nodes.JoinAsync(first, "r", isWorker: true);
        var dead = await _nodes.JoinAsync(first, "d", isWorker: true);
        await _nodes.StopAsync(dead);
        using var store = StoreOf(first);
        await store.Keys.SetAsync(store.Paths.Turn, "10.0.0.3", new(), Cancel);

        await SucceedAsync(RunAsync(first, $"remove {IdOf(dead)}"));
        var said = new SharedText();
        string[] words = ["coreutil", "node", "remove", IdOf(running), "--data-dir", first.DataDirectory];
        var removal = Multicall.RunAsync(AppletTable.All, Context(said, said), words, Cancel);
        await Eventually.IsTrueAsync(() => said.ToString().Contains("for the setup of 10.0.0.3", StringComparison.Ordinal), said.ToString);
        Assert.Equal(HostState.Present, (await store.Roster.ReadAsync(Cancel)).Hosts[IdOf(running)].State);
        await store.Keys.DeleteIfPresentAsync(store.Paths.Turn, Cancel);

        Assert.True(await removal == 0, said.ToString());
        Assert.Contains("as healthy as before", said.ToString(), StringComparison.Ordinal);
        var gate = await new GateStore(store.Keys, store.Paths).ReadAsync(Cancel);
        Assert.Equal((null, 0), (gate.Holder, gate.Baselines.Count));
    }

    [Fact]
    [SlowTest]
    public async Task A_member_that_etcdctl_removes_is_revoked_too()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var second = await _nodes.JoinAsync(first, "b");
        using var store = StoreOf(first);

        await store.Members!.RemoveAsync((await store.Roster.ReadAsync(Cancel)).Hosts[IdOf(second)].MemberId!, Cancel);

        await UntilAsync(async () => (await store.Roster.ReadAsync(Cancel)).Hosts[IdOf(second)].IsRemoved);
    }

    /// <summary>A member closes the connections of removed machines each second, so a request may lose its answer.</summary>
    private static async Task<int> AskAsRemovedAsync(EtcdHttpClient port)
    {
        int status = 0;
        await UntilAsync(async () => await Record.ExceptionAsync(AskAsync) is null);
        return status;

        async Task AskAsync() => status = (await port.SendAsync(new(HttpMethod.Get, "/v2/keys/"), Cancel)).Status;
    }

    private static Task StartAsync(FleetApiClient api, string unit, params UnitOption[] options) =>
        api.PutUnitAsync(unit, "launched", [new("Service", "ExecStart", "/a"), .. options], Cancel);

    /// <summary>Ends a command when it reports a step.</summary>
    private sealed class FailingWriter(string step) : StringWriter
    {
        public override void Write(string? value)
        {
            if (value?.Contains(step, StringComparison.Ordinal) == true)
            {
                throw new IOException("planned failure");
            }
        }
    }
}
