using System.Runtime.InteropServices;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Supervisor.Journal;

/// <summary>
/// Reads the output of units. Each unit has a named pipe, which its processes hold open for reading too. So no process gets EPIPE while unitd is down, and the
/// next unitd continues where the last one stopped. One thread waits for all pipes.
/// </summary>
public sealed unsafe class OutputPump : IDisposable
{
    private readonly object _gate = new();
    private readonly Epoll _poll = new();
    private readonly StopSignal _stop;
    private readonly Dictionary<int, Source> _sources = [];
    private readonly byte[] _buffer = new byte[64 * 1024];
    private readonly Thread _thread;
    private bool _isStopping;

    public OutputPump()
    {
        _stop = new(_poll);
        _thread = new Thread(Pump) { IsBackground = true, Name = "output" };
        _thread.Start();
    }

    /// <summary>Opens the pipe at <paramref name="path"/>, and creates it if necessary.</summary>
    /// <param name="path">The named pipe.</param>
    /// <param name="onLines">Called with all complete lines of one read.</param>
    /// <param name="half">The beginning of a line that another supervisor has read.</param>
    public OutputPipe Open(string path, Action<IReadOnlyList<string>> onLines, byte[] half)
    {
        if (!File.Exists(path) && LibC.MakeFifo(path, 0x180) != 0)
        {
            throw new IOException($"cannot make the pipe {path}: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        var pipe = new OutputPipe(
            LibC.Open(path, LibC.OpenReadWrite | LibC.OpenCloseOnExec, 0),
            LibC.Open(path, LibC.OpenReadWrite | LibC.OpenNonBlocking | LibC.OpenCloseOnExec, 0));
        if (pipe.Writing < 0 || pipe.Reading < 0)
        {
            string why = Marshal.GetLastPInvokeErrorMessage();
            pipe.Close();
            throw new IOException($"cannot open the pipe {path}: {why}");
        }

        lock (_gate)
        {
            _sources[pipe.Reading] = new Source(onLines, half);
            _poll.Watch(pipe.Reading, isOnce: false);
        }

        return pipe;
    }

    /// <summary>The descriptor for output that cannot be kept.</summary>
    public int Nowhere { get; } = LibC.Open("/dev/null", LibC.OpenReadWrite | LibC.OpenCloseOnExec, 0);

    /// <summary>Reads the output that is in the pipe now.</summary>
    /// <param name="pipe">The pipe of the service.</param>
    /// <param name="isAll">True if no process writes any more. An incomplete line then ends here.</param>
    public void Drain(OutputPipe pipe, bool isAll)
    {
        lock (_gate)
        {
            if (_sources.TryGetValue(pipe.Reading, out var source))
            {
                Read(pipe.Reading, source, isAll);
            }
        }
    }

    /// <summary>Reads the remaining output and closes the pipe.</summary>
    public void Close(OutputPipe pipe)
    {
        lock (_gate)
        {
            Drain(pipe, isAll: true);
            _sources.Remove(pipe.Reading);
            _poll.Unwatch(pipe.Reading);
            pipe.Close();
        }
    }

    /// <summary>Stops all reading until the result is disposed of. All complete lines that were read before have been reported.</summary>
    public IDisposable Freeze() => new HeldLock(_gate);

    /// <summary>
    /// Returns the beginning of a line that is not complete yet. It is empty unless the caller has frozen the pump, because the pump may continue to read.
    /// </summary>
    public byte[] HalfLine(OutputPipe pipe) => Monitor.IsEntered(_gate) && _sources.TryGetValue(pipe.Reading, out var source) ? source.Rest : [];

    public void Dispose()
    {
        _isStopping = true;
        _stop.Set();
        _thread.Join();
        _stop.Dispose();
        _poll.Dispose();
        LibC.Close(Nowhere);
    }

    private void Pump()
    {
        var ready = new Epoll.Report[64];
        while (!_isStopping)
        {
            foreach (var report in _poll.Wait(ready, mayBlock: true))
            {
                int descriptor = (int)report.Number;

                // Closing a pipe takes the lock too. So a descriptor that is still listed belongs to the same pipe.
                lock (_gate)
                {
                    if (_sources.TryGetValue(descriptor, out var source))
                    {
                        Read(descriptor, source, isAll: false);
                    }
                }
            }
        }
    }

    /// <summary>Reads the output that is in the pipe now, and no more. A service that prints all the time must not keep the others waiting.</summary>
    private void Read(int descriptor, Source source, bool isAll)
    {
        int waiting = 0;
        _ = LibC.DeviceControl(descriptor, LibC.BytesToRead, &waiting);
        for (int count; waiting > 0; waiting -= count)
        {
            fixed (byte* into = _buffer)
            {
                // There is less to read if the service itself has read from the pipe.
                count = (int)LibC.Read(descriptor, into, (nuint)Math.Min(waiting, _buffer.Length));
            }

            if (count <= 0)
            {
                break;
            }

            source.Take(_buffer.AsSpan(0, count));
        }

        source.Report(isAll);
    }

    /// <summary>Splits bytes into lines. A line that is too long is cut into pieces.</summary>
    private sealed class Source(Action<IReadOnlyList<string>> onLines, byte[] half)
    {
        private readonly List<byte> _rest = [.. half];
        private readonly List<string> _lines = [];

        public byte[] Rest => [.. _rest];

        public void Take(ReadOnlySpan<byte> bytes)
        {
            foreach (byte next in bytes)
            {
                if (IsFullBefore(next))
                {
                    EndLine();
                }

                if (next == '\n')
                {
                    EndLine();
                }
                else
                {
                    _rest.Add(next);
                }
            }
        }

        public void Report(bool isAll)
        {
            if (isAll && _rest.Count > 0)
            {
                EndLine();
            }

            if (_lines.Count > 0)
            {
                onLines(_lines);
                _lines.Clear();
            }
        }

        /// <summary>A piece takes up to three more bytes, so that it does not end inside a character of UTF-8.</summary>
        private bool IsFullBefore(byte next)
        {
            bool continuesCharacter = (next & 0xC0) == 0x80;
            return _rest.Count >= JournalLine.LongestText + (continuesCharacter ? 3 : 0);
        }

        private void EndLine()
        {
            _lines.Add(Encoding.UTF8.GetString(CollectionsMarshal.AsSpan(_rest)));
            _rest.Clear();
        }
    }
}

/// <summary>
/// The named pipe of a service, opened twice. The processes of the service share the first descriptor. They may read the output themselves, and they may change
/// the flags of the descriptor. The pump uses only the second one, which never blocks.
/// </summary>
/// <param name="Writing">The output descriptor for a new process.</param>
/// <param name="Reading">The descriptor from which the pump reads.</param>
public readonly record struct OutputPipe(int Writing, int Reading)
{
    internal void Close()
    {
        LibC.Close(Writing);
        LibC.Close(Reading);
    }
}
