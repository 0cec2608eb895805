namespace Coreutil.FunctionalTests.Fleet;

/// <summary>Failures of the store, fleetd and the engine must not affect running units: their main processes stay the same.</summary>
public abstract class StaticStabilityTests(StoreKind store) : IDisposable
{
    private static readonly string[] _units = ["s@1.service", "s@2.service", "s@3.service", "s@4.service", "s@5.service", "s@6.service", "once.service", "all.service"];
    private readonly TemporaryDirectory _directory = new();

    public void Dispose()
    {
        _directory.Dispose();
        GC.SuppressFinalize(this);
    }

    [Fact]
    [Repetitions]
    public async Task No_outage_restarts_or_stops_a_unit()
    {
        Repetition.LeaveToLongRun(when: store == StoreKind.Etcd3);
        // A killed fleetd keeps its units only if it is back within the TTL, also on a busy machine.
        await using var cluster = await FleetCluster.StartAsync(_directory, store, machines: 3, "--agent-ttl=8s");
        await StartUnitsAsync(cluster);
        var before = await cluster.MainPidsAsync(_units);
        Assert.Equal(9, before.Count);
        string ranOnce = await File.ReadAllTextAsync(_directory["once"]);

        // Longer than the TTL: the registrations of all machines expire, and no machine can renew its own.
        await cluster.KillEtcdAsync();
        var refused = await cluster[0].FleetctlAsync("list-units");
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("fleet server unable to communicate with etcd", refused.Error, StringComparison.Ordinal);
        await Task.Delay(TimeSpan.FromSeconds(12));
        await cluster.StartEtcdAsync();
        await UntilAllRunAsync(cluster, before, "the outage of etcd");
        await cluster.PauseEtcdAsync(TimeSpan.FromSeconds(12));
        await UntilAllRunAsync(cluster, before, "the pause of etcd");

        // Each fleetd is killed once and stopped once, as in an upgrade. The first one leads or has led the engines.
        foreach (string signal in (string[])["KILL", "TERM"])
        {
            foreach (var machine in cluster.Machines)
            {
                Assert.Equal(signal == "KILL" ? 137 : 0, await machine.EndAsync(signal));
                await machine.StartAsync();
                await machine.UntilRegisteredAsync();
            }

            await UntilAllRunAsync(cluster, before, $"SIG{signal} of every fleetd");
        }

        // All fleetd processes stop for longer than the TTL. The first one to return must not move any unit.
        foreach (var machine in cluster.Machines)
        {
            await machine.EndAsync("KILL");
        }

        await Task.Delay(TimeSpan.FromSeconds(10));
        foreach (var machine in cluster.Machines)
        {
            await machine.StartAsync();
        }

        await UntilAllRunAsync(cluster, before, "a crash of all fleetd at once");

        // This check covers everything above: the unit that had finished was not started again.
        Assert.Equal(ranOnce, await File.ReadAllTextAsync(_directory["once"]));
    }

    [Fact]
    public async Task A_killed_fleetd_returns_at_once_and_another_one_with_its_ID_is_refused()
    {
        await using var cluster = await FleetCluster.StartAsync(_directory, store, machines: 1, "--agent-ttl=60s");
        await cluster[0].EndAsync("KILL");
        await cluster[0].StartAsync();
        await cluster[0].UntilRegisteredAsync();

        await using var impostor = new FleetMachine(_directory["impostor"], cluster[0].Id, cluster.Etcd);
        await impostor.StartAsync();
        await impostor.Process.UntilAsync(
            () => Task.FromResult(impostor.Log.Contains("is registered already", StringComparison.Ordinal)), TimeSpan.FromSeconds(20), "the second machine is not kept out");
    }

    [Fact]
    public async Task When_most_machines_vanish_no_unit_moves_until_an_operator_confirms_it()
    {
        await using var cluster = await FleetCluster.StartAsync(_directory, store, machines: 3);
        string unit = await cluster.WriteUnitAsync("a.service", "[Service]\nExecStart=/bin/sleep 1000\n\n[X-Fleet]\nMachineMetadata=number=2\nMachineMetadata=number=1\n");
        string other = await cluster.WriteUnitAsync("b.service", "[Service]\nExecStart=/bin/sleep 1000\n\n[X-Fleet]\nMachineMetadata=number=3\nMachineMetadata=number=1\nConflicts=a.service\n");
        Assert.Equal(0, (await cluster[0].FleetctlAsync("start", other)).ExitCode);
        Assert.Equal(0, (await cluster[0].FleetctlAsync("start", unit)).ExitCode);

        // The registrations of the two machines expire up to half a TTL apart. After the first one the engine must wait for the second. If only one machine
        // were lost, its unit would move to the first machine.
        string before = (await cluster[0].FleetctlAsync("list-unit-files", "--no-legend", "--full", "--fields=unit,target")).Output.Replace("/127.0.0.1", "", StringComparison.Ordinal);

        // One command stops both. On a busy host two commands can be so far apart that the second machine outlives the first.
        (await Published.SignalAsync("STOP", $"{cluster[1].Process.ProcessId}", $"{cluster[2].Process.ProcessId}")).Of("kill");
        await cluster[1].EndAsync("KILL");
        await cluster[2].EndAsync("KILL");
        await cluster[0].Process.UntilAsync(
            async () => (await cluster[0].FleetctlAsync("list-machines", "--no-legend")).Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length == 1,
            TimeSpan.FromSeconds(40),
            "the machines do not vanish");
        await Task.Delay(TimeSpan.FromSeconds(12));
        Assert.Equal(before, (await cluster[0].FleetctlAsync("list-unit-files", "--no-legend", "--full", "--fields=unit,target")).Output.Replace("/127.0.0.1", "", StringComparison.Ordinal));

        var forgotten = await cluster[0].FleetctlAsync("forget-machine", cluster[1].Id, cluster[2].Id);
        Assert.Equal((0, $"Forgot machine {cluster[1].Id}\nForgot machine {cluster[2].Id}\n"), (forgotten.ExitCode, forgotten.Output));
        await cluster[0].Process.UntilAsync(
            async () => !(await cluster[0].FleetctlAsync("list-unit-files", "--no-legend", "--full", "--fields=target")).Output.Contains(cluster[1].Id, StringComparison.Ordinal),
            TimeSpan.FromSeconds(30),
            "the units of the forgotten machines do not move");
    }

