using System.Collections.Immutable;
using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Guard;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Tests.Supervisor.Processes;

namespace Coreutil.Tests.Supervisor.Guard;

/// <summary>The test plays the role of the guard.</summary>
public sealed class GuardLinkTests : IDisposable
{
    private static readonly ProcessIdentity _process = new(7, 70);
    private static readonly ProcessExit _exit = new(ProcessExitKind.Exited, 3);

    private readonly DescriptorWatch _watch = new();
    private readonly SemaphoreSlim _heard = new(0);
    private readonly int _guard;
    private readonly int _unitd;

    public GuardLinkTests() => Assert.True(LocalSockets.TryOpenPair(LocalSockets.SequentialPacket, out _guard, out _unitd));

    public void Dispose()
    {
        _watch.Unwatch(_unitd);
        _watch.Dispose();
        Assert.Equal(0, LibC.Close(_guard));
        Assert.Equal(0, LibC.Close(_unitd));
        _heard.Dispose();
    }

    [Fact]
    public void The_reports_and_descriptors_of_the_guard_can_be_taken_once()
    {
        using var pipe = new Pipe();
        Send(GuardLink.Format(_process, _exit));
        Send("a.socket Stream /a", pipe.Held);
        Send(GuardLink.EndOfBacklog);
        Assert.Equal(0, LibC.Close(pipe.Held));

        var link = Connect();

        Assert.Equal(_exit, link.TryTakeExit(_process));
        Assert.Null(link.TryTakeExit(_process));
        Assert.Null(link.TryTakeDescriptor("other"));
        int taken = Assert.IsType<int>(link.TryTakeDescriptor("a.socket Stream /a"));
        Assert.Null(link.TryTakeDescriptor("a.socket Stream /a"));
        link.DropTheRest(_ => false);
        Assert.False(pipe.IsClosed);
        Assert.Equal(0, LibC.Close(taken));
    }

    [Fact]
    public async Task Unused_descriptors_are_closed_in_both_processes()
    {
        using var pipe = new Pipe();
        Send("gone", pipe.Held);
        Send(GuardLink.EndOfBacklog);
        Assert.Equal(0, LibC.Close(pipe.Held));
        var link = Connect();

        link.DropTheRest(_ => false);
        link.DropTheRest(_ => false);

        await pipe.UntilClosedAsync();
        Assert.Equal("drop gone", Receive());
        link.DropDescriptor("last");
        Assert.Equal("drop last", Receive());
    }

