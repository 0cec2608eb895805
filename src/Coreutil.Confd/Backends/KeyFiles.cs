using System.Collections.Immutable;
using System.IO.Enumeration;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends;

/// <summary>The merged keys of all files, as byte strings (<see cref="GoText"/>).</summary>
internal sealed class MergedKeys(Dictionary<string, string> values)
{
    private readonly SortedKeys _keys = new(values.Keys);

    /// <summary>The prefixes are plain texts, so /app also matches /apple.</summary>
    public List<KeyValuePair<string, string>> StartingWith(IEnumerable<string> prefixes) =>
    [
        .. prefixes.SelectMany(prefix => _keys.StartingWith(GoText.FromUtf16(prefix)))
            .Distinct()
            .Select(key => KeyValuePair.Create(key, values[key])),
    ];
}

/// <summary>
/// Reads the files of the file backend, and parses them only if their bytes have changed. It compares bytes and not times of modification,
/// because two edits can have the same time. An instance is for one thread.
/// </summary>
/// <param name="settings">The files, the filter and the form of the call.</param>
/// <param name="warn">Receives the warnings of a file, once for each of its versions.</param>
internal sealed class KeyFiles(ConfdSettings settings, Action<string> warn)
{
    private const int Limit = 256 << 20;

    /// <summary>Opening a file takes about as long as reading so many bytes.</summary>
    private const int CostOfOpening = 4 << 10;

    private const int CheapReading = 256 << 10;

    private ImmutableArray<KeyFile> _files = [];
    private Lazy<MergedKeys> _merged = new(() => new MergedKeys([]));

    /// <summary>True if the last reading was so short that each resource can afford its own.</summary>
    public bool AreCheap { get; private set; }

    /// <summary>The keys of the last reading. A file that is invalid throws its <see cref="ConfdException"/> each time.</summary>
    public MergedKeys Keys => _merged.Value;

    /// <exception cref="ConfdException">A file is missing, unreadable or past the limit.</exception>
    public void Read()
    {
        var known = _files.DistinctBy(file => file.Path).ToDictionary(file => file.Path);
        var files = new List<KeyFile>();
        int total = 0;
        foreach (string path in settings.Files.SelectMany(Expand))
        {
            byte[] bytes = ReadBytes(path, Limit - total);
            total += bytes.Length;
            bool isUnchanged = known.TryGetValue(path, out var before) && bytes.AsSpan().SequenceEqual(before.Bytes);
            files.Add(isUnchanged ? before! : new KeyFile(path, bytes, new Lazy<FlatYaml>(() => Parse(path, bytes))));
        }

        AreCheap = total + ((long)files.Count * CostOfOpening) <= CheapReading;
        if (!files.SequenceEqual(_files))
        {
            _files = [.. files];
            _merged = new Lazy<MergedKeys>(Merge);
        }
    }

    private MergedKeys Merge()
    {
        var values = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var (key, value) in _files.SelectMany(file => file.Content.Value.Pairs))
        {
            values[GoText.FromUtf16(key)] = GoText.FromUtf16(value);
        }

        return new MergedKeys(values);
    }

    private FlatYaml Parse(string path, byte[] bytes)
    {
        var file = TextFile.Decode(bytes, path);
        var content = YamlKeys.Read(file.Text, path, settings.IsForkForm);
        foreach (string warning in content.Warnings.Prepend(file.Warning).OfType<string>())
        {
            warn(warning);
        }

        bool isBackup = path.EndsWith('~') || Path.GetExtension(path) is ".bak" or ".orig" or ".old";
        if (isBackup && !settings.Files.Contains(path))
        {
            warn($"{path} looks like a backup, but its keys count and override earlier ones: remove it, or set -filter");
        }

        return content;
    }

    private string[] Expand(string source)
    {
        if (!Directory.Exists(source))
        {
            return File.Exists(source) ? [source] : throw new ConfdException($"stat {source}: {Permission.WhyNotFound(source)}");
        }

        try
        {
            return
            [
                .. Directory.EnumerateFiles(source, "*", SearchOption.AllDirectories)
                    .Where(path => FileSystemName.MatchesSimpleExpression(settings.Filter, Path.GetFileName(path), ignoreCase: false))
                    .Order(StringComparer.Ordinal),
            ];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"open {source}: {unreadable.Reason()}", unreadable);
        }
    }

    private static byte[] ReadBytes(string path, int room)
    {
        try
        {
            return InputBytes.Read(path, room);
        }
        catch (InputTooLargeException large)
        {
            throw new ConfdException($"{path}: the files of -file are larger than the limit of {InputBytes.Describe(Limit)} in all", large);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"open {path}: {unreadable.Reason()}", unreadable);
        }
    }

    private sealed record KeyFile(string Path, byte[] Bytes, Lazy<FlatYaml> Content);
}
