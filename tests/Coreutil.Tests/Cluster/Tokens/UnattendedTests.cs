using System.Text.Json.Nodes;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Cluster.Setup;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Tokens;

// setup(8): workers join with a reusable token, and machines leave by themselves.
public sealed class UnattendedTests : IAsyncDisposable
{
    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    public async Task A_worker_keeps_no_token_also_after_an_upgrade_and_can_repeat_its_command()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var target = TargetOf(await SucceedAsync(RunAsync(first, "token create")));
        var worker = _nodes.Request("w") with { Join = target };
        await PrepareAndSearchAsync();
        await SucceedAsync(RunAsync(first, $"token revoke {WorkerToken.IdOf(target.Token.Secret)}"));
        await PrepareAndSearchAsync();

        // Release 0.4.0 has written this.
        string stored = $"{worker.DataDirectory}/cluster/token";
        await File.WriteAllTextAsync(stored, $"{target.Token}", Cancel);
        await _nodes.StartAsync(worker);
        await Eventually.IsTrueAsync(() => !HasToken(stored), "the plain token stays");

        async Task PrepareAndSearchAsync()
        {
            await PrepareAsync(worker);
            Assert.DoesNotContain(Directory.GetFiles(worker.DataDirectory, "*", SearchOption.AllDirectories), HasToken);
        }

