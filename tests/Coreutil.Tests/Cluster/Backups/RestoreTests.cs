using System.Globalization;
using Coreutil.Applets.Node;
using Coreutil.Cluster;
using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Tests.Etcd.Server;
using Coreutil.Units.Files;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Backups;

// coreutil node backup and restore, with real members and TLS.
public sealed class RestoreTests : IAsyncDisposable
{
    private const string Unit = "a.service";

    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string Backups => Path.Combine(_nodes.Directory, "backups");

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task A_new_machine_opens_secrets_with_a_replaced_key_and_dismisses_members_that_the_backup_does_not_know()
    {
        var first = await StartWithSecretAsync();
        var worker = await _nodes.JoinAsync(first, "w", isWorker: true);
        Assert.Contains("this machine is a worker", (await RunAsync(worker, "backup")).Error, StringComparison.Ordinal);
        await SucceedAsync(RunAsync(first, $"remove {IdOf(worker)}"));
        await SucceedAsync(RunAsync(first, $"backup {Backups}"));
        var later = await _nodes.JoinAsync(first, "b");
        var fresh = _nodes.Request("new");

        await RefuseAsync(RestoreAsync(fresh, Backups), $"still has its quorum, says the member at {first.Member.PeerUrl}");
        await Task.WhenAll(_nodes.StopAsync(first), _nodes.StopAsync(later));
        string report = await SucceedAsync(RestoreAsync(fresh, Backups));
        await _nodes.StartAsync(fresh);

        Assert.Contains("Forgot the member 127.0.0.1, and revoked its key.\n", report, StringComparison.Ordinal);
        await UntilActiveAsync(fresh);
        using var store = StoreOf(fresh);
        Assert.Equal([IdOf(fresh)], (await store.Roster.ReadAsync(Cancel)).Members.Select(member => member.Id));

        // Each old member ends when it is told, and does not start again.
        foreach (var old in (NodeRequest[])[first, later])
        {
            await _nodes.StartAsync(old);
            Assert.Equal(0, await _nodes[old].Running.Soon());
            var error = new SharedText();
            Assert.Equal(1, await NodeCommand.RunAsync(Context(TextWriter.Null, error), old, Cancel).Soon());
            Assert.Contains("the cluster was restored without it", error.ToString(), StringComparison.Ordinal);
            Assert.Contains($"the old member at {old.Member.PeerUrl} has answered", _nodes[fresh].Log.ToString(), StringComparison.Ordinal);
        }
    }

    [Fact]
    [SlowTest]
    public async Task The_survivor_keeps_its_workers_names_sticky_units_and_takes_the_old_member_back()
    {
        var first = await StartWithSecretAsync();
        var second = await _nodes.JoinAsync(first, "b");
        var worker = await _nodes.JoinAsync(first, "w", isWorker: true);
        await StartUnitAsync(first, "db.service", new("X-Fleet", "Sticky", "true"), new("X-Fleet", "MachineID", IdOf(second)));
        await UntilActiveAsync(second, "db.service");
        await RefuseAsync(RestoreAsync(first), "stop it first");
        await Task.WhenAll(_nodes.StopAsync(second), _nodes.StopAsync(first));

        string report = await SucceedAsync(RestoreAsync(first));
        await _nodes.StartAsync(first);

        Assert.Contains("The worker 127.0.0.1 keeps its units, and should", report, StringComparison.Ordinal);
        Assert.Contains("db.service is sticky, and waits until 127.0.0.1 is back", report, StringComparison.Ordinal);
        Assert.Equal(2, DataDirectoryBackup.ReadMembers(MoveKeptData(first), "").Length);
        await StartUnitAsync(first, "w.service", new("X-Fleet", "Credential", "password"), new("X-Fleet", "MachineID", IdOf(worker)));
        await UntilActiveAsync(worker, "w.service");

        await _nodes.StartAsync(second with { Join = await InviteAsync(first), IsForced = true });
        await UntilActiveAsync(second, "db.service");
        await Eventually.IsTrueAsync(() => !Directory.Exists($"{first.DataDirectory}/cluster/old-members"), "the old key stays");
        Assert.False(_nodes[second].Running.IsCompleted);
    }

    [Fact]
    [SlowTest]
    public async Task A_forced_restore_ends_the_old_cluster_and_starts_no_unit_of_a_stranded_worker()
    {
        var first = await StartWithSecretAsync();
        var worker = await _nodes.JoinAsync(first, "w", isWorker: true);
        await StartUnitAsync(first, "w.service", new UnitOption("X-Fleet", "Conflicts", Unit));
        await UntilActiveAsync(worker, "w.service");
        await SucceedAsync(RunAsync(first, $"backup {Backups}"));
        var fresh = _nodes.Request("new");

        string report = await SucceedAsync(RestoreAsync(fresh, $"{Backups} --force"));
        Assert.Equal(0, await _nodes[first].Running.Soon());
        await _nodes.StartAsync(fresh);
        await UntilActiveAsync(fresh);

        Assert.Contains("The worker 127.0.0.1 must join again", report, StringComparison.Ordinal);
        using var api = ApiOf(fresh);
        Assert.Equal(IdOf(worker), (await api.FindUnitAsync("w.service", Cancel))!.MachineId);
        var lost = Assert.Single((await api.FindAbsencesAsync(Cancel))!.Machines);
        Assert.Equal((IdOf(worker), "127.0.0.1"), (lost.Id, lost.PrimaryIp));

        // The advice of the restore works without a removal.
        await _nodes.StopAsync(worker);
        await _nodes.StartAsync(worker with { Join = await InviteAsync(fresh, isWorker: true), IsForced = true });
        await UntilActiveAsync(worker, "w.service");
    }

