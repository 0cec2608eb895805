using System.Text;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Journal;

/// <summary>A place in a unit's journal: the number of rotations so far, and the position in the newer file.</summary>
public readonly record struct JournalCursor(int Rotations, long Position)
{
    public bool IsBefore(JournalCursor other) => (Rotations, Position).CompareTo((other.Rotations, other.Position)) < 0;
}

/// <summary>
/// The output of one unit, in two files of limited size. When the newer file is full, it replaces the older one. The last lines are read from the end of the
/// files. New lines wake the readers that follow the journal, and they read only these lines. Lines that cannot be written, for example to a full disk, are
/// lost and counted.
/// </summary>
public sealed class UnitJournal(string path, long maximumBytes = UnitJournal.LargestFile)
{
    public const long LargestFile = 4 * 1024 * 1024;

    /// <summary>The words by which a reader recognises the notice of a gap.</summary>
    public const string LossNotice = "lines were lost here";

    /// <summary>The number of characters that are written at once. A service may print more lines in a second than files can be opened.</summary>
    private const int Portion = 64 * 1024;

    private readonly Lock _gate = new();
    private long _length = -1;
    private int _rotations;
    private int _lost;

    /// <summary>The bytes of the disk that all writes have taken.</summary>
    private long _writtenBytes;
    private TaskCompletionSource? _appended;

    /// <summary>The size at which the newer file is full.</summary>
    public long FileBytes { get; set; } = maximumBytes;

    private string OlderPath => path + ".1";

    /// <returns>The bytes of the disk that these lines have taken.</returns>
    public long Append(params ReadOnlySpan<JournalLine> lines)
    {
        lock (_gate)
        {
            long before = _writtenBytes;
            for (int written = 0; written < lines.Length;)
            {
                int begin = written;
                var text = new StringBuilder(_lost == 0 ? "" : Notice(lines[begin], $"{_lost}", "could not be written").Write());
                while (written < lines.Length && text.Length < Portion)
                {
                    text.Append(lines[written++].Write());
                }

                TryWrite(text.ToString(), written - begin);
            }

            if (_lost == 0)
            {
                _appended?.TrySetResult();
                _appended = null;
            }

            return _writtenBytes - before;
        }
    }

    /// <summary>The journal of a short run has a few lines, but takes a whole block of the disk.</summary>
    internal static long OnDisk(long length)
    {
        const long BlockBytes = 4096;
        return (length + BlockBytes - 1) / BlockBytes * BlockBytes;
    }

    /// <summary>Deletes the older file, or the only one.</summary>
    public void Shorten()
    {
        lock (_gate)
        {
            if (File.Exists(OlderPath))
            {
                File.Delete(OlderPath);
            }
            else
            {
                File.Delete(path);
                (_length, _rotations) = (0, _rotations + 1);
            }
        }
    }

    public void Delete()
    {
        lock (_gate)
        {
            File.Delete(path);
            File.Delete(OlderPath);
            _length = 0;
        }
    }

    private static JournalLine Notice(JournalLine next, string count, string reason) => next with
    {
        Priority = Priorities.Warning,
        Pid = 0,
        Identifier = JournalLine.Own,
        Text = $"{count} {LossNotice}: they {reason}.",
    };

    private void TryWrite(string text, int lines)
    {
        try
        {
            Write(Encoding.UTF8.GetBytes(text));
            _lost = 0;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            _lost += lines;
        }
    }

