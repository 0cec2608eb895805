using Coreutil.Core.Linux;
using Coreutil.Etcd.Server.Threads;

namespace Coreutil.Tests.Etcd.Server.Threads;

public sealed class WakeSignalTests
{
    // After a lost signal a request would wait until the next request arrives.
    [Fact]
    public async Task Work_added_before_a_signal_is_always_found()
    {
        const int Items = 20_000;
        var signal = new WakeSignal();
        int added = 0;
        var working = Task.Factory.StartNew(
            () =>
            {
                while (Volatile.Read(ref added) < Items)
                {
                    signal.Wait();
                }
            },
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        for (int item = 0; item < Items; item++)
        {
            Interlocked.Increment(ref added);
            signal.Set();
        }

        await working.Soon();
    }

    [Fact]
    public void Several_signals_before_a_wait_end_only_that_wait()
    {
        var signal = new WakeSignal();
        signal.Set();
        signal.Set();
        Assert.True(IsSet(signal));

        signal.Wait();

        Assert.False(IsSet(signal));
    }

    [Fact]
    public void A_batch_holds_back_the_signals_of_its_own_thread_until_its_end()
    {
        var (own, other) = (new WakeSignal(), new WakeSignal());
        using (WakeSignal.BeginBatch())
        {
            own.Set();
            var thread = new Thread(other.Set);
            thread.Start();
            thread.Join();
            Assert.Equal((false, true), (IsSet(own), IsSet(other)));
        }

        Assert.True(IsSet(own));
    }

    private static bool IsSet(WakeSignal signal)
    {
        using var epoll = new Epoll();
        epoll.Add(signal.Descriptor, 1);
        return !epoll.Wait(new Epoll.Report[1], mayBlock: false).IsEmpty;
    }
}
