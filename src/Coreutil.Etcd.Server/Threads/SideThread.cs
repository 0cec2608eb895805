using System.Runtime.ExceptionServices;

namespace Coreutil.Etcd.Server.Threads;

/// <summary>Runs one action at a time on its own thread, while the calling thread does something else.</summary>
internal sealed class SideThread
{
    private readonly WakeSignal _begun = new();
    private readonly WakeSignal _ended = new();
    private Action? _work;
    private Exception? _failure;
    private Thread? _thread;

    /// <summary>Returns when both actions are done. Rethrows an exception of either.</summary>
    public void Do(Action work, Action meanwhile)
    {
        _work = work;
        if (_thread is null)
        {
            _thread = new Thread(Run) { IsBackground = true };
            _thread.Start();
        }

        _begun.Set();
        try
        {
            meanwhile();
        }
        finally
        {
            _ended.Wait();
        }

        if (_failure is { } failure)
        {
            ExceptionDispatchInfo.Throw(failure);
        }
    }

    public void End()
    {
        _work = null;
        _begun.Set();
    }

    private void Run()
    {
        for (_begun.Wait(); _work is { } work; _begun.Wait())
        {
            try
            {
                work();
            }
#pragma warning disable CA1031 // The waiting thread rethrows every exception.
            catch (Exception failure)
#pragma warning restore CA1031
            {
                _failure = failure;
            }

            _ended.Set();
        }
    }
}
