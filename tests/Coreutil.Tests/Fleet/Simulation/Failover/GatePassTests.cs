using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Cluster.Rolling;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Fleet.Simulation.Failover;

// docs/reference/gate.md: a rolling setup beside other setups and reboots.
public sealed class GatePassTests : IDisposable
{
    private const string Acceptance = "run 'the way on'";

    private readonly ReplicatedFleet _site = new();
    private readonly List<string> _said = [];

    private ScriptedFleet Fleet => _site.Fleet;

    private string? Holder => Fleet.Store[Fleet.Paths.Turn];

    [Fact]
    [SlowTest]
    public void A_unit_that_loses_its_machine_fails_each_setup_until_it_is_back()
    {
        _site["m2"].Metadata = _site["m2"].Metadata.Add("role", "web");
        Assert.Null(Finish(SetUp("m2", () => Restart("m2"))));
        Fleet.Start(ScriptedFleet.Text("web", "MachineMetadata=role=web"), "web");

        _site["m2"].Metadata = _site["m2"].Metadata.Remove("role");
        Finish(SetUp("m2", () => Restart("m2")))!.Says("web.service has no machine. See 'fleetctl status' and repair that, or go on");
        Finish(SetUp("m2", restart: null))!.Says("not healthy again: web.service has no machine");
        Finish(SetUp("m2", () => Restart("m2")))!.Says("not healthy again: web.service has no machine");

        // A machine that needs no restart passes, so that 'fleetctl setup' gets to the one that needs the repair.
        Assert.Null(Finish(SetUp("m1", restart: null)));
        Finish(SetUp("m1", () => Assert.Fail("m1 was restarted")))!.Says("has not recovered from the setup of m2: web.service");
        Fleet.Expect(1, "reboot m3").Says("has not recovered from the setup of m2: web.service");

        _site["m2"].Metadata = _site["m2"].Metadata.Add("role", "web");
        Assert.Null(Finish(SetUp("m2", () => Restart("m2"))));
        Assert.Equal((null, null), (Fleet.Store[Fleet.Paths.Baseline("m2")], Holder));
    }

    [Theory]
    [SlowTest]
    [InlineData("m1", false)]
    [InlineData("m2", false)]
    [InlineData("m1", true)]
    public void An_accepted_outage_holds_nothing_back(string next, bool isWorker)
    {
        Finish(SetUp("m2", () => _site["m2"].Host.Sick = "v1"))!.Says("db@2.service fails its check");

        Assert.Null(Finish(SetUp(next, () => Restart(next), acceptsMissing: true, isWorker)));
        Assert.Equal(isWorker, Fleet.Store[Fleet.Paths.Baseline("m2")] is not null);
    }

    [Fact]
    public void An_outage_that_was_repaired_by_hand_is_forgotten_by_the_next_machine()
    {
        Assert.NotNull(Finish(SetUp("m2", () => _site["m2"].Host.Sick = "v1")));
        _site["m2"].Host.Sick = null;

        Assert.Null(Finish(SetUp("m3", () => Restart("m3"))));
        Assert.Null(Fleet.Store[Fleet.Paths.Baseline("m2")]);
    }

    [Fact]
    public void The_baseline_of_a_worker_outlasts_the_slow_steps_before_its_restart()
    {
        var pass = new GatePass(Fleet.User.Gate, ReadFactsAsync, "m2", _said.Add, Fleet.Time) { IsWorker = true };
        Fleet.Do(cancel => pass.RecordAsync(DowntimeCause.Setup, cancel));
        Fleet.Pass(50);
        Fleet.Do(async _ => await pass.DisposeAsync());
        _site["m2"].Host.Sick = "v1";
        Fleet.Pass(2 * GateStore.TurnTtl.TotalSeconds);

        Finish(SetUp("m2", restart: null, isWorker: true))!.Says("db@2.service fails its check");
    }