    [Fact]
    public async Task The_units_of_a_lost_machine_run_elsewhere_and_its_states_are_removed()
    {
        await using var cluster = await FleetCluster.StartAsync(_directory, store);
        string unit = await cluster.WriteUnitAsync("a.service", "[Service]\nExecStart=/bin/sleep 1000\n\n[X-Fleet]\nMachineMetadata=number=3\nMachineMetadata=number=2\n");
        Assert.Equal(0, (await cluster[0].FleetctlAsync("start", unit)).ExitCode);
        await cluster.UntilUnitsAsync([$"a.service {cluster[1].Id}/127.0.0.1 active"]);

        await cluster[1].EndAsync("KILL");
        await cluster.UntilUnitsAsync([$"a.service {cluster[2].Id}/127.0.0.1 active"]);

        // The machine returns, and detects that the unit now belongs to another machine.
        await cluster[1].StartAsync();
        await cluster[1].UntilRegisteredAsync();
        await cluster[1].Process.UntilAsync(async () => (await cluster[1].MainPidsAsync("a.service")).Count == 0, TimeSpan.FromSeconds(30), "the unit runs twice");
        await cluster.UntilUnitsAsync([$"a.service {cluster[2].Id}/127.0.0.1 active"]);
    }

    [Fact]
    public async Task A_fenced_machine_stops_its_movable_units_without_etcd_and_starts_them_with_it()
    {
        await using var cluster = await FleetCluster.StartAsync(_directory, store, machines: 2, "--fence=true", "--fence-margin=1s");
        string unit = await cluster.WriteUnitAsync("a.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        string all = await cluster.WriteUnitAsync("all.service", "[Service]\nExecStart=/bin/sleep 1000\n[X-Fleet]\nGlobal=true\n");
        Assert.Equal(0, (await cluster[0].FleetctlAsync("start", unit, all)).ExitCode);
        await UntilRunningAsync("all.service", copies: 2);
        var globals = await cluster.MainPidsAsync("all.service");

        await cluster.KillEtcdAsync();
        await UntilRunningAsync("a.service", copies: 0);
        await cluster.StartEtcdAsync();
        await UntilRunningAsync("a.service", copies: 1);

        Assert.Equal(globals, await cluster.MainPidsAsync("all.service"));

        Task UntilRunningAsync(string name, int copies) => cluster[0].Process.UntilAsync(
            async () => (await cluster.MainPidsAsync(name)).Count == copies, TimeSpan.FromSeconds(30), $"{name} has not {copies} copies");
    }

    private async Task StartUnitsAsync(FleetCluster cluster)
    {
        await cluster.WriteUnitAsync("s@.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        string once = await cluster.WriteUnitAsync("once.service", $"[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo ran >> {_directory["once"]}'\n");
        string all = await cluster.WriteUnitAsync("all.service", "[Service]\nExecStart=/bin/sleep 1000\n\n[X-Fleet]\nGlobal=true\n");
        var started = await cluster[0].FleetctlAsync(["start", .. Enumerable.Range(1, 6).Select(number => _directory[$"s@{number}.service"]), once, all]);
        Assert.True(started.ExitCode == 0, started.Output + started.Error);
        await cluster[0].Process.UntilAsync(async () => (await cluster.MainPidsAsync(_units)).Count == 9, TimeSpan.FromSeconds(30), "not all units run");
    }

    private static async Task UntilAllRunAsync(FleetCluster cluster, SortedDictionary<string, string> before, string after)
    {
        string[] lines = [];
        await cluster[0].Process.UntilAsync(
            async () =>
            {
                var listed = await cluster[0].FleetctlAsync("list-units", "--no-legend", "--full", "--fields=unit,machine,active");
                lines = [.. listed.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(line => line.EndsWith("\tactive", StringComparison.Ordinal))];
                var machines = await cluster[0].FleetctlAsync("list-machines", "--no-legend");
                return lines.Length == before.Count && machines.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length == 3;
            },
            TimeSpan.FromSeconds(60),
            $"after {after} the cluster does not show its {before.Count} units");

        // By this time the engine would have moved units.
        await Task.Delay(TimeSpan.FromSeconds(4));
        Assert.Equal(before, await cluster.MainPidsAsync(_units));
    }
}

public sealed class StaticStabilityOnBuiltInEtcdTests() : StaticStabilityTests(StoreKind.BuiltIn);

public sealed class StaticStabilityOnEtcd3Tests() : StaticStabilityTests(StoreKind.Etcd3);
