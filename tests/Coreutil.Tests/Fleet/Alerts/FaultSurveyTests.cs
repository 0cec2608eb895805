using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// What a leader finds only by comparing its looks: docs/reference/alerts.md.
public sealed class FaultSurveyTests
{
    private readonly SketchedCluster _cluster = new();
    private readonly SteppedTime _time = new();
    private readonly FaultSurvey _survey;
    private Task<EtcdHealth> _members = new TaskCompletionSource<EtcdHealth>().Task;

    public FaultSurveyTests() => _survey = new(new(_ => _members, _time), clocks: null, _time);

    [Fact]
    public void A_backup_ages_without_a_change_of_the_registry_and_beside_a_silent_member()
    {
        var vitals = MachineVitals.None with { LastBackup = _time.GetUtcNow().AddDays(-2) };
        _cluster.ChangeMachines("m1", machine => machine with { IsMember = true, Vitals = vitals });

        Assert.Equal(("", "", "BackupIsOld"), (LookAfter(0), LookAfter(59), LookAfter(1)));
    }

    [Fact]
    public void The_members_are_asked_twice_a_minute_and_their_answer_counts_at_once()
    {
        foreach (var (state, alert) in ((string, string)[])[(MemberRow.Unhealthy, "EtcdMemberUnhealthy"), (MemberRow.Healthy, "")])
        {
            _members = Task.FromResult(EtcdHealth.Of([new("1", "", "h1", "", state, "")]));
            LookAfter(30);

            Assert.Equal(alert, LookAfter(2));
        }
    }

    [Fact]
    public void The_restarts_between_two_looks_are_counted()
    {
        var state = _cluster.Publish(_cluster.Run("web", FakeMachine.Text), "active", "running");
        _cluster.Set(state with { State = state.State with { Restarts = 1 } });
        LookAfter(0);

        _cluster.Set(state with { State = state.State with { Restarts = 9 } });

        Assert.Equal("FleetUnitRestartsOften", LookAfter(2));
    }

    [Fact]
    public void A_halt_is_reported_once_even_if_it_leaves_nothing_to_repair()
    {
        LookAfter(0);

        _cluster.AddDeployment(OperationPhase.Halted, new DeployStep("gone.service", "00", [], TargetState.Launched, RunsOnce: false));

        Assert.Equal(("FleetDeploymentHalted", ""), (LookAfter(2), LookAfter(60)));
    }

    private string LookAfter(int seconds)
    {
        _time.Advance(TimeSpan.FromSeconds(seconds));
        return string.Join(' ', _survey.Find(_cluster.Registry, known: []).Select(fault => fault.Alert.Name));
    }
}