    [Fact]
    public async Task A_backup_of_another_cluster_needs_force_and_a_damaged_one_changes_nothing()
    {
        var (first, other) = (await StartWithSecretAsync(), await _nodes.StartAsync(_nodes.Request("other")));
        string backup = (await SucceedAsync(RunAsync(first, $"backup {Backups}"))).TrimEnd();
        await Task.WhenAll(_nodes.StopAsync(first), _nodes.StopAsync(other));
        await RefuseAsync(RunAsync(first, $"backup {Backups} --keep 1"), "etcd must run and have a quorum");
        long seconds = long.Parse(await File.ReadAllTextAsync($"{first.DataDirectory}/last-backup", Cancel), CultureInfo.InvariantCulture);
        Assert.Equal(Backup.Open(backup).Manifest!.Time.ToUnixTimeSeconds(), seconds);
        string[] before = PrivateFiles.List(other.DataDirectory);

        await RefuseAsync(RestoreAsync(other, Backups), "is from another cluster than this machine");
        await RefuseAsync(RestoreAsync(other, $"{Backups}/none"), "no such file or directory");
        await RefuseAsync(RestoreAsync(_nodes.Request("empty")), "has no data of a member");
        await File.AppendAllTextAsync(Directory.GetFiles($"{backup}/member/snap").Single(), "x", Cancel);
        await RefuseAsync(RestoreAsync(other, $"{Backups} --force"), ".snap has a wrong checksum");

        Assert.Equal(before, PrivateFiles.List(other.DataDirectory));
    }

    [Fact]
    [SlowTest]
    public async Task A_backup_of_etcdctl_is_restored_and_its_closed_secrets_are_named()
    {
        var first = await StartWithSecretAsync();
        await SucceedAsync(ProgramRun.OfAsync($"etcdctl backup --from {first.Member.RootSocket.OriginalString} {Backups}"));
        await _nodes.StopAsync(first);

        string onNew = await SucceedAsync(RestoreAsync(_nodes.Request("new"), Backups));
        string onOld = await SucceedAsync(RestoreAsync(first, Backups));

        Assert.Contains("set them again with 'fleetctl secret set': password\n", onNew, StringComparison.Ordinal);
        Assert.DoesNotContain("password", onOld, StringComparison.Ordinal);
        await UntilActiveAsync(await _nodes.StartAsync(first));
    }

    [Fact]
    [SlowTest]
    public async Task A_restore_can_be_repeated_after_each_of_its_renames()
    {
        var node = await StartWithSecretAsync();
        await _nodes.StopAsync(node);
        var machine = ThisMachine.OfNode(node);
        string keys = machine.Files.Location;
        Action<RestorePlan>[] renames =
        [
            plan => Directory.Move($"{machine.Store.DataDirectory}/member", plan.KeptStore!),
            plan => machine.Store.Replace(plan.KeptStore),
            plan => Directory.Move(keys, plan.KeptKeys!),
            _ => Directory.Move($"{node.DataDirectory}/restoring/cluster", keys),
        ];
        for (int done = 0; done <= renames.Length; done++)
        {
            var steps = new RestoreSteps(machine, StopUnlessPlanned, _ => { }, null, TimeProvider.System);
            await Assert.ThrowsAsync<OperationCanceledException>(() => steps.RunAsync(new(null, IsForced: false), Cancel));
            var plan = RestorePlan.Read(node.DataDirectory)!;
            Array.ForEach(renames[..done], rename => rename(plan));
            if (done < renames.Length)
            {
                await RefuseAsync(RunAsync(node, $"--port {node.Member.Port}"), "a restore was interrupted");
            }

            string report = await SucceedAsync(RestoreAsync(node));
            Assert.Contains($"is in {plan.KeptStore} and {plan.KeptKeys}.", report, StringComparison.Ordinal);
        }

        await UntilActiveAsync(await _nodes.StartAsync(node));

        Task StopUnlessPlanned(CancellationToken cancel) =>
            RestorePlan.Read(node.DataDirectory) is null ? Task.CompletedTask : throw new OperationCanceledException();
    }