        bool HasToken(string file) => File.ReadAllText(file).Contains(target.Token.Secret, StringComparison.Ordinal);
    }

    [Fact]
    [SlowTest]
    public async Task One_token_admits_five_workers_at_once_until_it_is_revoked()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var created = JsonNode.Parse(await SucceedAsync(RunAsync(first, "token create --ttl 1h -o json")))!;
        var target = JoinTarget.Parse($"{created["join"]}", $"{created["token"]}")!;
        NodeRequest[] workers = [.. Enumerable.Range(1, 5).Select(number => _nodes.Request($"w{number}") with { Join = target })];
        await StartUnitAsync(first, "inner.service", new("X-Fleet", "Global", "true"), new("X-Fleet", "MembersOnly", "true"));
        await StartUnitAsync(first, "all.service", new UnitOption("X-Fleet", "Global", "true"));

        await Task.WhenAll(workers.Select(_nodes.StartAsync));

        await Task.WhenAll(workers.Select(worker => _nodes.UntilActiveAsync(worker, "all.service")));
        await _nodes.UntilActiveAsync(first, "inner.service");
        Assert.DoesNotContain(workers, worker => _nodes[worker].Unitd.Manager.IsActive("inner.service"));
        Assert.DoesNotContain(workers, worker => File.Exists($"{worker.DataDirectory}/cluster/authority.pem"));
        using var store = StoreOf(first);
        var keys = await store.Keys.ListFilesAsync(store.Paths.Root, Cancel);
        Assert.DoesNotContain(keys, key => $"{key.Key} {key.Value}".Contains(target.Token.Secret, StringComparison.Ordinal));
        Assert.Empty((await store.Roster.ReadAsync(Cancel)).TokensAt(TimeProvider.System.GetUtcNow().AddHours(1)));
        Assert.Contains($"{created["id"]}", await SucceedAsync(RunAsync(first, "token list")), StringComparison.Ordinal);
        Assert.Equal(1, (await RunAsync(workers[0], "token create")).Code);
        Assert.Equal(1, (await RunAsync(workers[0], $"token revoke {created["id"]}")).Code);

        await SucceedAsync(RunAsync(first, $"token revoke {created["id"]}"));
        await UntilAsync(async () => await HostProbe.AskAsync(target.Url, Cancel) == PortState.Closed);
        var invitation = JsonNode.Parse(await SucceedAsync(RunAsync(first, "invite -o json")))!;
        Assert.Equal($"{target}", $"{invitation[0]!["join"]}");
        await RefuseStartAsync(_nodes.Request("late") with { Join = target }, "the token is unknown or has expired");
    }

    [Fact]
    [SlowTest]
    public async Task A_wrong_or_revoked_token_is_refused_while_another_one_is_valid()
    {
        const string Refusal = "the token is unknown or has expired";
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var valid = TargetOf(await SucceedAsync(RunAsync(first, "token create")));
        var created = JsonNode.Parse(await SucceedAsync(RunAsync(first, "token create -o json")))!;
        var revoked = JoinTarget.Parse($"{created["join"]}", $"{created["token"]}")!;
        var wrong = valid with { Token = valid.Token with { Secret = JoinToken.MakeSecret() } };
        await SucceedAsync(RunAsync(first, $"token revoke {created["id"]}"));

        await RefuseStartAsync(_nodes.Request("wrong") with { Join = wrong }, Refusal);
        await RefuseStartAsync(_nodes.Request("revoked") with { Join = revoked }, Refusal);
        await _nodes.StartAsync(_nodes.Request("valid") with { Join = valid });
    }

    [Fact]
    public async Task A_join_waits_for_a_member_that_restarts()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var target = TargetOf(await SucceedAsync(RunAsync(first, "token create"))) with { Patience = Eventually.Timeout };
        await _nodes.StopAsync(first);
        var worker = _nodes.Request("w") with { Join = target };
        var (told, time) = (new SharedText(), TimeProvider.System);

        var waiting = JoinSteps.WaitForNetworkAsync(new(target, null, null), new(worker.DataDirectory), told.WriteLine, time, Cancel);
        var joining = new NodeMember(worker).PrepareAsync(told.WriteLine, time, Cancel);
        await Eventually.IsTrueAsync(() => $"{told}".Contains("trying again", StringComparison.Ordinal), told.ToString);
        Assert.False(waiting.IsCompleted);
        await _nodes.StartAsync(first);

        await Task.WhenAll(waiting, joining);
    }

    [Fact]
    [SlowTest]
    public async Task A_token_outlasts_its_member_and_a_machine_that_has_left_returns_only_with_force()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        Assert.Contains("the last one cannot leave", (await RunAsync(first, "leave")).Error, StringComparison.Ordinal);
        var second = await _nodes.JoinAsync(first, "b");
        var worker = _nodes.Request("w") with { Join = TargetOf(await SucceedAsync(RunAsync(first, "token create --app *"))) };
        await SucceedAsync(RunAsync(first, "leave"));
        Assert.Equal(0, await _nodes[first].Running.Soon());

        await _nodes.StartAsync(worker);
        await StartUnitAsync(second, "db.service", new("X-Fleet", "Sticky", "true"), new("X-Fleet", "MachineID", IdOf(worker)));
        await _nodes.UntilActiveAsync(worker, "db.service");
        var refused = await RunAsync(worker, "leave");
        Assert.Equal((1, true), (refused.Code, refused.Error.Contains("db.service has Sticky=true", StringComparison.Ordinal)));
        Assert.EndsWith("and revoked its key.\n", await SucceedAsync(RunAsync(worker, "leave --force")), StringComparison.Ordinal);
        Assert.False(_nodes[worker].Unitd.Manager.IsActive("db.service"));
        await _nodes.StopAsync(worker);

        await SucceedAsync(RunAsync(worker, "leave"));
        await RefuseStartAsync(worker, "this machine has left its cluster");
        await _nodes.UntilActiveAsync(await _nodes.StartAsync(worker with { IsForced = true }), "db.service");
    }

    [Fact]
    [SlowTest]
    public async Task A_removal_names_the_token_with_which_the_worker_can_return()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = _nodes.Request("w") with { Join = TargetOf(await SucceedAsync(RunAsync(first, "token create"))) };
        await StartUnitAsync(first, "all.service", new UnitOption("X-Fleet", "Global", "true"));
        await _nodes.UntilActiveAsync(await _nodes.StartAsync(worker), "all.service");
        string id = WorkerToken.IdOf(worker.Join.Token.Secret);
        var changes = await ProgramRun.OfAsync($"fleetctl --endpoint {NodeRequest.FleetSocketIn(first.DataDirectory)} history --changes");
        Assert.Matches($@"token:{id}\s+join\s+-\s+{IdOf(worker)[..8]}", changes.Output);
        var removal = await RunAsync(first, $"remove {IdOf(worker)}");
        Assert.Equal(0, removal.Code);
        Assert.Contains($"run 'coreutil node token revoke {id}'", removal.Error, StringComparison.Ordinal);
        await _nodes.StopAsync(worker);

        await _nodes.UntilActiveAsync(await _nodes.StartAsync(worker with { IsForced = true }), "all.service");
    }

    [Fact]
    public async Task A_copy_of_a_running_worker_cannot_move_and_joins_with_a_new_ID()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var target = TargetOf(await SucceedAsync(RunAsync(first, "token create")));
        await StartUnitAsync(first, "all.service", new UnitOption("X-Fleet", "Global", "true"));
        var original = await _nodes.StartAsync(_nodes.Request("w") with { Join = target });
        await _nodes.UntilActiveAsync(original, "all.service");
        var copy = _nodes.Request("c") with { Join = target };
        Directory.CreateDirectory($"{copy.DataDirectory}/cluster");
        foreach (string file in Directory.GetFiles($"{original.DataDirectory}/cluster").Append($"{original.DataDirectory}/machine-id"))
        {
            File.Copy(file, file.Replace(original.DataDirectory, copy.DataDirectory, StringComparison.Ordinal), overwrite: true);
        }

        await RefuseStartAsync(copy, "so this one is a copy");
        await File.WriteAllTextAsync($"{copy.DataDirectory}/machine-id", new string('c', 32), Cancel);
        await _nodes.UntilActiveAsync(await _nodes.StartAsync(copy with { IsForced = true }), "all.service");

        using var store = StoreOf(first);
        Assert.Equal(3, (await store.Roster.ReadAsync(Cancel)).Hosts.Values.DistinctBy(host => host.Key).Count());
    }

    [Fact]
    public async Task A_token_needs_a_sound_time_and_consent_with_an_external_etcd()
    {
        var node = _nodes.Request("a");
        await PrepareAsync(node);
        ExternalEtcd.Save(new($"http://127.0.0.1:{node.Member.Port}"), new ClusterDirectory(node.DataDirectory).EtcdDirectory);

        Assert.Equal(2, (await RunAsync(node, "token create --ttl 30d")).Code);
        Assert.Equal(2, (await RunAsync(node, "token create --ttl 0s")).Code);
        Assert.Equal(2, (await RunAsync(node, "token create --ttl 8761h")).Code);
        Assert.Contains("add --allow-root", (await RunAsync(node, "token create")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_daemon_of_setup_leaves_the_port_to_an_invitation_and_takes_it_back()
    {
        var node = await _nodes.StartAsync(_nodes.Request("a"));
        var place = NodeRequest.PlaceIn(node.DataDirectory);
        var (time, port) = (TimeProvider.System, new Uri($"https://127.0.0.1:{node.Member.JoinPort}"));
        using var store = StoreOf(node);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);

        // The token names another machine than the node, which would serve it too.
        var roster = new RosterWatch(place.Files.Roster! with { Own = store.Own with { Id = "other" } });
        await store.Roster.AddAsync(new("ab", DateTimeOffset.MaxValue, ["other"]), TimeSpan.FromHours(1), Cancel);
        var running = Task.WhenAll(
            roster.RunAsync(store.Keys, store.Http, store.Paths, time, stop.Token),
            SetupTokens.RunAsync(place, roster, NullLogger.Instance, time, stop.Token));
        await UntilPortIsAsync(PortState.Open);

        FileStream? claim = null;
        await Eventually.IsTrueAsync(() => (claim ??= SetupTokens.TryClaimPort(place.Files)) is not null, "the daemon keeps the claim");
        await UntilPortIsAsync(PortState.Closed);
        await claim!.DisposeAsync();
        await UntilPortIsAsync(PortState.Open);

        await stop.CancelAsync();
        await running.EndAsync();

        Task UntilPortIsAsync(PortState state) => UntilAsync(async () => await HostProbe.AskAsync(port, Cancel) == state);
    }

    [Fact]
    public async Task A_revocation_ends_only_the_token_that_it_names()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        string[] ids = [await CreateAsync("1h"), await CreateAsync("2h"), await CreateAsync("3h")];

        await SucceedAsync(RunAsync(first, $"token revoke {ids[1]}"));

        Assert.Equal(1, (await RunAsync(first, $"token revoke {ids[1]}")).Code);
        var listed = JsonNode.Parse(await SucceedAsync(RunAsync(first, "token list -o json")))!.AsArray();
        Assert.Equal([ids[0], ids[2]], listed.Select(token => $"{token!["id"]}"));

        async Task<string> CreateAsync(string life) =>
            WorkerToken.IdOf(TargetOf(await SucceedAsync(RunAsync(first, $"token create --ttl {life}"))).Token.Secret);
    }
}
