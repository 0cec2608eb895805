using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation;

namespace Coreutil.Tests.Fleet.Agent;

public sealed class RefusedStartTests : IDisposable
{
    private readonly OneThread _thread = new();
    private FakeMachine _machine = null!;
    private AgentLoop _agent = null!;

    public RefusedStartTests() => _thread.Run(() =>
    {
        _machine = new();
        _agent = _machine.NewAgent();
        _machine.FollowEngine(RegistryLayout.Native);
        _machine.Run(_machine.Watch.RunAsync);
        _machine.Run(_agent.RunAsync);
    });

    public void Dispose() => _machine.RemoveFiles();

    // The pauses between the attempts double from five seconds up to a minute. On one thread no pass is under way when the clock moves.
    [Theory]
    [InlineData(0, 5)]
    [InlineData(10, 15)]
    [InlineData(15, 35)]
    [InlineData(75, 135)]
    public void A_failed_task_is_retried_and_logged_once_until_it_succeeds(int repairedAfter, int startedAfter)
    {
        Assign(TargetState.Loaded);
        Assert.Contains("Reload", _machine.Manager.Calls);
        for (int failure = 1; failure <= 2; failure++)
        {
            _machine.Manager.Failures["Start a.service"] = "a unit it needs is missing";
            Assign(TargetState.Launched);
            Pass(repairedAfter);
            Assert.Equal("a unit it needs is missing", _agent.LastFailureOf("a.service"));
            Assert.Equal(failure, _machine.Log.Count("Failed task for Start Unit(a.service)"));

            _machine.Manager.Failures.Clear();
            Pass(startedAfter - repairedAfter - 1);
            Assert.False(_machine.Manager.IsActive("a.service"), "the start is tried again too early");
            Pass(1);
            Assert.True(_machine.Manager.IsActive("a.service"), "the start is not tried again in time");
            Assert.Null(_agent.LastFailureOf("a.service"));
            Assign(TargetState.Loaded);
            Assert.False(_machine.Manager.IsActive("a.service"), "the unit is not stopped");
        }

        void Assign(TargetState target) => _thread.Run(() => _machine.Run(_ => _machine.AssignAsync(("a.service", target))));

        void Pass(int seconds)
        {
            for (int second = 0; second < seconds; second++)
            {
                _thread.Run(() => _machine.Time.Advance(TimeSpan.FromSeconds(1)));
            }
        }
    }
}
