using System.Net;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Cluster.Removal;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Checks;

// setup(8), "Check a machine".
public sealed class CheckTests : IAsyncDisposable
{
    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    public async Task The_check_finds_a_missing_backup_and_a_stopped_machine_from_both_sides()
    {
        var first = _nodes.Request("a");
        Assert.Equal(3, (await RunAsync(first, "check")).Code);
        var worker = await _nodes.JoinAsync(await _nodes.StartAsync(first), "w", isWorker: true);
        foreach (var node in (NodeRequest[])[first, worker])
        {
            await File.WriteAllTextAsync($"{node.DataDirectory}/container-engine", "none", Cancel);
        }

        Assert.Matches("warning +backup +this machine has made no backup", (await RunAsync(first, "check")).Output);
        await SucceedAsync(RunAsync(first, "backup"));
        Assert.Matches("ok +backup", (await RunAsync(first, "check")).Output);
        Assert.Matches("(?s)ok +cluster.*ok +version.*reaches this machine.*ok +clock", (await RunAsync(worker, "check")).Output);

        await _nodes.StopAsync(worker);
        var stopped = await RunAsync(worker, "check -o json");
        Assert.Equal(2, stopped.Code);
        Assert.Contains($"127.0.0.1 cannot connect to {worker.Member.ApiUrl.Authority}", stopped.Output, StringComparison.Ordinal);

        await _nodes.StopAsync(first);
        Assert.Matches($"this machine cannot connect to 127.0.0.1:{first.Member.PeerPort}", (await RunAsync(worker, "check")).Output);
    }

    [Theory]
    [InlineData(-60, "1m0s ahead of")]
    [InlineData(-2, "agrees")]
    [InlineData(9, "agrees")]
    [InlineData(15, "5s behind")]
    public void A_slow_answer_is_no_wrong_clock(int secondsThere, string text)
    {
        var sent = DateTimeOffset.UnixEpoch;

        Assert.Matches(text, CheckRules.OfClock(View() with { Time = sent.AddSeconds(secondsThere) }, sent, sent.AddSeconds(10)).Text);
    }

    [Theory]
    [InlineData("/var/cache/fleet", Level.Warning)]
    [InlineData("/variable", Level.Ok)]
    [InlineData("/var/my cache/a", Level.Ok)]
    [InlineData("/var", Level.Warning)]
    public void The_nearest_mount_decides_about_programs(string directory, Level level)
    {
        var mounts = MountEntry.Parse("""
            1 0 8:1 / / rw - ext4 a rw
            2 1 8:2 / /var rw - ext4 b rw
            3 2 8:2 / /var rw,noexec - ext4 b rw
            4 3 8:3 / /var/my\040cache rw - ext4 c rw
            """);

        Assert.Equal(level, CheckRules.OfPrograms(directory, mounts).Level);
    }

    [Fact]
    public void Each_problem_has_its_level()
    {
        var guarded = View() with { Protection = new(["/config"], null) };

        Assert.Equal(
            [Level.Critical, Level.Warning, Level.Ok], ((int[])[20, 29, 30]).Select(bits => CheckRules.OfSpace("/", 1L << bits).Level));
        Assert.Equal(Level.Critical, CheckRules.OfAddress(IPAddress.Loopback, isLocal: false, wasLocal: true, "node").Level);
        Assert.Equal(Level.Ok, CheckRules.OfAddress(IPAddress.Loopback, isLocal: false, wasLocal: false, "node").Level);
        Assert.Equal(Level.Critical, CheckRules.OfMachineId("a", "b").Level);
        Assert.Equal(Level.Warning, CheckRules.OfBackup(TimeSpan.FromDays(3), "node").Level);
        Assert.Equal(Level.Warning, CheckRules.OfVersion("n2", "").Level);
        Assert.Equal(Level.Warning, CheckRules.OfProtection(guarded, Protection.None, hasMember: true).Level);
        Assert.Equal(Level.Ok, CheckRules.OfProtection(guarded, Protection.None, hasMember: false).Level);
    }

