using System.Threading.Channels;
using Coreutil.Supervisor.Jobs;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Mounts;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Units;

namespace Coreutil.Supervisor.Supervision;

/// <summary>
/// Watches the host and tells the units. The kernel reports mounts. Nothing reports changes of the host's services, of devices, of adopted processes and of the
/// clock, so HostWatch looks at them every two seconds.
/// </summary>
internal sealed class HostWatch : IDisposable
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(2);

    private readonly Channel<bool> _hurry = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly UnitTable _units;
    private readonly HostStandIns _standIns;
    private readonly TimeProvider _time;
    private readonly Action<Action> _post;
    private readonly ClockWatch _clock;
    private readonly MountWatch _mounts;

    /// <param name="units">The units that are informed.</param>
    /// <param name="standIns">Checks which services of the host are up.</param>
    /// <param name="descriptors">Reports changes of the mount table.</param>
    /// <param name="time">The clock.</param>
    /// <param name="post">Queues a step on the supervisor's loop.</param>
    public HostWatch(UnitTable units, HostStandIns standIns, DescriptorWatch descriptors, TimeProvider time, Action<Action> post)
    {
        (_units, _standIns, _time, _post) = (units, standIns, time, post);
        _clock = new ClockWatch(time);
        _mounts = new MountWatch(descriptors, () => post(CheckMounts));
    }

    /// <summary>HostWatch calls this on the loop when the clock was set, before it tells the units.</summary>
    public Action<TimeSpan> ClockSet { get; init; } = _ => { };

    /// <summary>HostWatch calls this on the loop after each look.</summary>
    public Action Looked { get; init; } = () => { };

    /// <summary>Looks at once, because a new unit was added.</summary>
    public void Hurry() => _hurry.Writer.TryWrite(true);

    public void Dispose() => _mounts.Dispose();

    public async Task RunAsync(CancellationToken cancel)
    {
        while (!cancel.IsCancellationRequested)
        {
            var names = new TaskCompletionSource<string[]>(TaskCreationOptions.RunContinuationsAsynchronously);
            _post(() => names.SetResult([.. _units.Of<StandInUnit>().Select(unit => unit.Name)]));
            foreach (string name in await names.Task.WaitAsync(cancel))
            {
                bool answers = await _standIns.ProbeAsync(name, cancel);
                _post(() => (_units.Find(name) as StandInUnit)?.Observe(answers));
            }

            _post(CheckClock);
            _post(CheckAdopted);
            _post(() => Array.ForEach(_units.Of<DeviceUnit>(), device => device.Look()));
            _post(Looked);
            await Task.WhenAny(Task.Delay(_period, _time, cancel), _hurry.Reader.WaitToReadAsync(cancel).AsTask());
            _hurry.Reader.TryRead(out _);
        }
    }

    /// <summary>Called on the loop.</summary>
    public void CheckAdopted() => Array.ForEach(_units.Of<ProcessUnit>(), service => service.CheckAdopted());

    /// <summary>Called on the loop.</summary>
    public void CheckMounts() => CheckMounts(_units.Of<MountUnit>());

    /// <summary>Called on the loop.</summary>
    public void CheckMounts(params MountUnit[] mounts)
    {
        if (mounts.Length > 0)
        {
            var points = _mounts.Read();
            Array.ForEach(mounts, mount => mount.Observe(points));
        }
    }

    private void CheckClock()
    {
        var step = _clock.TakeStep();
        if (step == TimeSpan.Zero)
        {
            return;
        }

        ClockSet(step);
        Array.ForEach(_units.Of<SupervisedUnit>(), unit => unit.OnClockSet(step));
        Array.ForEach(_units.Of<TimerUnit>(), timer => timer.FollowClock());
    }
}