    private void Write(byte[] bytes)
    {
        if (_length < 0)
        {
            _length = LengthOf(path);
        }

        if (_length > 0 && _length + bytes.Length > FileBytes)
        {
            File.Move(path, OlderPath, overwrite: true);
            (_length, _rotations) = (0, _rotations + 1);
        }

        using var file = new FileStream(path, FileMode.Append, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
        WriteWhole(file, bytes);
        _writtenBytes += OnDisk(file.Position) - OnDisk(file.Position - bytes.Length);
        _length = file.Position;
    }

    /// <summary>Writes all bytes to the end of the file, or none.</summary>
    internal static void WriteWhole(Stream file, byte[] bytes)
    {
        long begin = file.Position;
        try
        {
            file.Write(bytes);
        }
        catch (IOException)
        {
            // Remove the part that was written, because it is not a complete line.
            file.SetLength(begin);
            throw;
        }
    }

    /// <summary>Returns the last <paramref name="count"/> lines that match the filter, the oldest first, and the place where later lines begin.</summary>
    public (IReadOnlyList<JournalLine> Lines, JournalCursor Next) ReadLast(int count, JournalFilter filter)
    {
        lock (_gate)
        {
            var lines = new List<JournalLine>();
            long end = LengthOf(path);
            foreach (string text in BackwardLines.Read(path).Concat(BackwardLines.Read(OlderPath)))
            {
                if (lines.Count >= count)
                {
                    break;
                }

                if (JournalLine.Parse(text) is { } line && filter.Wants(line))
                {
                    lines.Add(line);
                }
            }

            lines.Reverse();
            return (lines, new(_rotations, end));
        }
    }

    /// <summary>Returns the places of the oldest line and of the next new one.</summary>
    public (JournalCursor Start, JournalCursor End) FindBounds()
    {
        lock (_gate)
        {
            return (new(File.Exists(OlderPath) ? _rotations - 1 : _rotations, 0), new(_rotations, LengthOf(path)));
        }
    }

    /// <summary>
    /// Returns the lines after <paramref name="cursor"/>, with a notice if their file is gone. A file that is longer than
    /// <see cref="LargestFile"/> takes several calls, so that a reader needs little memory.
    /// </summary>
    public (IReadOnlyList<JournalLine> Lines, JournalCursor Next) ReadOn(JournalCursor cursor, JournalFilter filter)
    {
        lock (_gate)
        {
            var lines = new List<JournalLine>();
            var start = FindBounds().Start;
            var next = cursor.IsBefore(start) ? start : cursor;
            if (next.Rotations < _rotations)
            {
                long position = ReadPart(OlderPath, next.Position, lines);
                next = position < LengthOf(OlderPath) ? next with { Position = position } : new(_rotations, 0);
            }

            if (next.Rotations == _rotations)
            {
                next = next with { Position = ReadPart(path, next.Position, lines) };
            }

            if (cursor.IsBefore(start) && lines is [var first, ..])
            {
                lines.Insert(0, Notice(first, "Some", "were replaced by newer ones before they were read"));
            }

            return (lines.FindAll(filter.Wants), next);
        }
    }

    /// <summary>Completes as soon as there are lines after <paramref name="cursor"/>.</summary>
    public Task WaitAsync(JournalCursor cursor)
    {
        lock (_gate)
        {
            return _rotations != cursor.Rotations || LengthOf(path) > cursor.Position
                ? Task.CompletedTask
                : (_appended ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>Adds the lines of a part of the file, and returns the position behind them.</summary>
    private static long ReadPart(string file, long begin, List<JournalLine> lines)
    {
        long length = LengthOf(file);
        if (begin >= length)
        {
            return length;
        }

        using var handle = File.OpenHandle(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        byte[] bytes = new byte[Math.Min(length - begin, LargestFile)];
        int read = RandomAccess.Read(handle, bytes, begin);
        int whole = bytes.AsSpan(0, read).LastIndexOf((byte)'\n') + 1;
        int taken = whole > 0 ? whole : read;

        // A carriage return does not end a line here. Otherwise a service could write lines in the name of others.
        lines.AddRange(Encoding.UTF8.GetString(bytes, 0, taken).Split('\n').Select(JournalLine.Parse).OfType<JournalLine>());
        return begin + taken;
    }

    private static long LengthOf(string file) => new FileInfo(file) is { Exists: true } there ? there.Length : 0;
}
