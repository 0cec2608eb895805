using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Finds timers that look healthy and do no work.</summary>
internal static class TimerObstacles
{
    /// <summary>Returns why a started timer cannot fire again, or null. The text continues a sentence that begins with its name.</summary>
    public static string? Find(Job timer, ClusterState state)
    {
        if (timer is not { TargetState: TargetState.Launched, Runs.Since: not null, Requirements.Triggered: { } name })
        {
            return null;
        }

        if (!state.Jobs.TryGetValue(name, out var service) || state.StateOf(service, timer.TargetMachine) is not { State.HasExited: true })
        {
            return null;
        }

        var schedule = TimerSchedule.Read(timer.Name, new UnitFile(UnitText.Read(timer.Unit.Text)));
        bool repeats = schedule.Repeats(timer.Runs);
        return repeats ? $"cannot fire, because {name} stays active after its run: remove its RemainAfterExit=" : null;
    }
}
