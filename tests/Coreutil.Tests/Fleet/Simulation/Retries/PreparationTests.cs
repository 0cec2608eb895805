using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.Simulation.SimulatedDownloads;

namespace Coreutil.Tests.Fleet.Simulation.Retries;

// docs/reference/operations.md: prepare, then stop.
public sealed class PreparationTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("drain --timeout 20s m1")]
    [InlineData("rebalance --timeout 20s")]
    [InlineData("restart --timeout 20s w@1")]
    [InlineData("deploy --timeout 20s FILE")]
    public void Nothing_stops_without_the_download_and_the_second_attempt_succeeds(string line)
    {
        _fleet.StartOn("m1", Text("v", Line("v")), "w@1", "w@2");
        line = line.Replace("FILE", _fleet.Files(("w@", Text("v", $"{Line("v")}\nMachineID=m2"))), StringComparison.Ordinal);
        _fleet.Machines[0].Downloads.EmptyCache();
        SetServer(isAway: true);

        _fleet.Expect(1, line).Says("connection refused");
        Assert.Empty(_fleet.Stops);

        SetServer(isAway: false);
        _fleet.Type(line);
        Assert.NotEmpty(_fleet.Stops);
    }

    [Fact]
    public void A_missing_file_of_the_last_unit_shows_before_the_migration_and_the_first_stop()
    {
        _fleet.Start(Text("v1"), "a", "z");

        _fleet.Expect(1, $"deploy {_fleet.Files(("a", Text("v2")), ("job", Text("v2", "Once=true")), ("z", Text("v2", Line("wrong"))))}");

        Assert.Equal((0, 0), (_fleet.Stops.Count, _fleet.RunsOf("job").Length));
    }

    [Fact]
    public void The_dry_run_of_a_halted_drain_shows_the_next_attempt()
    {
        _fleet.Start(Text("v", Line("v")), "a");
        SetServer(isAway: true);
        _fleet.Expect(1, "drain --timeout 10s m1");

        _fleet.Type("drain --dry-run m1").Says("Would move a.service");
    }

    // The end of the run is the only change, so nothing else makes the engine write the orders again.
    [Fact]
    public void A_machine_learns_that_its_finished_job_needs_no_download()
    {
        _fleet.Start(Text("v", $"Once=true\n{Line("v")}"), "job");

        Assert.Equal(["job.service"], _fleet.Registry.Assignments["m1"].Orders!.Finished);
    }

    [Fact]
    public void A_finished_job_moves_without_its_download_and_needs_it_to_run_again()
    {
        _fleet.Start(Text("v", $"Once=true\n{Line("v")}"), "job");
        SetServer(isAway: true);

        _fleet.Type("drain --timeout 20s m1");
        _fleet.Expect(1, "restart --timeout 10s job");
        SetServer(isAway: false);
        _fleet.Type("restart job");

        Assert.Equal(["m1", "m2"], _fleet.RunsOf("job").Select(run => run.Machine));
    }

    [Theory]
    [InlineData("")]
    [InlineData("\nMoveAfterRestarts=1")]
    public void A_failover_goes_on_to_a_machine_that_has_the_download(string setting)
    {
        _fleet.Start(Text("v", Line("v") + setting), "a@1", "a@2");
        SetServer(isAway: true);

        _fleet.Do(_fleet.Machines[1].LosePower);
        _fleet.Pass(120);

        Assert.Equal("a@1/m1/v a@2/m1/v", _fleet.Running);
    }

    [Theory]
    [InlineData("restart a")]
    [InlineData("stop a", "start a")]
    public void A_command_tries_a_failed_download_again_at_once(params string[] lines)
    {
        SetServer(isAway: true);
        _fleet.Start(Text("v", Line("v")), "a");
        _fleet.Pass(70);
        SetServer(isAway: false);
        var mended = _fleet.Now;

        Array.ForEach(lines, line => _fleet.Type(line));

        Assert.InRange((_fleet.RunsOf("a").Single().Time - mended).TotalSeconds, 0, 10);
    }

    [Fact]
    public void A_stop_of_a_unit_that_lacks_its_download_ends()
    {
        SetServer(isAway: true);
        _fleet.Start(Text("v", Line("v")), "a");

        _fleet.Type("stop a");
        SetServer(isAway: false);
        _fleet.Pass(90);

        Assert.Empty(_fleet.Runs);
    }

    [Theory]
    [InlineData("")]
    [InlineData("\nConflicts=w@*.service")]
    public void A_drain_with_surge_leaves_no_gap_and_no_extra_instance(string setting)
    {
        _fleet.Start(Text("v", Line("v") + setting), "w@1");

        _fleet.Type("drain --surge m1");

        Assert.Equal(1, _fleet.FewestServing);
        Assert.Equal(["w@1.service"], _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void A_drain_whose_extra_instance_fails_stops_nothing()
    {
        _fleet.Start(Text("v"), "w@1");
        _fleet.Machines[1].Host.Poison = "/bin/v";

        _fleet.Expect(1, "drain --surge m1").Says("the extra instance w@2.service failed");
        _fleet.Pass(10);

        Assert.Equal((0, 1), (_fleet.Stops.Count, _fleet.Registry.Jobs.Count));
    }

    private void SetServer(bool isAway) => _fleet.Machines.ToList().ForEach(machine => machine.Downloads.IsServerAway = isAway);
}