    [Theory]
    [InlineData("", null, "")]
    [InlineData("", "vault", "member")]
    [InlineData("Backup=vault", null, "member worker")]
    public void Restic_is_missed_only_where_a_backup_needs_it(string setting, string? clusterSecret, string warned)
    {
        var unit = UnitText.Read($"[Service]\nExecStart=/a\nStateDirectory=db\n[X-Fleet]\nSticky=true\n{setting}\n");
        var job = Fleets.Job("db.service") with { Requirements = UnitText.ReadRequirements("db.service", unit) };
        MachineState[] machines =
        [
            new() { Id = "a", PublicIp = "member", IsMember = true },
            new() { Id = "b", PublicIp = "ready", IsMember = true, HasRestic = true },
            new() { Id = "c", PublicIp = "worker" },
        ];
        var cluster = Fleets.ClusterOf(machines, job, Fleets.Job("plain.service"));

        var results = MachineChecks.OfRestic(
            new() { Machines = cluster.Machines, Jobs = cluster.Jobs, ClusterBackupSecret = clusterSecret });

        Assert.Equal(warned, string.Join(' ', results.Select(result => result.Text.Split(' ')[0])));
    }

    [Theory]
    [InlineData("apt-get", "'apt-get install -y restic'")]
    [InlineData("dnf", "'dnf install -y restic'")]
    [InlineData("apk", "'apk add restic'")]
    [InlineData("unknown", "in /opt/bin")]
    [InlineData(null, "in /opt/bin")]
    public void The_advice_on_restic_fits_the_package_manager_that_the_machine_has_published(string? manager, string advice)
    {
        string published = RegistryJson.WriteMachine(new() { Id = "a", IsNative = true, PackageManager = manager });
        var cluster = Fleets.ClusterOf([RegistryJson.ReadMachine("a", published)! with { IsMember = true }]);

        var results = MachineChecks.OfRestic(new() { Machines = cluster.Machines, ClusterBackupSecret = "vault" });

        Assert.Matches(advice, Assert.Single(results).Text);
    }

    [Theory]
    [InlineData("late", "^Warning .*has not applied")]
    [InlineData("broken", "^Warning .*cannot filter")]
    [InlineData("outside the roster", "^Warning .*has not applied")]
    [InlineData("removed", "^Ok")]
    [InlineData("ending", "^Ok")]
    public void Private_ports_are_a_warning_while_a_running_machine_has_them_open(string kind, string expected)
    {
        var machine = Fleets.Machine("a") with
        {
            IsNative = true,
            PortFilter = new(Error: kind == "broken" ? "no nft" : null),
            LeavesWith = kind == "ending" ? [] : null,
        };
        var host = View().Member with { State = kind == "removed" ? HostState.Removed : HostState.Present };
        var roster = new Roster(kind == "outside the roster" ? [] : [host], isClosed: true) { PrivatePorts = new(IsOn: true, "") };
        var facts = new ClusterFacts(roster, new RegistrySnapshot { Machines = Fleets.ClusterOf([machine]).Machines }, Members: []);

        var result = Assert.Single(PortRules.Check(facts, "setup"));

        Assert.Matches(expected, $"{result.Level} {result.Text}");
        Assert.False(result.IsAdvice);
    }

    [Fact]
    public void A_machine_without_the_fence_of_the_others_is_warned()
    {
        var fenced = View() with { Protection = new([], TimeSpan.FromSeconds(10)) };

        Assert.Matches("lacks fencing", CheckRules.OfProtection(fenced, Protection.None, hasMember: false).Text);
        Assert.Equal(Level.Ok, CheckRules.OfProtection(fenced, fenced.Protection, hasMember: false).Level);
    }

    [Fact]
    public void The_worst_result_gives_the_summary_and_the_exit_code()
    {
        var output = new SharedText();
        CheckResult[] results = [new("disk", Level.Ok, ""), new("clock", Level.Warning, ""), new("ports", Level.Critical, "")];

        Assert.Equal(2, CheckCommand.Report(Context(output, TextWriter.Null), "setup", results, isJson: false));
        Assert.Matches("^CRITICAL: ports, clock\n", $"{output}");
    }

    private static MemberView View() => new(new("a", "10.0.0.1", 2379, ""), default, "", Protection.None, []);
}
