using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/internals/data-model.md, "The order of commands". A request that is already on its way cannot be cancelled.
public sealed class CommandOrderTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();
    private readonly TaskCompletionSource _wake = new();

    public CommandOrderTests() => _fleet.Type(Deploy("v1"));

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("x-apps/a")]
    [InlineData("/plan")]
    public void A_late_write_of_a_deployment_undoes_no_later_one_without_steps(string key)
    {
        var earlier = BeginAndSleepBefore(key, Deploy("v2"));

        _fleet.Type(Deploy("v1")).Says("Nothing to do");

        Assert.Equal(1, Wake(earlier));
        Assert.Equal("a-web=v1", _fleet.Programs());
        Assert.Single(_fleet.Runs);
    }

    [Theory]
    [InlineData("x-apps/a")]
    [InlineData("/plan")]
    public void A_late_write_of_a_deployment_revives_no_destroyed_application(string key)
    {
        var earlier = BeginAndSleepBefore(key, _fleet.Deploy("a", ("other", Text("v2"))));

        _fleet.Type("destroy --app a");

        Assert.Equal(1, Wake(earlier));
        Assert.Empty(_fleet.Registry.Jobs);
        Assert.Single(_fleet.Runs);
    }

    [Fact]
    public void A_late_write_of_a_destroy_removes_nothing_of_a_later_deployment()
    {
        var earlier = BeginAndSleepBefore("x-apps/a", "destroy --app a");

        _fleet.Type(Deploy("v2"));

        Assert.Equal(1, Wake(earlier));
        Assert.Equal("a-web=v2", _fleet.Programs());
    }

    [Fact]
    public void A_late_write_of_a_scale_removes_no_instance_of_a_later_deployment()
    {
        _fleet.Type(_fleet.Deploy("b", ("web@", Text("v1", "Instances=2"))));
        var earlier = BeginAndSleepBefore("x-operations/", "scale --app b web 0");

        _fleet.Type(_fleet.Deploy("b", ("web@", Text("v2", "Instances=2"))));

        Assert.Equal(1, Wake(earlier));
        Assert.Equal("a-web=v1 b-web@1=v2 b-web@2=v2", _fleet.Programs());
    }

    [Fact]
    public void A_scale_that_has_begun_holds_no_later_command_up()
    {
        _fleet.Type(_fleet.Deploy("b", ("web@", Text("v1", "Instances=1"))));
        var (scale, _) = _fleet.Begin("scale --app b --wait 30s web 1");
        _fleet.Pass(5);

        Assert.False(scale.IsCompleted);
        Assert.Empty(_fleet.Registry.Tickets);
    }

    [Fact]
    public void A_scale_that_has_begun_succeeds_although_its_ticket_cannot_be_removed()
    {
        _fleet.Type(_fleet.Deploy("b", ("web@", Text("v1", "Instances=1"))));
        _fleet.Store.RemovalFailure = new EtcdUnavailableException(["no answer"]);

        _fleet.Type("scale --app b web 2");

        Assert.Equal("a-web=v1 b-web@1=v1 b-web@2=v1", _fleet.Programs());
    }

    [Fact]
    public void The_engine_finishes_the_destroy_of_a_command_that_has_gone_and_the_next_deployment_waits_for_that()
    {
        string id = _fleet.Registry.Apps["a"].Id;
        _fleet.Store.RemovalFailure = new EtcdUnavailableException(["no answer"]);
        _fleet.Do(cancel => _fleet.Operations.EndAppAsync(id, isPreview: false, cancel));
        var (later, screen) = _fleet.Begin(Deploy("v2"));
        _fleet.Pass(5);
        Assert.Equal(AppState.Ending, _fleet.Registry.Apps["a"].State);
        screen.Error.Says("the removal of a");

        _fleet.Store.RemovalFailure = null;

        Assert.Equal(0, Wake(later));
        Assert.Equal("a-web=v2", _fleet.Programs());
        Assert.NotEqual(id, _fleet.Registry.Apps["a"].Id);
        _fleet.Do(cancel => _fleet.Operations.EndAppAsync(id, isPreview: false, cancel));
        Assert.Equal(AppState.Live, _fleet.Registry.Apps["a"].State);
    }

    [Fact]
    public void A_unit_keeps_its_ID_through_deployments_and_a_later_one_inherits_nothing()
    {
        string id = _fleet.Registry.Jobs["a-web.service"].Id;
        _fleet.Type(Deploy("v2"));
        _fleet.Type("stop a-web");
        Assert.Equal((id, true), (_fleet.Registry.Jobs["a-web.service"].Id, _fleet.Registry.Jobs["a-web.service"].IsSetByUser));

        // A removal has ended after its first write.
        _fleet.Do(cancel => _fleet.Store.DeleteAsync(_fleet.Paths.JobObject("a-web.service"), new(), cancel));
        _fleet.Type(Deploy("v2"));

        Assert.NotEqual(id, _fleet.Registry.Jobs["a-web.service"].Id);
        Assert.False(_fleet.Registry.Jobs["a-web.service"].IsSetByUser);
    }

    private string Deploy(string program) => _fleet.Deploy("a", ("web", Text(program)));

    /// <summary>Holds the first write of the key back, and lets the tickets that are renewed meanwhile expire.</summary>
    private Task<int> BeginAndSleepBefore(string key, string line)
    {
        string[] sleepers = [];
        _fleet.Store.Writing = (written, _) =>
        {
            bool fallsAsleep = sleepers is [] && written.Contains(key, StringComparison.Ordinal);
            sleepers = fallsAsleep ? [.. _fleet.Registry.Tickets.Keys.Select(Ticket.CommandOf)] : sleepers;
            return fallsAsleep || sleepers.Any(id => written.EndsWith(id, StringComparison.Ordinal)) ? _wake.Task : Task.CompletedTask;
        };
        var (exit, _) = _fleet.Begin(line);
        _fleet.Pass(20);
        Assert.NotEmpty(sleepers);
        return exit;
    }

    private int Wake(Task<int> exit)
    {
        _fleet.Do(_wake.SetResult);
        _fleet.Until(() => exit.IsCompleted);
        _fleet.Pass(20);
        return exit.GetAwaiter().GetResult();
    }
}
