using System.Collections.Concurrent;
using System.Globalization;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Supervisor.Guard;

/// <summary>
/// unitd's end of the connection to its <see cref="GuardProcess"/>. unitd learns from it how processes of an earlier unitd ended, and gets the sockets on which the
/// earlier unitd listened.
/// </summary>
public sealed class GuardLink
{
    /// <summary>The text of the message that follows the collected state.</summary>
    public const string EndOfBacklog = "end";

    /// <summary>A message of unitd begins with <see cref="Keep"/> or <see cref="Drop"/>, followed by a key. The first one brings a descriptor.</summary>
    public const string Keep = "keep";

    public const string Drop = "drop";

    /// <summary>Reports that the main loop of unitd is running.</summary>
    public const string Alive = "alive";

    /// <summary>Makes the guard end with the number that follows, as soon as unitd has ended.</summary>
    public const string ExitCode = "exit ";

    /// <summary>The guard's answer to each <see cref="Drop"/>.</summary>
    public const string Dropped = "dropped";

    /// <summary>
    /// The keys of unitd's own socket, of the client that requested an upgrade, and of the notification socket. No unit has such a name.
    /// </summary>
    public const string ListenerKey = "listener";
    public const string ClientKey = "client";
    public const string NotifyKey = "notify";

    public const int LargestMessage = 16 * 1024;

    /// <summary>unitd ends with this exit code if the guard is to start the program on disk.</summary>
    public const int Succession = 75;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<ProcessIdentity, ProcessExit> _exits = new();
    private readonly Dictionary<string, int> _kept = new(StringComparer.Ordinal);
    private readonly object _gate = new();
    private int _drops;
    private volatile Func<int, bool> _isAwaited = _ => true;

    /// <summary>Reads the state that the guard has collected.</summary>
    public GuardLink(int descriptor)
    {
        Descriptor = descriptor;
        LibC.FileControl(descriptor, LibC.SetDescriptorFlags, LibC.CloseOnExecFlag);

        // On a busy machine the guard may be late. Without this wait, unitd would lose the sockets and the exit codes.
        while (Receive(out int[] descriptors) is { } message && message != EndOfBacklog)
        {
            if (descriptors is [var kept])
            {
                _kept[message] = kept;
            }
            else
            {
                Take(message);
            }
        }
    }

    public int Descriptor { get; }

    /// <summary>Reads the guard's later messages.</summary>
    /// <param name="watch">Reports that a message has arrived.</param>
    /// <param name="onExit">Called on another thread after each message, and when the guard is gone.</param>
    public void Watch(DescriptorWatch watch, Action onExit) => watch.Watch(Descriptor, () =>
    {
        if (Receive(out _) is { } message)
        {
            Take(message);
            Watch(watch, onExit);
        }

        onExit();
    });

    /// <summary>False if the guard is gone. It then reports nothing any more.</summary>
    public bool IsThere { get; private set; } = true;

    /// <summary>Gives the guard a copy of a descriptor. It replaces the descriptor with the same key.</summary>
    public void KeepDescriptor(string key, int descriptor) => LocalSockets.Send(Descriptor, Encoding.UTF8.GetBytes($"{Keep} {key}"), [descriptor], LocalSockets.NoWait);

    /// <summary>Reports that unitd is alive, and is called regularly. If the reports stop, the guard kills unitd and starts another one.</summary>
    public void TellAlive() => LocalSockets.Send(Descriptor, Encoding.UTF8.GetBytes(Alive), [], LocalSockets.NoWait);

    public void TellExitCode(int code) => LocalSockets.Send(Descriptor, Encoding.UTF8.GetBytes($"{ExitCode}{code.ToString(CultureInfo.InvariantCulture)}"), []);

    public void DropDescriptor(string key)
    {
        lock (_gate)
        {
            _drops += LocalSockets.Send(Descriptor, Encoding.UTF8.GetBytes($"{Drop} {key}"), [], LocalSockets.NoWait) > 0 ? 1 : 0;
        }
    }

    /// <summary>Waits until the guard has closed all dropped descriptors. If the guard does not answer, the wait ends after a second.</summary>
    public void WaitForDrops()
    {
        lock (_gate)
        {
            while (_drops > 0 && IsThere && Monitor.Wait(_gate, _patience))
            {
                // The guard has answered one more time.
            }
        }
    }

    /// <summary>Returns the descriptor that an earlier unitd left under the key. The caller now owns it, and the guard still has its copy.</summary>
    public int? TryTakeDescriptor(string key) => _kept.Remove(key, out int descriptor) ? descriptor : null;

    /// <summary>Returns a kept socket. Null if there is none, or if its path was deleted and no client would find it.</summary>
    public Socket? TryTakeSocket(string key)
    {
        var socket = TryTakeDescriptor(key) is { } descriptor ? SocketDescriptor.Adopt(descriptor) : null;
        if (socket?.LocalEndPoint?.ToString() is { } address && (address.StartsWith('@') || File.Exists(address)))
        {
            return socket;
        }

        socket?.Dispose();
        return null;
    }

    /// <summary>
    /// Closes the descriptors that no unit has taken, because their units are gone. From now on only the exits of awaited processes are kept, because a service
    /// may leave any number of orphans.
    /// </summary>
    /// <param name="isAwaited">Returns true if a unit will ask how the process ended. It is called on any thread.</param>
    public void DropTheRest(Func<int, bool> isAwaited)
    {
        _isAwaited = isAwaited;
        foreach (var process in _exits.Keys.Where(process => !isAwaited(process.Pid)))
        {
            _exits.TryRemove(process, out _);
        }

        foreach (var (key, descriptor) in _kept)
        {
            LibC.Close(descriptor);
            DropDescriptor(key);
        }

        _kept.Clear();
    }

    public ProcessExit? TryTakeExit(ProcessIdentity process) => _exits.TryRemove(process, out var exit) ? exit : null;

    public static string Format(ProcessIdentity process, ProcessExit exit) =>
        string.Create(CultureInfo.InvariantCulture, $"{process.Pid} {process.StartTime} {(int)exit.Kind} {exit.Status}\n");

    private void Take(string message)
    {
        if (message == Dropped)
        {
            lock (_gate)
            {
                _drops--;
                Monitor.Pulse(_gate);
            }

            return;
        }

        foreach (string[] fields in message.Split('\n').Select(line => line.Split(' ')).Where(fields => fields.Length == 4))
        {
            var process = new ProcessIdentity(int.Parse(fields[0], CultureInfo.InvariantCulture), ulong.Parse(fields[1], CultureInfo.InvariantCulture));
            if (_isAwaited(process.Pid))
            {
                _exits[process] = new((ProcessExitKind)int.Parse(fields[2], CultureInfo.InvariantCulture), int.Parse(fields[3], CultureInfo.InvariantCulture));
            }
        }
    }

    private string? Receive(out int[] descriptors)
    {
        Span<byte> buffer = stackalloc byte[LargestMessage];
        for (; ; )
        {
            nint count = LocalSockets.Receive(Descriptor, buffer, out descriptors);
            if (count < 0 && Marshal.GetLastPInvokeError() == LibC.Interrupted)
            {
                continue;
            }

            if (count <= 0)
            {
                IsThere = false;
                return null;
            }

            return Encoding.UTF8.GetString(buffer[..(int)count]);
        }
    }
}
