using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Reservations;

// docs/reference/reservations.md, "The later command wins". The earlier command sleeps before one of its reads, and its ticket expires.
public sealed class PausedCommandTests
{
    [Theory]
    [SlowTest]
    [InlineData("deploy", "deploy", "a-web=later")]
    [InlineData("deploy", "deploy worker", "a-worker=later")]
    [InlineData("deploy", "destroy --app a", "")]
    [InlineData("rollback --app a", "deploy", "a-web=later")]
    [InlineData("rollback --app a", "deploy worker", "a-worker=later")]
    [InlineData("rollback --app a", "destroy --app a", "")]
    [InlineData("destroy --app a", "deploy", "a-web=later")]
    [InlineData("destroy --app a", "deploy worker", "a-worker=later")]
    public void A_command_undoes_no_later_one_wherever_it_pauses(string earlier, string later, string running)
    {
        int step = 1;
        while (TryPause(step, earlier, later, running))
        {
            step++;
        }

        Assert.True(step > 3, $"the command has begun before its read {step}");
    }

    [Fact]
    public void A_rollback_does_not_abort_a_deployment_that_began_after_it()
    {
        using var fleet = new ScriptedFleet();
        fleet.Type(Release(fleet, "v1"));
        var pause = new Pause(fleet, step: 1);
        var rollback = fleet.Begin("rollback --app a", pause.BeforeRead, TestContext.Current.CancellationToken);
        fleet.Hold(Release(fleet, "later"));

        fleet.Do(pause.End);

        Assert.Equal((1, null), (fleet.End(rollback), fleet.Progress.Failure));
        rollback.Screen.Error.Says("has overtaken this command");
    }

    [Fact]
    public void Two_users_may_destroy_an_application_at_the_same_time()
    {
        using var fleet = new ScriptedFleet();
        fleet.Type(Release(fleet, "v1"));
        var pause = new Pause(fleet, step: 4);
        var first = fleet.Begin("destroy --app a", pause.BeforeRead, TestContext.Current.CancellationToken);
        fleet.Pass(5);
        Assert.False(first.Exit.IsCompleted);

        Assert.DoesNotContain("Cancelled", fleet.Fleetctl("destroy --app a").Text, StringComparison.Ordinal);
        fleet.Do(pause.End);

        Assert.Equal(0, fleet.End(first));
    }

    /// <summary>Returns false if the earlier command has begun its deployment, or destroyed its units, before this step.</summary>
    private static bool TryPause(int step, string earlier, string later, string running)
    {
        using var fleet = new ScriptedFleet();
        fleet.Type(Release(fleet, "v1"));
        fleet.Type(Release(fleet, "v2"));
        var pause = new Pause(fleet, step);
        var paused = fleet.Begin(Spell(earlier, "earlier"), pause.BeforeRead, TestContext.Current.CancellationToken);
        fleet.Pass(20);
        if (fleet.Registry.Deployments.ContainsKey(3) || fleet.Registry.Jobs.IsEmpty)
        {
            return false;
        }

        // A command that hangs behind the gate keeps it shut, and so comes first.
        var next = fleet.Begin(Spell(later, "later"));
        fleet.Pass(20);
        bool hasWaited = !next.Exit.IsCompleted;
        fleet.Do(pause.End);

        Assert.Equal(0, fleet.End(next));
        fleet.End(paused);
        if (!hasWaited)
        {
            Assert.Matches("a later destroy has cancelled|began later has overtaken", paused.Screen.Error);
        }

        fleet.Pass(15);
        Assert.Equal((running, 0), (fleet.Programs().Split(' ')[^1], fleet.Registry.Tickets.Count));
        return true;

        string Spell(string command, string program) => command switch
        {
            "deploy" => Release(fleet, program),
            "deploy worker" => $"deploy --app a {fleet.Write("worker.service", Text(program))}",
            _ => command,
        };
    }

    private static string Release(ScriptedFleet fleet, string program) => fleet.Deploy("a", ("web", Text(program)));

    /// <summary>Counts the reads from the moment at which the command has taken its place.</summary>
    private sealed class Pause(ScriptedFleet fleet, int step)
    {
        private readonly TaskCompletionSource _ended = new();
        private int _reads;

        public Task BeforeRead() => !fleet.Registry.Tickets.IsEmpty && ++_reads == step ? _ended.Task : Task.CompletedTask;

        public void End() => _ended.SetResult();
    }
}
