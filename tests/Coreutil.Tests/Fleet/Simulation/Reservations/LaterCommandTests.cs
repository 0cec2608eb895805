using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests.Operations;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Reservations;

// docs/reference/reservations.md, "The later command wins".
public sealed class LaterCommandTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public LaterCommandTests() => _fleet.Type(Release("v1"));

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("rollback --app a", "rollback", "a-web=v1")]
    [InlineData("rollback 2", "rollback", "a-web=v1")]
    [InlineData("destroy --app a", "destroy", "")]
    [InlineData("destroy a-web", "destroy", "")]
    public void A_waiting_deployment_undoes_no_later_command(string later, string verb, string running)
    {
        _fleet.Hold(Release("v2"));
        var waiting = _fleet.Waits(Release("v3"), "deployment 2");
        _fleet.Type("status").Says("Waiting: a deployment of a");

        _fleet.Type(later).Says("Cancelled a deployment of a");

        Assert.Equal(1, _fleet.End(waiting));
        waiting.Screen.Error.Says($"a later {verb} has cancelled this command");
        _fleet.Pass(30);
        Assert.Equal(running, _fleet.Programs());
        Assert.Empty(_fleet.Registry.Tickets);
    }

    [Fact]
    public void Neither_another_application_nor_a_dry_run_nor_the_abort_of_one_number_cancels()
    {
        _fleet.Type(_fleet.Deploy("b", ("web", Text("v1"))));
        _fleet.Hold(Release("v2"));
        var waiting = _fleet.Waits(Release("v3"), "deployment 3");

        _fleet.Type("destroy --app b");
        _fleet.Fleetctl("rollback --app a --dry-run");
        _fleet.Paste(waiting.Screen.Error, "rollback");

        Assert.Equal((0, "a-web=v3"), (_fleet.End(waiting), _fleet.Programs()));
    }

    [Fact]
    public void An_interrupted_command_leaves_the_queue_at_once()
    {
        using var interrupt = new CancellationTokenSource();
        _fleet.Hold(Release("v2"));
        var (exit, _) = _fleet.Begin(Release("v3"), interrupt.Token);
        _fleet.Until(() => !_fleet.Registry.Tickets.IsEmpty);
        _fleet.Pass(1);

        _fleet.Do(interrupt.Cancel);
        _fleet.Until(() => exit.IsCompleted);

        Assert.Empty(_fleet.Registry.Tickets);
    }

    [Fact]
    public void Deployments_that_only_queue_all_run_in_their_order()
    {
        var first = _fleet.Begin($"{Release("v2")} --wait 60s");
        _fleet.Pass(5);
        var second = _fleet.Waits(Release("v3"), "deployment 2");
        var third = _fleet.Waits(Release("v4"), "Waiting");

        Assert.Equal([0, 0, 0], [_fleet.End(first), _fleet.End(second), _fleet.End(third)]);
        Assert.Equal((4, "a-web=v4"), (_fleet.RunsOf("a-web").Length, _fleet.Programs()));
    }

    [Theory]
    [InlineData("deploy", "has overtaken this command", "a-web=v3")]
    [InlineData("destroy --app a", "a later destroy", "")]
    public void A_slow_build_replaces_nothing_that_began_later(string later, string reason, string running)
    {
        var slow = BeginBuild();
        _fleet.Type(later == "deploy" ? Release("v3") : later);
        _fleet.Pass(300);

        var refusal = Assert.Throws<FleetApiException>(() => _fleet.Do(cancel => slow.DeployAsync(RequestFor("v2"), cancel)));

        refusal.Message.Says(reason);
        Assert.Equal((running, 0), (_fleet.Programs(), _fleet.Registry.Tickets.Count));
    }

    [Fact]
    public void Deployments_of_one_moment_all_run_although_the_later_one_is_ready_first()
    {
        var earlier = BeginBuild();
        var later = _fleet.Begin(Release("v3"));
        _fleet.Pass(1);

        _fleet.Do(cancel => earlier.DeployAsync(RequestFor("v2"), cancel));

        Assert.Equal((0, 3, "a-web=v3"), (_fleet.End(later), _fleet.RunsOf("a-web").Length, _fleet.Programs()));
    }

    [Theory]
    [InlineData(false, "a-web=v2 a-worker=v1")]
    [InlineData(true, "a-web=v1")]
    public void A_slow_build_of_other_units_is_overtaken_only_by_a_pruning_deployment(bool isPruning, string running)
    {
        var slow = BeginBuild("a-worker.service");
        _fleet.Type(isPruning ? Release("v1") : Release("v2").Replace(" --prune", "", StringComparison.Ordinal));
        var request = RequestFor("v1") with { Files = [new("a-worker.service", Text("v1"))] };

        var refusal = Record.Exception(() => _fleet.Do(cancel => slow.DeployAsync(request, cancel)));
        _fleet.Finish();

        Assert.Equal((isPruning, running), (refusal is FleetApiException, _fleet.Programs()));
    }

    [Fact]
    public void A_new_secret_overtakes_no_build()
    {
        _fleet.SetSecret("key", "one");
        _fleet.Type(_fleet.Deploy("a", ("web", Text("v1", "Credential=key"))));
        var slow = BeginBuild(isPruning: true);

        _fleet.SetSecret("key", "two");
        _fleet.Do(cancel => slow.DeployAsync(RequestFor("v2"), cancel));

        Assert.Equal((OperationPhase.Done, "a-web=v2"), (_fleet.Finish(), _fleet.Programs()));
    }

    [Theory]
    [InlineData("rollback --app a --abort")]
    [InlineData("rollback --app a 7")]
    [InlineData("deploy")]
    public void A_refused_command_leaves_no_ticket(string line)
    {
        _fleet.Expect(1, line == "deploy" ? _fleet.Deploy("a", ("web", Text("v2", "Credential=missing\nConnect=none:1000"))) : line);

        Assert.Empty(_fleet.Registry.Tickets);
    }

    [Fact]
    public void A_build_that_ends_first_cancels_no_later_one()
    {
        var (earlier, later) = (BeginBuild(), BeginBuild());

        _fleet.Do(cancel => earlier.DeployAsync(RequestFor("v2"), cancel));
        _fleet.Finish();
        _fleet.Do(cancel => later.DeployAsync(RequestFor("v3"), cancel));
        _fleet.Finish();

        Assert.Equal("a-web=v3", _fleet.Programs());
    }

    [Fact]
    public void A_command_whose_judgement_outlasts_its_ticket_still_begins()
    {
        _fleet.ReadDelay = TimeSpan.FromSeconds(4);

        _fleet.Type(Release("v2"));

        Assert.Equal("a-web=v2", _fleet.Programs());
    }

    [Fact]
    public void A_deployment_waits_for_one_whose_later_units_need_the_same_memory()
    {
        string web = "[Unit]\nAfter=db.service\n" + Text("v1", "Memory=700M\nInstances=3");
        _fleet.Hold(_fleet.Deploy("b", ("db", Text("db")), ("web@", web)));

        _fleet.Waits(_fleet.Deploy("c", ("web", Text("v1", "Memory=700M"))), "memory of the machines");
    }

    private static DeployRequest RequestFor(string program) => new([new("a-web.service", Text(program))], DeployPace.Default) { App = "a" };

    private string Release(string program) => _fleet.Deploy("a", ("web", Text(program)));

    private RegistryOperations BeginBuild(string unit = "a-web.service", bool isPruning = false)
    {
        var operations = new RegistryOperations(_fleet.User, _ => Task.FromResult(_fleet.Registry), _fleet.Time)
        {
            Requester = new(Name: null, TicketId: $"{Guid.NewGuid():N}"),
        };
        _fleet.Do(cancel => operations.Queue.AnnounceAsync(new("a") { Units = [unit], IsPruning = isPruning }, cancel));
        return operations;
    }
}
