using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Etcd.Server.Threads;

/// <summary>
/// Lets one thread sleep until other threads have work for it. The sleeper looks for work after each wait. The other threads add work first and signal then.
/// If the sleeper has not yet seen the previous signal, a new one only sets a flag. The signal is an eventfd(2), so the woken thread needs no lock.
/// </summary>
internal sealed class WakeSignal
{
    [ThreadStatic]
    private static Batch? _batch;

    private int _isSet;

    /// <summary>Readable while the signal is set. The finalizer closes it, because other threads may signal after the sleeper has ended.</summary>
    public SafeFileHandle Descriptor { get; } =
        new(SystemError.Check(LibC.EventCreate(0, LibC.OpenCloseOnExec), "eventfd"), ownsHandle: true);

    /// <summary>
    /// Holds back the signals of the calling thread until the result is disposed. A woken thread often takes the core at once, and would then find only the
    /// first item of a batch. The caller must not wait for another thread meanwhile, and must not nest these calls.
    /// </summary>
    public static Batch BeginBatch() => (_batch ??= new()).Begin();

    public void Set()
    {
        if (_batch?.TryAdd(this) != true && Interlocked.Exchange(ref _isSet, 1) == 0)
        {
            SystemError.Check(LibC.EventWrite(Descriptor, 1), "eventfd_write");
        }
    }

    /// <summary>Returns at once when there was a signal since the last call.</summary>
    public void Wait()
    {
        while (LibC.EventRead(Descriptor, out _) < 0)
        {
            // Only a signal of the process interrupts the read.
        }

        Interlocked.Exchange(ref _isSet, 0);
    }

    internal sealed class Batch : IDisposable
    {
        private readonly List<WakeSignal> _signals = [];
        private bool _isOpen;

        public Batch Begin()
        {
            _isOpen = true;
            return this;
        }

        public bool TryAdd(WakeSignal signal)
        {
            if (_isOpen && !_signals.Contains(signal))
            {
                _signals.Add(signal);
            }

            return _isOpen;
        }

        public void Dispose()
        {
            _isOpen = false;
            _signals.ForEach(signal => signal.Set());
            _signals.Clear();
        }
    }
}
