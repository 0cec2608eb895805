using Coreutil.Tests.Fleet.Simulation.Data;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// docs/reference/states.md: a start that waits for its turn has neither failed nor succeeded.
public sealed class QueuedStartTests : IDisposable
{
    private const string NeedsFirst = "[Unit]\nRequires=first.service\nAfter=first.service\n[X-Fleet]\nMachineOf=first.service\n";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("start", "ExecStart=/bin/web", 0)]
    [InlineData("start", "Type=oneshot\nExecStart=/bin/quick", 0)]
    [InlineData("start", "Type=oneshot\nExecStart=/bin/false", 1)]
    [InlineData("deploy", "ExecStart=/bin/web", 0)]
    public void A_command_has_the_result_of_the_delayed_start(string verb, string service, int code)
    {
        var delay = TimeSpan.FromSeconds(45);
        _fleet.Machines.ToList().ForEach(machine => machine.Host.StartDelay = delay);
        var begun = _fleet.Now;

        var (exit, text) = _fleet.Fleetctl($"{verb} {_fleet.Write("a.service", $"[Service]\n{service}\n")}");

        Assert.True(exit == code && _fleet.Now - begun > delay, text);
    }

    [Fact]
    public void A_queued_start_names_the_unit_that_it_waits_for()
    {
        LoadFirst("/bin/long");

        string text = _fleet.Type($"start {_fleet.Write("a.service", $"{NeedsFirst}[Service]\nExecStart=/bin/web\n")}");

        Says("is queued, and waits for first.service", text);
    }

    [Fact]
    public void A_command_behind_a_failed_unit_has_not_succeeded()
    {
        LoadFirst("/bin/false");

        _fleet.Fails($"start {_fleet.Write("a.service", $"{NeedsFirst}[Service]\nType=oneshot\nExecStart=/bin/quick\n")}", "has not run");
    }

    private void LoadFirst(string program) =>
        _fleet.Type($"load {_fleet.Write("first.service", $"[Service]\nType=oneshot\nExecStart={program}\n")}");
}
