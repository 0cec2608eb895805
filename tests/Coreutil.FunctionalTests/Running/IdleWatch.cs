using System.Globalization;

namespace Coreutil.FunctionalTests.Running;

/// <summary>Reports each second in which the processor had time to spare. A slow machine has less of it, and so gets fewer tests.</summary>
internal sealed class IdleWatch : IDisposable
{
    private const double IdleShare = 0.15;
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);
    private readonly Timer _timer;
    private (long Idle, long All) _last = ReadTicks();

    public IdleWatch(Action onIdle) => _timer = new(_ => Measure(onIdle), state: null, _interval, _interval);

    public void Dispose() => _timer.Dispose();

    /// <summary>The first line has the ticks of all cores, and the idle ones are its fourth number (proc_stat(5)).</summary>
    private static (long Idle, long All) ReadTicks()
    {
        string[] words = File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries);
        long[] ticks = Array.ConvertAll(words[1..], word => long.Parse(word, CultureInfo.InvariantCulture));
        return (ticks[3], ticks.Sum());
    }

    private void Measure(Action onIdle)
    {
        var before = _last;
        _last = ReadTicks();
        if (_last.Idle - before.Idle > IdleShare * (_last.All - before.All))
        {
            onIdle();
        }
    }
}
