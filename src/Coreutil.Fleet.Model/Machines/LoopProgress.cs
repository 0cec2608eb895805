namespace Coreutil.Fleet.Machines;

/// <summary>
/// Lets a loop of fleetd show that it gets on with its work. The loop stamps it, and a watcher looks at it at regular intervals.
/// <para>
/// It counts those looks and no time. So a process that was suspended, or that gets little processor time, does not suspect its own loops,
/// because the watcher is held up with them.
/// </para>
/// </summary>
public sealed class LoopProgress
{
    private const int Resting = -1;
    private readonly Lock _lock = new();
    private int _looks = Resting;

    /// <summary>Begins a pass, which the disposal of the result ends. Between two passes a loop may wait for any time.</summary>
    public Pass BeginPass()
    {
        Begin();
        return new(this);
    }

    /// <summary>Begins work that only its success ends. A repeated attempt continues the failed one.</summary>
    public void Begin() => Change(looks => Math.Max(looks, 0));

    /// <summary>Says that long work has got one step further.</summary>
    public void Stamp() => Change(looks => Math.Min(looks, 0));

    public void End() => Change(_ => Resting);

    /// <summary>Returns how many looks in a row, with this one, have found work under way and no progress.</summary>
    public int Look() => Math.Max(0, Change(looks => looks == Resting ? Resting : looks + 1));

    private int Change(Func<int, int> change)
    {
        lock (_lock)
        {
            return _looks = change(_looks);
        }
    }

    public readonly struct Pass(LoopProgress progress) : IDisposable
    {
        public void Dispose() => progress.End();
    }
}
