using System.Text.Json;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// docs/reference/alerts.md, "Messages".
public sealed class PrimaryChangeTests
{
    private const string Replica = "Check=/health\nCheckPrimary=/primary";
    private readonly SketchedCluster _cluster = new();
    private AlertTracker _tracker = new(AlertLedger.Empty);
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch;
    private Fault[] _faults = [];
    private string? _deliveryError;
    private long _claim;

    public PrimaryChangeTests()
    {
        Promote(1);
        Assert.Empty(Pass(2));
    }

    [Fact]
    public void An_unplanned_change_sends_one_message_at_once_and_none_for_its_end()
    {
        _faults = [AlertKind.OutOfMemory.Of("m1", "", "")];
        Assert.Single(Pass(6));
        _faults = [.. _faults, AlertKind.RouteDown.Of("a.test", "", "") with { Delay = TimeSpan.FromHours(1) }];

        Promote(2);

        string cause = "db@2.service on m2 has replaced db@1.service on m1 as the primary, and no command of fleet has asked for that";
        Assert.Equal([cause], Pass(2));
        Assert.Contains(_tracker.ToLedger(_now).Firing, AlertKind.IsEvent);
        Assert.Empty(Pass(600));
        Assert.DoesNotContain(_tracker.ToLedger(_now).Fired, fired => AlertKind.IsEvent(fired.Alert));
    }

    [Fact]
    public void A_second_change_gets_its_own_message()
    {
        Promote(2);
        Assert.Single(Pass(10));

        Promote(3);

        Assert.StartsWith("db@3.service on m3 has replaced db@2.service", Assert.Single(Pass(2)), StringComparison.Ordinal);
    }

    [Fact]
    public void A_new_leader_knows_the_primary_that_has_died_with_the_old_one()
    {
        _cluster.Serve("db@1", on: "m1", 5432, Replica);
        Assert.Empty(Pass(20));
        _tracker = new(OperationJson.ReadLedger(JsonSerializer.Serialize(_tracker.ToLedger(_now), OperationJson.Default.AlertLedger)));

        Promote(2);

        Assert.Single(Pass(2));
    }

    [Fact]
    public void A_change_in_a_deployment_is_planned_even_if_the_next_primary_comes_after_its_end()
    {
        var job = _cluster.Registry.Jobs["db@1.service"];
        _cluster.AddDeployment(OperationPhase.Running, new DeployStep(job.Name, job.Unit.Hash, [], job.TargetState, RunsOnce: false));
        _cluster.Serve("db@1", on: "m1", 5432, Replica);
        Pass(2);
        _cluster.Registry = _cluster.Registry with { Deployments = RegistrySnapshot.Empty.Deployments };

        Promote(2);

        Assert.Empty(Pass(10));
    }

    [Fact]
    public void A_refused_message_is_repeated_each_minute_until_it_arrives()
    {
        _deliveryError = "refused";
        Promote(2);
        Assert.Equal(5, Pass(290).Count);

        _deliveryError = null;
        Assert.Single(Pass(600));
    }

    private void Promote(int number) =>
        _cluster.Set(_cluster.Serve($"db@{number}", on: $"m{number}", 5432, Replica) with { PrimaryClaim = ++_claim });

    /// <summary>Returns the causes in the messages of this time.</summary>
    private List<string> Pass(int seconds)
    {
        List<string> causes = [];
        for (int passed = 0; passed < seconds; passed += 2)
        {
            _now = _now.AddSeconds(2);
            var (primaries, changes) = PrimaryChanges.Find(_cluster.Registry, _tracker.Primaries);
            _tracker.OnPrimaries(primaries, changes, _now);
            _tracker.Observe(_faults, new("pager", default), _now);
            if (_tracker.FindMessage(_now) is [_, ..] message)
            {
                _tracker.OnAttempt(_now);
                _tracker.OnSent(message, _deliveryError, _now);
                causes.AddRange(message.Select(fired => fired.Alert.Cause));
            }
        }

        return causes;
    }
}