    [Fact]
    public async Task Each_later_report_of_the_guard_is_received()
    {
        Send(GuardLink.EndOfBacklog);
        var link = Connect();
        foreach (int status in (int[])[1, 2])
        {
            Send(GuardLink.Format(_process, new(ProcessExitKind.Exited, status)));
            Assert.True(await _heard.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));

            Assert.Equal(status, link.TryTakeExit(_process)?.Status);
        }
    }

    // On a busy machine a guard once took more than two seconds. unitd then continued without its sockets.
    [Fact]
    public void A_slow_guard_is_waited_for_without_a_limit()
    {
        Send(GuardLink.EndOfBacklog);
        Connect();

        const int receiveTimeout = 20;
        byte[] limit = new byte[2 * sizeof(long)];
        using var socket = new Socket(new SafeSocketHandle(_unitd, ownsHandle: false));
        Assert.Equal(limit.Length, socket.GetRawSocketOption(LocalSockets.Level, receiveTimeout, limit));
        Assert.All(limit, part => Assert.Equal(0, part));
    }

    // A service may create any number of orphaned processes.
    [Fact]
    public async Task Ends_of_unknown_processes_are_dropped()
    {
        ProcessIdentity early = new(8, 80), late = new(9, 90);
        Send(GuardLink.Format(_process, _exit) + GuardLink.Format(early, _exit));
        Send(GuardLink.EndOfBacklog);
        var link = Connect();

        link.DropTheRest(pid => pid == _process.Pid);
        Send(GuardLink.Format(late, _exit));
        Assert.True(await _heard.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));

        Assert.Equal([_exit, null, null], new[] { _process, early, late }.Select(link.TryTakeExit));
    }

    // The guard once blocked on a unitd that had stopped reading, and could then not kill it.
    [Fact]
    public async Task A_unitd_that_does_not_read_does_not_block_the_guard_and_gets_the_reports_later()
    {
        var line = new GuardLine(TimeProvider.System);
        int unitd = Assert.IsType<int>(line.TryOpen());
        line.Begin();

        await Task.Run(() => Array.ForEach([.. Enumerable.Range(1, 1000)], pid => line.Tell(new(pid, 7), _exit, "")), TestContext.Current.CancellationToken).Soon();

        byte[] buffer = new byte[GuardLink.LargestMessage];
        string told = "";
        while (!told.EndsWith(GuardLink.Format(new(1000, 7), _exit), StringComparison.Ordinal))
        {
            Assert.True(LocalSockets.Send(unitd, Encoding.UTF8.GetBytes(GuardLink.Alive), []) > 0);
            told += Encoding.UTF8.GetString(buffer, 0, (int)LocalSockets.Receive(unitd, buffer, out _));
        }

        Assert.Equal(GuardLink.EndOfBacklog + string.Concat(Enumerable.Range(1, 1000).Select(pid => GuardLink.Format(new(pid, 7), _exit))), told);
        Assert.Equal(0, LibC.Close(unitd));
    }

    // The new program would not know of the request, and the units would keep running.
    [Fact]
    public void A_guard_that_was_asked_to_end_does_not_execute_another_program() =>
        Assert.Equal("it is asked to end", new GuardMemory().Execute("/nowhere", new CancellationToken(canceled: true)));

    // The memory of the guard is limited, however long it runs.
    [Fact]
    public void The_next_unitd_receives_the_last_4096_ends()
    {
        var line = new GuardLine(TimeProvider.System);
        for (int pid = 1; pid <= 5000; pid++)
        {
            line.Tell(new(pid, 7), new(ProcessExitKind.Exited, pid % 200), "");
        }

        int unitd = Assert.IsType<int>(line.TryOpen());
        line.Begin();
        var link = new GuardLink(unitd);

        Assert.Equal(Enumerable.Range(905, 4096), Enumerable.Range(1, 5000).Where(pid => link.TryTakeExit(new(pid, 7))?.Status == pid % 200));
        Assert.Equal(0, LibC.Close(unitd));
    }

    [Fact]
    public void The_orphans_of_one_service_do_not_displace_the_ends_of_another()
    {
        var line = new GuardLine(TimeProvider.System);
        ProcessIdentity first = new(1, 1), last = new(2, 2);
        line.Tell(first, _exit, "0::/unitd/a.service");
        for (int pid = 1; pid <= 5000; pid++)
        {
            line.Tell(new(pid, 7), _exit, "0::/unitd/b.service");
        }

        line.Tell(last, _exit, "0::/unitd/c.service");
        int unitd = Assert.IsType<int>(line.TryOpen());
        line.Begin();
        var link = new GuardLink(unitd);

        Assert.Equal([_exit, _exit], new[] { first, last }.Select(link.TryTakeExit));
        Assert.Equal(0, LibC.Close(unitd));
    }

    // During an upgrade the guard executes the new program while its unitd keeps running. Descriptors keep their numbers.
    [Fact]
    public async Task The_program_that_replaces_a_guard_keeps_its_knowledge()
    {
        using var pipe = new Pipe();
        var before = new GuardLine(TimeProvider.System);
        before.Tell(_process, _exit, "");
        int unitd = Assert.IsType<int>(before.TryOpen());
        before.Begin();
        var link = new GuardLink(unitd);
        link.KeepDescriptor("a.socket Stream /a", pipe.Held);
        link.TellAlive();
        await Eventually.IsTrueAsync(() => before.IsHeard, "the message of unitd is not received");
        var memory = before.Remember();

        var after = new GuardLine(TimeProvider.System);
        after.Recall(memory with { Kept = memory.Kept.ToImmutableDictionary(kept => kept.Key, kept => LibC.FileControl(kept.Value, LibC.DuplicateCloseOnExec, 3)) });
        Assert.True(after.IsHeard);
        int next = Assert.IsType<int>(after.TryOpen());
        after.Begin();
        var nextLink = new GuardLink(next);

        Assert.Equal(_exit, nextLink.TryTakeExit(_process));
        Assert.Equal(0, LibC.Close(Assert.IsType<int>(nextLink.TryTakeDescriptor("a.socket Stream /a"))));
        Assert.Equal((0, 0), (LibC.Close(unitd), LibC.Close(next)));
    }

    private GuardLink Connect()
    {
        var link = new GuardLink(_unitd);
        link.Watch(_watch, () => _heard.Release());
        return link;
    }

    private void Send(string message, params ReadOnlySpan<int> descriptors) => Assert.True(LocalSockets.Send(_guard, Encoding.UTF8.GetBytes(message), descriptors) > 0);

    private string Receive()
    {
        Span<byte> buffer = stackalloc byte[100];
        return Encoding.UTF8.GetString(buffer[..(int)LocalSockets.Receive(_guard, buffer, out _)]);
    }
}
