using System.Net;
using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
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
    public void The_nearest_mount_decides_about_programs(string directory, Level level)
    {
        const string Mounts = "a / ext4 rw 0 0\nb /var ext4 rw 0 0\nb /var ext4 rw,noexec 0 0\nc /var/my\\040cache ext4 rw 0 0\n";

        Assert.Equal(level, CheckRules.OfPrograms(directory, Mounts).Level);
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

    private static MemberView View() => new(new("a", "10.0.0.1", 2379, ""), default, "", Protection.None, []);
}
