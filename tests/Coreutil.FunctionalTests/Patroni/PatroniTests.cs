using System.Globalization;

namespace Coreutil.FunctionalTests.Patroni;

/// <summary>
/// Patroni keeps one PostgreSQL of a cluster as the primary. A key with a TTL contains its name. The tests ask PostgreSQL itself which server accepts writes.
/// </summary>
public sealed class PatroniTests(ITestOutputHelper output)
{
    [Fact]
    public async Task The_primary_stays_when_etcd_changes_its_leader_restarts_or_loses_a_machine()
    {
        await using var cluster = await PatroniCluster.StartAsync();
        int primary = await cluster.PrimaryAsync();
        var leader = await cluster.Etcd.LeaderAsync();
        await leader.EndAsync("KILL");
        await cluster.UntilWrittenAsync(machine => machine == primary);
        leader.Start();
        await cluster.Etcd.UntilHealthyAsync();

        foreach (var member in cluster.Etcd.Members)
        {
            await member.EndAsync("TERM");
            member.Start();
            await cluster.Etcd.UntilHealthyAsync();
        }

        await cluster.Etcd.Network.IsolateAsync((primary + 1) % cluster.Etcd.Members.Count);
        await Task.Delay(cluster.LongerThanTheLock, TestContext.Current.CancellationToken);
        await cluster.Etcd.Network.HealAsync();

        await cluster.CheckRowsAsync();
        Assert.Equal(0, cluster.Promotions);
        output.WriteLine($"{cluster.Acknowledged.Count} rows, one primary");
    }

    [Fact]
    [Repetitions]
    public async Task A_primary_on_an_isolated_frozen_or_killed_machine_is_replaced_once()
    {
        Repetition.LeaveToLongRun();
        await using var cluster = await PatroniCluster.StartAsync();
        (Func<int, Task> Strike, Func<int, Task> End)[] faults =
        [
            (machine => cluster.Etcd.Network.IsolateAsync(machine), _ => cluster.Etcd.Network.HealAsync()),
            (machine => cluster.Etcd.Network.SignalAsync(machine, "STOP"), machine => cluster.Etcd.Network.SignalAsync(machine, "CONT")),
            (cluster.KillAsync, cluster.StartAgainAsync),
        ];
        foreach (var (strike, end) in faults)
        {
            int primary = await cluster.PrimaryAsync();
            await strike(primary);
            await cluster.UntilWrittenAsync(machine => machine != primary);
            await end(primary);
        }

        await cluster.CheckRowsAsync();
        Assert.Equal(faults.Length, cluster.Promotions);
        output.WriteLine($"{cluster.Acknowledged.Count} rows, {cluster.Promotions} failovers");
    }

    [Fact]
    [Repetitions]
    public async Task The_machines_move_to_the_v3_API_one_at_a_time_without_a_failover()
    {
        Repetition.LeaveToLongRun();

        // The lock must outlast a restart of Patroni, which takes many seconds on a busy machine.
        await using var cluster = await PatroniCluster.StartAsync(lockSeconds: 20);
        int primary = await cluster.PrimaryAsync();
        Assert.Equal(0, (await Cluster.TestCluster.CtlAsync(cluster.Etcd.Members[0], "enable-v3")).ExitCode);
        using var v3 = new V3Client(cluster.Etcd.Members[0].ClientUrl);

        // The primary moves between its standbys, so that each mode has to follow a leader of the other one.
        foreach (int machine in (int[])[(primary + 1) % 3, primary, (primary + 2) % 3])
        {
            await cluster.MoveToV3Async(machine);
            string key = machine == primary ? "leader" : $"members/{cluster.Etcd.Members[machine].Name}";
            await cluster.Etcd.UntilAsync(
                async () => await v3.GetAsync($"/service/main/{key}") is { Lease: not 0 }, TimeSpan.FromSeconds(30), $"{key} has no lease");
            await Task.Delay(cluster.LongerThanTheLock, TestContext.Current.CancellationToken);
            await cluster.UntilWrittenAsync(writer => writer == primary);
        }

        Assert.Equal(0, cluster.Promotions);
        await cluster.PrimaryAsync();
        await cluster.KillAsync(primary);
        await cluster.UntilWrittenAsync(writer => writer != primary);
        Assert.Null(AcknowledgedRow.FindSecondPrimary(cluster.Acknowledged));
        output.WriteLine($"{cluster.Acknowledged.Count} rows, and a failover only after the primary was killed");
    }

    // The check must be able to fail. A row is machine:timeline:called:returned.
    [Theory]
    [InlineData(false, "a:1:0:1 b:2:2:3 a:3:4:5")]
    [InlineData(false, "a:1:0:3 b:2:1:2")]          // the answer came later, but the call began before the other server was the primary
    [InlineData(true, "a:1:0:1 b:1:2:3")]           // two machines use the same timeline
    [InlineData(true, "a:1:0:1 b:2:2:3 a:1:4:5")]   // the old primary still accepts writes
    public void A_second_primary_is_detected(bool isFound, string history)
    {
        AcknowledgedRow[] rows =
        [
            .. history.Split(' ').Select(word => word.Split(':')).Select(part => new AcknowledgedRow(
                "row", part[0], Number(part[1]), Number(part[2]), Number(part[3]))),
        ];

        Assert.Equal(isFound, AcknowledgedRow.FindSecondPrimary(rows) is not null);

        static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
    }
}
