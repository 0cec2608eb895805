using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Engine;

// A proposed move waits for downloads and its extra instance, and the cluster may change meanwhile.
public sealed class MoveAdmissionTests
{
    private static readonly Move _move = new(["web@1.service"], ["web@1.service"], "m1", "m3", IsDrain: false, IsProposed: true);
    private static readonly Move _surge = _move with { Limits = StopLimits.Default with { IsSurge = true } };
    private readonly SketchedCluster _fleet = new();

    [Theory]
    [InlineData("", "m1", "active", true)]
    [InlineData("Sticky=true", "m1", "active", false)]
    [InlineData("", "m2", "active", false)]
    [InlineData("", "m1", "failed", false)]
    public void A_proposal_is_dropped_if_its_unit_may_no_longer_leave(string demands, string machineId, string sibling, bool isAdmitted)
    {
        _fleet.Add("web@1", Text("web", demands), machineId);
        _fleet.Add("web@2", Text("web"), on: "m2");
        _fleet.Publish(_fleet["web@2"], sibling, "any");

        var next = Next(_move);

        Assert.True(isAdmitted ? next is { IsProposed: false, Failure: null } : next is null);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Only_a_repair_gives_up_at_the_first_failed_download(bool isRepair)
    {
        _fleet.Add("web@1", Text("web", SketchedCluster.Download), on: "m1");
        _fleet.Fail(Assert.Single(MoveAdmission.PreparationsOf(_move, _fleet.State)), isFinal: false);

        Assert.Equal(isRepair, Next(_move with { IsRepair = isRepair })!.Failure is not null);
    }

    [Fact]
    public void A_unit_that_was_never_loaded_moves_without_its_downloads()
    {
        _fleet.Add("web@1", Text("web", SketchedCluster.Download), on: "m1");
        _fleet.Unpublish("web@1");

        Assert.True(Next(_move) is { IsProposed: false, Failure: null });
    }

    [Fact]
    public void A_unit_stays_if_its_extra_instance_has_taken_the_last_place()
    {
        _fleet.Add("web@1", Text("web", "Conflicts=web@*"), on: "m1");
        _fleet.Add("web@2", Text("web", "Conflicts=web@*"), on: "m3");
        _fleet.Drain("m1");
        _fleet.Lose("m2");

        Assert.True(Next(_surge with { Extra = "web@2.service" }) is { To: "m1", Code: ReasonCode.NoMachine });
    }

    [Theory]
    [InlineData("web@1.service", "", "web@2.service")]
    [InlineData("web@1.service", "Sticky=true", null)]
    [InlineData("web@1.service log.service", "", null)]
    [InlineData("web.service", "", null)]
    public void Only_an_instance_without_ties_gets_an_extra_one(string group, string demands, string? extra)
    {
        string[] units = group.Split(' ');
        _fleet.Add(units[0], Text("web", demands), on: "m1");

        var move = MoveAdmission.Propose(_surge with { Units = [.. units], Healthy = [.. units] }, _fleet.State, "1");

        Assert.Equal(extra, move.Extra);
    }

    [Theory]
    [InlineData(true, "m3")]
    [InlineData(false, null)]
    public void A_unit_without_its_downloads_moves_only_to_a_machine_that_has_loaded_them(bool isLoaded, string? target)
    {
        var job = _fleet.Add("web", Text("web", SketchedCluster.Download), on: "m1");
        _fleet.Unpublish("web");
        _fleet.Add("plain", Text("plain"), on: "m2");
        _fleet.Add("worker", Text("worker", SketchedCluster.Download), on: "m3");
        if (!isLoaded)
        {
            _fleet.Unpublish("worker");
        }

        Assert.Equal(target, Repairs.Plan(_fleet.State, job).Move?.To);
    }

    [Fact]
    public void A_way_back_ends_although_its_unit_never_stops()
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        var back = _move with { IsProposed = false, Failure = "it has failed" };

        Assert.Null(MoveStages.Next(back, _fleet.State, new(TimeSpan.FromHours(1), TimeSpan.Zero)));
    }

    [Fact]
    public void A_proposal_gives_way_to_an_undrain_a_lost_target_and_a_deployment()
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        Assert.Null(Next(_move with { IsDrain = true }));
        Assert.Null(Next(_move with { To = "lost" }));

        _fleet.AddDeployment(OperationPhase.Running);

        Assert.Null(Next(_move));
    }

    [Theory]
    [InlineData(false, 4, "m3")]
    [InlineData(false, 5, "m1")]
    [InlineData(true, 0, "m1")]
    public void A_unit_stays_if_its_download_fails_for_good_or_until_the_timeout(bool isFinal, int minutes, string target)
    {
        _fleet.Add("web@1", Text("web", SketchedCluster.Download), on: "m1");
        _fleet.Fail(Assert.Single(MoveAdmission.PreparationsOf(_move, _fleet.State)), isFinal);

        Assert.Equal(target, MoveStages.Next(_move, _fleet.State, new(TimeSpan.FromMinutes(minutes), TimeSpan.Zero))?.To);
    }

    [Theory]
    [InlineData(TargetState.Launched, "active", 3, false)]
    [InlineData(TargetState.Launched, "active", 2, true)]
    [InlineData(TargetState.Launched, "activating", 3, true)]
    [InlineData(TargetState.Loaded, "inactive", 3, true)]
    public void A_move_waits_until_its_extra_instance_has_stayed_healthy(TargetState target, string active, int seconds, bool waits)
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        _fleet.Publish(_fleet.Add("web@2", Text("web"), on: "m2", target), active, "any");
        var passed = TimeSpan.FromSeconds(seconds);

        Assert.Equal(waits, MoveStages.Next(_surge with { Extra = "web@2.service" }, _fleet.State, new(passed, passed))?.IsProposed);
    }

    private Move? Next(Move move) => MoveStages.Next(move, _fleet.State, default);
}