    [Fact]
    [SlowTest]
    public async Task Protection_reaches_a_new_member_and_survives_a_restore_which_ends_the_tokens()
    {
        var first = _nodes.Request("a");
        new ClusterDirectory(first.DataDirectory).Protection = new(["/config"], TimeSpan.FromSeconds(7));
        var second = await _nodes.JoinAsync(await _nodes.StartAsync(first), "b");
        await CheckProtectionAsync(second);
        await SucceedAsync(RunAsync(second, "token create"));
        await SucceedAsync(RunAsync(second, $"backup {Backups}"));
        await Task.WhenAll(_nodes.StopAsync(first), _nodes.StopAsync(second));
        var fresh = _nodes.Request("new");

        string report = await SucceedAsync(RestoreAsync(fresh, Backups));

        await CheckProtectionAsync(await _nodes.StartAsync(fresh));
        Assert.Contains("Revoked the tokens", report, StringComparison.Ordinal);
        Assert.Equal("[]\n", await SucceedAsync(RunAsync(fresh, "token list -o json")));

        static async Task CheckProtectionAsync(NodeRequest node)
        {
            var write =
                await ProgramRun.OfAsync($"etcdctl --no-sync --timeout 1m --endpoint {node.AdvertisedClientUrls[0]} set /config/a 1");
            Assert.Contains("/config is protected", write.Error, StringComparison.Ordinal);
            Assert.True(new NodeMember(node).ReadFleetConfig() is { Fence: true, FenceMargin.TotalSeconds: 7 });
        }
    }

    [Fact]
    [SlowTest]
    public async Task A_restore_that_fails_before_its_plan_replaces_nothing_and_can_be_repeated()
    {
        var node = await StartWithSecretAsync();
        await _nodes.StopAsync(node);
        string[] before = PrivateFiles.List(node.DataDirectory);
        var machine = ThisMachine.OfNode(node);
        RestoreSteps[] failing =
        [
            new(machine, _ => Task.CompletedTask, _ => throw new IOException("after the checks"), null, TimeProvider.System),
            new(machine, _ => throw new IOException("after the keys"), _ => { }, null, TimeProvider.System),
            new(machine, cancel => File.WriteAllTextAsync(machine.Store.Staged, "in the way", cancel), _ => { }, null, TimeProvider.System),
        ];

        foreach (var steps in failing)
        {
            Assert.NotNull(await Record.ExceptionAsync(() => steps.RunAsync(new(null, IsForced: false), Cancel)));
            Assert.Equal(before, PrivateFiles.List(node.DataDirectory));
        }

        await SucceedAsync(RestoreAsync(node));
        await UntilActiveAsync(await _nodes.StartAsync(node));
    }

    [Fact]
    public async Task A_log_in_a_directory_of_its_own_is_replaced_and_kept()
    {
        await using var member = new LoneMember();
        var store = new StoreFiles(member.Data, $"{member.Root}/log");
        var config = member.Config with { WalDirectory = store.WalDirectory };
        await member.StartAsync(config);
        await member.SetAsync("/a", "saved");
        DataDirectoryBackup.Copy(store.DataDirectory, store.WalDirectory, store.Staged, "");
        await member.SetAsync("/a", "later");
        await member.StartAsync(member.Config with { DataDirectory = store.Staged, ForcesNewCluster = true });
        await member.StopAsync();
        string kept = store.ChooseKeptPath()!;

        store.Replace(kept);

        await member.StartAsync(config);
        Assert.Equal("saved", (await member.Keys.GetAsync("/a", new(), Cancel)).Node.Value);
        Directory.Move(kept, $"{member.Root}/member");
        await member.StartAsync(config with { DataDirectory = member.Root, WalDirectory = $"{member.Root}/member/wal-dir" });
        Assert.Equal("later", (await member.Keys.GetAsync("/a", new(), Cancel)).Node.Value);
    }

    private static Task<ProgramRun> RestoreAsync(NodeRequest node, string arguments = "") =>
        RunAsync(node, $"restore --name {node.Member.Name} --address 127.0.0.1 --port {node.Member.Port} {arguments}".TrimEnd());

    private static async Task RefuseAsync(Task<ProgramRun> running, string reason)
    {
        var run = await running.Soon();
        Assert.Contains(reason, run.Error, StringComparison.Ordinal);
        Assert.Equal(1, run.Code);
    }

    /// <summary>Makes a data directory of the data that a restore has replaced.</summary>
    private string MoveKeptData(NodeRequest node)
    {
        Directory.Move($"{node.DataDirectory}/etcd/member.before-restore", $"{_nodes.Directory}/member");
        return _nodes.Directory;
    }

    private Task UntilActiveAsync(NodeRequest node, string unit = Unit) => _nodes.UntilActiveAsync(node, unit);

    private async Task<NodeRequest> StartWithSecretAsync()
    {
        var node = await _nodes.StartAsync(_nodes.Request("a"));
        using var api = ApiOf(node);
        await api.UntilServingAsync(_ => true);
        await api.Secrets.StoreSecretAsync("password", new([7]), Cancel);
        await StartUnitAsync(node, Unit, new UnitOption("X-Fleet", "Credential", "password"));
        await UntilActiveAsync(node);
        return node;
    }
}
