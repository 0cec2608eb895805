using Coreutil.Core.Files;
using Coreutil.Core.Go;

namespace Coreutil.CloudInit;

/// <summary>A file with an ssh key on each line. A change keeps the bytes of all other lines.</summary>
internal sealed class KeyFile
{
    private const int LargestFile = 16 << 20;

    private readonly List<string> _lines = [];

    /// <summary>A missing file has no keys.</summary>
    /// <exception cref="IOException">The file cannot be read, or is no regular one.</exception>
    public KeyFile(string path)
    {
        Location = path;
        var kind = FileKinds.Of(path);
        if (kind == FileKind.Missing)
        {
            return;
        }

        if (kind == FileKind.Other || (kind == FileKind.Regular && new FileInfo(Target).Length > LargestFile))
        {
            throw new IOException($"{path} is not a regular file of at most {InputBytes.Describe(LargestFile)}: move it away");
        }

        _lines.AddRange(RawText.Decode(InputBytes.Read(path, LargestFile)).Split('\n'));
    }

    public string Location { get; }

    private string Target => File.ResolveLinkTarget(Location, returnFinalTarget: true)?.FullName ?? Location;

    /// <summary>Returns the Base64 of a key, which begins with three zero bytes. A line without one stands for itself.</summary>
    public static string IdentityOf(string key) =>
        Array.Find(WordsOf(key), word => word.StartsWith("AAAA", StringComparison.Ordinal)) ?? key.Trim();

    /// <summary>Blanks do not count, because Flatcar's update-ssh-keys writes each line anew.</summary>
    public static bool AreSame(string line, string other) => WordsOf(line).SequenceEqual(WordsOf(other));

    public bool Has(string key) => IndexOf(key) >= 0;

    /// <summary>True if a line has this key, whatever its options and its comment are.</summary>
    public bool Admits(string key) => _lines.Exists(line => !line.TrimStart().StartsWith('#') && IdentityOf(line) == IdentityOf(key));

    /// <summary>Appends the keys that are not in the file yet. Its last line may lack the newline.</summary>
    public void Add(IEnumerable<string> keys)
    {
        string[] missing = [.. keys.Distinct().Where(key => !Has(key))];
        if (missing.Length == 0)
        {
            return;
        }

        bool lacksNewline = _lines is [.., not ""];
        using var file = new FileStream(Location, FileMode.Append, FileAccess.Write, FileShare.ReadWrite);
        file.Write(RawText.Encode((lacksNewline ? "\n" : "") + string.Concat(missing.Select(key => key + "\n"))));
        file.Flush(flushToDisk: true);
        Durable.SyncNames(Path.GetDirectoryName(Location)!);
        if (_lines is [.., ""])
        {
            _lines.RemoveAt(_lines.Count - 1);
        }

        _lines.AddRange([.. missing, ""]);
    }

    /// <summary>Removes one line for each key, because a second one is somebody else's. sshd never sees a part of the file.</summary>
    public void Remove(IEnumerable<string> keys)
    {
        int count = _lines.Count;
        foreach (int index in keys.Select(IndexOf).Where(index => index >= 0))
        {
            _lines.RemoveAt(index);
        }

        if (_lines.Count < count)
        {
            AtomicFile.Write(Target, RawText.Encode(string.Join('\n', _lines)), File.GetUnixFileMode(Target));
        }
    }

    private int IndexOf(string key) => _lines.FindIndex(line => AreSame(line, key));

    private static string[] WordsOf(string line) => line.Split([' ', '\t', '\r'], StringSplitOptions.RemoveEmptyEntries);
}