    [Fact]
    public void A_forgotten_baseline_of_a_worker_is_stored_again_before_the_outage_is_named()
    {
        var setup = SetUp("m2", ForgetAndBreak, isWorker: true);
        Fleet.Until(() => _said.Exists(line => line.StartsWith("waiting: db@2", StringComparison.Ordinal)));

        Assert.NotNull(Fleet.Store[Fleet.Paths.Baseline("m2")]);
        Assert.NotNull(Finish(setup));

        void ForgetAndBreak()
        {
            _ = Fleet.User.Gate.ForgetAsync(["m2"], TestContext.Current.CancellationToken);
            _site["m2"].Host.Sick = "v1";
        }
    }

    [Fact]
    public void A_reboot_waits_for_a_slow_setup_and_a_second_setup_for_the_reboot()
    {
        var first = SetUp("m1", () => _site["m1"].Host.Sick = "v1");
        Fleet.Until(() => _said.Exists(line => line.StartsWith("waiting: db@1", StringComparison.Ordinal)));
        var (reboot, _) = Fleet.Begin("reboot --yes m2");
        Fleet.Pass(2 * GateStore.TurnTtl.TotalSeconds);
        Assert.Equal(("10.0.0.1", 0), (Holder, Fleet.Registry.Drains.Count));

        var second = SetUp("m3", () => Assert.False(Fleet.Registry.LastReboot!.IsOpen));
        _site["m1"].Host.Sick = null;
        Assert.Equal((null, null), (Finish(first), Finish(second)));
        Assert.Equal(["m2"], _site.Reboots);
        Assert.True(reboot.IsCompleted);
    }

    [Fact]
    public void The_turn_of_a_killed_command_expires()
    {
        Fleet.Do(cancel => Fleet.User.Gate.TryTakeTurnAsync("10.0.0.9", cancel));

        Assert.Null(Finish(SetUp("m1", () => Restart("m1"))));
        Assert.Contains("waiting for the setup of 10.0.0.9", _said);
    }

    [Fact]
    public void A_machine_that_is_not_back_from_its_reboot_holds_a_setup_back()
    {
        _site.StaysAway = "m2";
        Fleet.Expect(1, "reboot --timeout 1m m2");

        Finish(SetUp("m1", () => Assert.Fail("m1 was restarted"), acceptsMissing: true))!.Says("m2 is not back from its reboot");
    }

    public void Dispose() => _site.Dispose();

    private void Restart(string id)
    {
        _site[id].Kill();
        _site[id].Start();
    }

    /// <summary>Returns the refusal or the failure of a setup, or null.</summary>
    private string? Finish(Task<string?> setup)
    {
        string? result = null;
        Fleet.Do(async _ => result = await setup);
        return result;
    }

    /// <param name="restart">Null: the run has nothing to change.</param>
    private Task<string?> SetUp(string id, Action? restart, bool acceptsMissing = false, bool isWorker = false)
    {
        var running = Task.FromResult<string?>(null);
        Fleet.Do(() => running = RunAsync(TestContext.Current.CancellationToken));
        return running;

        async Task<string?> RunAsync(CancellationToken cancel)
        {
            await using var pass = new GatePass(Fleet.User.Gate, ReadFactsAsync, id, _said.Add, Fleet.Time) { IsWorker = isWorker };
            await pass.TakeTurnAsync($"10.0.0.{id[1]}", cancel);
            if (acceptsMissing)
            {
                await pass.AcceptMissingAsync(cancel);
            }

            if (restart is not null)
            {
                if (await Record.ExceptionAsync(() => pass.AdmitAsync(Acceptance, cancel)) is { } refusal)
                {
                    return Assert.IsType<JoinException>(refusal).Message;
                }

                await pass.RecordAsync(DowntimeCause.Setup, cancel);
                restart();
            }

            return await pass.AwaitRecoveryAsync(Acceptance, cancel);
        }
    }

    private Task<ClusterFacts> ReadFactsAsync(CancellationToken cancel) =>
        Task.FromResult(new ClusterFacts(Roster.Open, Fleet.Registry, []));
}
