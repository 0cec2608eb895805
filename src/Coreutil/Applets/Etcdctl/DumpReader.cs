namespace Coreutil.Applets.Etcdctl;

/// <summary>
/// Reads the lines of a dump twice: for the check, and for the load. A pipe can be read only once, so its lines stay in memory in between.
/// Empty lines are skipped.
/// </summary>
internal sealed class DumpReader : IDisposable
{
    private readonly TextReader _text;
    private readonly FileStream? _file;
    private readonly Queue<string> _kept = new();
    private Func<CancellationToken, ValueTask<string?>> _readLine;

    private DumpReader(TextReader text, FileStream? file)
    {
        (_text, _file) = (text, file);
        _readLine = file is { CanSeek: true } ? text.ReadLineAsync : ReadAndKeepAsync;
    }

    public long LineNumber { get; private set; }

    public static DumpReader Of(TextReader text) => new(text, null);

    public static DumpReader OfFile(string path)
    {
        var file = File.OpenRead(path);
        return new(new StreamReader(file), file);
    }

    /// <exception cref="FormatException">The line is invalid. The message contains the line number and the reason.</exception>
    public async Task<DumpLine?> ReadAsync(CancellationToken cancel)
    {
        while (await _readLine(cancel) is { } line)
        {
            LineNumber++;
            // Editors of Windows put a byte order mark before the first line.
            if (line.TrimStart('\uFEFF') is var text && !string.IsNullOrWhiteSpace(text))
            {
                return TreeRecord.ParseLine(text, LineNumber);
            }
        }

        return null;
    }

    /// <summary>Begins the second reading.</summary>
    public void Rewind()
    {
        LineNumber = 0;
        if (_file is { CanSeek: true })
        {
            _file.Position = 0;
            _readLine = new StreamReader(_file).ReadLineAsync;
        }
        else
        {
            _readLine = _ => new(_kept.TryDequeue(out string? line) ? line : null);
        }
    }

    public void Dispose()
    {
        if (_file is not null)
        {
            _text.Dispose();
        }
    }

    private async ValueTask<string?> ReadAndKeepAsync(CancellationToken cancel)
    {
        string? line = await _text.ReadLineAsync(cancel);
        if (line is not null)
        {
            _kept.Enqueue(line);
        }

        return line;
    }
}
