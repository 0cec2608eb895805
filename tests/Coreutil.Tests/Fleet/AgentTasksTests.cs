using System.Net;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet;

// The agent's tasks for one unit (fleet.md §5).
public sealed class AgentTasksTests
{
    [Theory]
    [InlineData(null, null, false, "")]
    [InlineData(null, "00", true, "Unload")]
    [InlineData(TargetState.Inactive, "00", false, "Unload")]
    [InlineData(TargetState.Loaded, null, false, "Load")]
    [InlineData(TargetState.Launched, null, false, "Load Start")]
    [InlineData(TargetState.Loaded, "00", false, "")]
    [InlineData(TargetState.Loaded, "00", true, "Stop")]
    [InlineData(TargetState.Launched, "00", false, "Start")]
    [InlineData(TargetState.Launched, "00", true, "")]
    [InlineData(TargetState.Loaded, "ff", true, "Unload Load")]
    [InlineData(TargetState.Launched, "ff", true, "Unload Load Start")]
    public void The_tasks_bring_a_unit_from_its_actual_to_its_desired_state(TargetState? target, string? localHash, bool isLaunched, string tasks)
    {
        DesiredUnit[] desired = target is { } wanted ? [new("a.service", "00", wanted)] : [];
        var current = new Dictionary<string, LocalUnit>();
        if (localHash is not null)
        {
            current["a.service"] = new(localHash, isLaunched);
        }

        Assert.Equal(tasks, string.Join(' ', AgentTasks.Plan(desired, current).Select(task => task.GetType().Name)));
    }

    [Theory]
    [InlineData("192.0.2.1", "10.0.0.1", false, "Unload Load Start")]
    [InlineData("127.0.0.2", "127.0.0.3", false, "Unload Load Start")]
    [InlineData("10.0.0.1", "10.0.0.1", false, "")]
    [InlineData("10.0.0.1", "127.0.0.1", false, "")]
    [InlineData(null, "10.0.0.1", false, "")]
    [InlineData("10.0.0.1", null, false, "")]
    [InlineData("192.0.2.1", "10.0.0.1", true, "")]
    public void A_service_is_loaded_again_for_a_new_address(string? loadedAt, string? address, bool isCommand, string tasks)
    {
        var unit = new LocalUnit("00", IsLaunched: true) { PublishedAt = Parse(loadedAt), IsOneTime = isCommand };
        var current = new Dictionary<string, LocalUnit> { ["a.service"] = unit };

        var planned = AgentTasks.Plan([new("a.service", "00", TargetState.Launched)], current, Parse(address));

        Assert.Equal(tasks, string.Join(' ', planned.Select(task => task.GetType().Name)));
        Assert.All(planned.OfType<AgentTask.Unload>(), unload => Assert.True(unload.IsRenewing));

        static IPAddress? Parse(string? text) => text is null ? null : IPAddress.Parse(text);
    }

    [Fact]
    public void Tasks_are_sorted_by_unload_load_stop_start_and_then_by_name()
    {
        DesiredUnit[] desired = [new("d.service", "00", TargetState.Launched), new("b.service", "00", TargetState.Loaded), new("a.service", "00", TargetState.Launched)];
        var current = new Dictionary<string, LocalUnit> { ["z.service"] = new("00", true), ["b.service"] = new("00", true) };

        Assert.Equal(
            ["Unload z.service", "Load a.service", "Load d.service", "Stop b.service", "Start a.service", "Start d.service"],
            AgentTasks.Plan(desired, current).Select(task => $"{task.GetType().Name} {task.UnitName}"));
    }

    // Only the log of the agent shows an operator why a unit was changed. The texts are those of upstream fleet.
    [Theory]
    [InlineData(null, "00", true, "unit loaded but not scheduled to this machine")]
    [InlineData(TargetState.Launched, null, false, "unit scheduled to this machine but not loaded")]
    [InlineData(TargetState.Launched, "ff", true, "unit file differs from the one in the registry")]
    [InlineData(TargetState.Launched, "00", false, "unit currently loaded but desired state is launched")]
    [InlineData(TargetState.Loaded, "00", true, "unit currently launched but desired state is loaded")]
    public void The_first_task_of_a_unit_gives_the_reason(TargetState? target, string? localHash, bool isLaunched, string reason)
    {
        DesiredUnit[] desired = target is { } wanted ? [new("a.service", "00", wanted)] : [];
        var current = new Dictionary<string, LocalUnit>();
        if (localHash is not null)
        {
            current["a.service"] = new(localHash, isLaunched);
        }

        Assert.Equal(reason, AgentTasks.Plan(desired, current)[0].Reason);
    }
}
