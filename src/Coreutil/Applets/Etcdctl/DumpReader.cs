using System.Text;

namespace Coreutil.Applets.Etcdctl;

/// <summary>
/// Reads the lines of a dump twice: for the check, and for the load. A pipe can be read only once, so the first reading keeps a copy: in
/// memory while it is small, and then in a temporary file without a name. Empty lines are skipped.
/// </summary>
/// <param name="source">The dump. The reader closes it.</param>
/// <param name="memoryLimit">The size from which the copy is in a file.</param>
internal sealed class DumpReader(Stream source, int memoryLimit = 16 << 20) : IDisposable
{
    private readonly long _start = source.CanSeek ? source.Position : 0;
    private DumpText _text = new(source);
    private Stream _copy = new MemoryStream();
    private bool _isCopying = !source.CanSeek;

    public long LineNumber => _text.LineNumber;

    /// <exception cref="FormatException">The line is invalid. The message contains the line number and the reason.</exception>
    /// <exception cref="IOException">The dump cannot be read, or its copy cannot be written.</exception>
    public async Task<DumpLine?> ReadAsync(CancellationToken cancel)
    {
        while (await _text.ReadLineAsync(cancel) is { } line)
        {
            if (string.IsNullOrWhiteSpace(line))
            {
                continue;
            }

            var parsed = TreeRecord.ParseLine(line, LineNumber);
            if (_isCopying)
            {
                Keep(line);
            }

            return parsed;
        }

        return null;
    }

    /// <summary>Begins the second reading.</summary>
    public void Rewind()
    {
        var again = source.CanSeek ? source : _copy;
        again.Position = _start;
        _text = new(again);
        _isCopying = false;
    }

    public void Dispose()
    {
        source.Dispose();
        _copy.Dispose();
    }

    private void Keep(string line)
    {
        try
        {
            if (_copy is MemoryStream memory && memory.Length + line.Length > memoryLimit)
            {
                string path = Path.GetTempFileName();
                _copy = File.Open(path, FileMode.Open, FileAccess.ReadWrite);
                File.Delete(path);
                memory.WriteTo(_copy);
            }

            _copy.Write(Encoding.UTF8.GetBytes(line));
            _copy.WriteByte((byte)'\n');
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            string advice = "name the dump as a file, or set TMPDIR";
            throw new IOException($"cannot keep a copy of the dump in {Path.GetTempPath()} ({failure.Message}): {advice}", failure);
        }
    }
}
