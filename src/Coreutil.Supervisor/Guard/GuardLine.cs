using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Supervisor.Guard;

/// <summary>
/// The guard's end of its connection to unitd. It keeps everything that the next unitd has to know. <see cref="GuardLink"/> is the other end.
/// </summary>
internal sealed class GuardLine(TimeProvider time)
{
    /// <summary>The number of process exits that the guard keeps for the next unitd.</summary>
    private const int Most = 4096;

    /// <summary>The longest time that the guard waits for the last messages of a unitd. A child of that unitd may keep the connection open.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(1);

    /// <summary>The exits by the cgroup of the process. The oldest come first.</summary>
    private readonly Dictionary<string, Queue<string>> _ended = new(StringComparer.Ordinal);

    private readonly DescriptorStore _store = new();
    private readonly Lock _telling = new();
    private Thread? _listener;
    private int _link = -1;

    /// <summary>The exits for which the connection to the present unitd had no room.</summary>
    private string _untold = "";

    /// <summary>The number of the present unitd. <see cref="_heard"/> is the number of the last one that was ready.</summary>
    private volatile int _present;
    private volatile int _heard;
    private long _lastAlive;

    /// <summary>Called by the listening thread when a new unitd reports for the first time that it is alive.</summary>
    public Action Heard { get; set; } = () => { };

    /// <summary>True if the present unitd is ready.</summary>
    public bool IsHeard => _heard == _present;

    /// <summary>True if this unitd or an earlier one was ready.</summary>
    public bool HasHeard => _heard > 0;

    /// <summary>The time at which unitd last reported that it is alive, or at which it was started (a timestamp).</summary>
    public long LastAlive => Volatile.Read(ref _lastAlive);

    /// <summary>The exit code that unitd has chosen for the guard. Null if it has chosen none.</summary>
    public int? ExitCode { get; private set; }

    private IEnumerable<string> AllEnded => _ended.Values.SelectMany(group => group);

    /// <summary>Waits until all messages of a unitd that has ended are read.</summary>
    public void End() => _listener?.Join(_patience);

    /// <summary>Opens a new connection, and returns the end for the next unitd. The caller closes it. Returns null with errno set if this fails.</summary>
    public int? TryOpen()
    {
        LibC.Close(_link);
        _present++;
        return LocalSockets.TryOpenPair(LocalSockets.SequentialPacket, out _link, out int end)
            ? end
            : null;
    }

    /// <summary>Returns the state for the program that this guard executes.</summary>
    public GuardMemory Remember() => new() { Link = _link, Kept = _store.All.ToImmutableDictionary(), Ended = [.. AllEnded] };

    /// <summary>Restores the state of the program that ran in this process before. Its unitd is ready.</summary>
    public void Recall(GuardMemory memory)
    {
        foreach (var (key, descriptor) in memory.Kept)
        {
            _store.Take($"{GuardLink.Keep} {key}", [descriptor]);
        }

        _ended[""] = new(memory.Ended);
        _link = memory.Link;
        _heard = ++_present;
        Listen();
    }

    /// <summary>Sends the collected state to the next unitd, and begins to read its messages.</summary>
    public void Begin()
    {
        _untold = "";
        Listen();
        foreach (var (key, descriptor) in _store.All)
        {
            Send(key, descriptor);
        }

        var batch = new StringBuilder();
        foreach (string ended in AllEnded)
        {
            if (batch.Length + ended.Length > GuardLink.LargestMessage)
            {
                Send(batch.ToString());
                batch.Clear();
            }

            batch.Append(ended);
        }

        if (batch.Length > 0)
        {
            Send(batch.ToString());
        }

        Send(GuardLink.EndOfBacklog);
    }

    /// <summary>
    /// Reports to unitd how a child of the guard ended. This never waits for unitd, because the guard must be able to kill a unitd that hangs. While unitd does
    /// not read, the guard collects one more message for it. Only the next unitd gets the exits beyond that.
    /// </summary>
    /// <param name="process">The child.</param>
    /// <param name="exit">How it ended.</param>
    /// <param name="membership">The content of its /proc/PID/cgroup.</param>
    public void Tell(ProcessIdentity process, ProcessExit exit, string membership)
    {
        string ended = GuardLink.Format(process, exit);
        if (!_ended.TryGetValue(membership, out var group))
        {
            _ended[membership] = group = [];
        }

        group.Enqueue(ended);
        if (_ended.Values.Sum(endings => endings.Count) > Most)
        {
            ForgetOne();
        }

        lock (_telling)
        {
            _untold += _untold.Length + ended.Length <= GuardLink.LargestMessage ? ended : "";
            TellRest();
        }
    }

    /// <summary>Removes the oldest exit of the largest group. So a service with many orphans does not displace the exit codes of other services.</summary>
    private void ForgetOne()
    {
        var (membership, group) = _ended.MaxBy(group => group.Value.Count);
        group.Dequeue();
        if (group.Count == 0)
        {
            _ended.Remove(membership);
        }
    }

    /// <summary>Sends the collected message, if the connection has room.</summary>
    private void TellRest()
    {
        lock (_telling)
        {
            if (_untold.Length > 0 && LocalSockets.Send(_link, Encoding.UTF8.GetBytes(_untold), [], LocalSockets.NoWait) > 0)
            {
                _untold = "";
            }
        }
    }

    /// <summary>Sends a message. If unitd has died in the meantime, the next one gets the collected state.</summary>
    private void Send(string message, params ReadOnlySpan<int> descriptors) => LocalSockets.Send(_link, Encoding.UTF8.GetBytes(message), descriptors);

    private void Listen()
    {
        Volatile.Write(ref _lastAlive, time.GetTimestamp());
        var (link, number) = (_link, _present);
        _listener = new Thread(() => Listen(link, number)) { IsBackground = true, Name = "store" };
        _listener.Start();
    }

    private void Listen(int link, int number)
    {
        Span<byte> message = stackalloc byte[GuardLink.LargestMessage];
        for (; ; )
        {
            nint count = LocalSockets.Receive(link, message, out int[] descriptors);
            if (count > 0)
            {
                string text = Encoding.UTF8.GetString(message[..(int)count]);
                _store.Take(text, descriptors);
                if (text == GuardLink.Alive && number == _present)
                {
                    Volatile.Write(ref _lastAlive, time.GetTimestamp());
                    TellRest();
                    if (_heard < number)
                    {
                        _heard = number;
                        Heard();
                    }
                }
                else if (text.StartsWith(GuardLink.ExitCode, StringComparison.Ordinal))
                {
                    ExitCode = int.Parse(text.AsSpan(GuardLink.ExitCode.Length), CultureInfo.InvariantCulture);
                }
                else if (text.StartsWith(GuardLink.Drop, StringComparison.Ordinal))
                {
                    LocalSockets.Send(link, Encoding.UTF8.GetBytes(GuardLink.Dropped), []);
                }
            }
            else if (count == 0 || Marshal.GetLastPInvokeError() != LibC.Interrupted)
            {
                return;
            }
        }
    }
}
