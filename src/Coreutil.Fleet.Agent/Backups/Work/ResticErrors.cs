using System.Text.Json;
using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>
/// Classifies what one run of restic 0.14 to 0.18 prints as errors. Its exit code is not enough: it is 0 after a damaged snapshot or a
/// refused deletion, and 3 both for an unreadable file and for one that has vanished.
/// </summary>
internal sealed partial class ResticErrors
{
    private const int MostFiles = 10;

    /// <summary>The beginnings of the paths in the repository whose content is wrong.</summary>
    public HashSet<string> CorruptFiles { get; } = [];

    /// <summary>The beginning of the name of a pack that the index has, but the store lacks.</summary>
    public string? MissingPack { get; private set; }

    /// <summary>restic has said that a file of the repository is lost or changed, as opposed to a store that is out of reach.</summary>
    public bool MentionsDamage { get => field || MissingPack is not null || CorruptFiles.Count > 0; private set; }

    public bool RefusesDeletion { get; private set; }

    public bool IsLocked { get; private set; }

    /// <summary>The host name in the lock that is in the way.</summary>
    public string? LockHost { get; private set; }

    public bool IsFull { get; private set; }

    public bool HasVanishedFiles { get; private set; }

    public bool HasUnreadFiles { get; private set; }

    /// <summary>restic 0.14 has begun to repeat a call that cannot succeed, which takes a minute for each file.</summary>
    public bool RetriesInVain { get; private set; }

    /// <summary>Returns null unless the line is a JSON object with this member.</summary>
    public static string? Field(string line, string name)
    {
        try
        {
            using var json = JsonDocument.Parse(line);
            var root = json.RootElement;
            return root.ValueKind == JsonValueKind.Object && root.TryGetProperty(name, out var text) ? $"{text}" : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns a line as a text for users.</summary>
    public static string Explain(string line)
    {
        if (Field(line, "item") is { } item)
        {
            return Field(Field(line, "error") ?? "", "message") ?? $"cannot read {item}";
        }

        return (Field(line, "message") ?? line).Split('\n')[0].Replace("Fatal: ", "", StringComparison.Ordinal);
    }

    /// <inheritdoc cref="Tool.NoteError"/>
    public bool Note(string line)
    {
        if (line.StartsWith('{') && Field(line, "item") is { } item)
        {
            return NoteSourceError(line, item);
        }

        if (Corrupt().Match(line) is { Success: true } corrupt && CorruptFiles.Count < MostFiles)
        {
            CorruptFiles.Add(PathOf(corrupt.Groups["type"].Value, corrupt.Groups["id"].Value));
        }

        var missing = Missing().Match(line);
        bool isRefusal = RefusedDeletion().IsMatch(line);
        MissingPack ??= missing.Success ? missing.Groups["id"].Value : null;
        RefusesDeletion |= isRefusal;
        RetriesInVain |= (missing.Success || isRefusal) && line.Contains("retrying after", StringComparison.Ordinal);
        IsLocked |= line.Contains("already locked", StringComparison.Ordinal);
        LockHost ??= Holder().Match(line) is { Success: true } holder ? holder.Groups["host"].Value : null;
        IsFull |= Full().IsMatch(line);
        MentionsDamage |= OtherDamage().IsMatch(line);
        return line.Length > 0 && !Summary().IsMatch(line);
    }

    private static string PathOf(string type, string id) => type switch
    {
        "snapshot" => $"snapshots/{id}",
        "index" => $"index/{id}",
        _ => $"data/{id[..2]}/{id}",
    };

    /// <summary>The scan only estimates the progress. 0.14 prints some errors without any cause, so the path is looked at too.</summary>
    private bool NoteSourceError(string line, string item)
    {
        bool hasVanished = Vanished().IsMatch(line) || (Field(line, "error") == "{}" && !Path.Exists(item));
        bool isUnread = !hasVanished && Field(line, "during") != "scan";
        HasVanishedFiles |= hasVanished;
        HasUnreadFiles |= isUnread;
        return isUnread;
    }

    [GeneratedRegex(
        """
        <(?<type>snapshot|index)/(?<id>\w{8})\w*>.*invalid\ data | Pack\ ID\ does\ not\ match,\ want\ (?<id>\w{8})
        | ^pack\ (?<id>\w{8})\w*(\ contains\ \d+\ errors|:\ unexpected\ file\ size)
        """,
        RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Corrupt();

    [GeneratedRegex(@"^(pack |Load\(<data/)(?<id>\w{8}).*(does not exist|no such file|Not Found)")]
    private static partial Regex Missing();

    [GeneratedRegex("not found in (index|repository)|ciphertext verification failed|invalid data returned|blob .* not found")]
    private static partial Regex OtherDamage();

    [GeneratedRegex(@"^Remove\(<(?!lock).*(Forbidden|[Dd]enied|not permitted)")]
    private static partial Regex RefusedDeletion();

    [GeneratedRegex(@"already locked (exclusively )?by PID \d+ on (?<host>[A-Za-z0-9-]+) by ")]
    private static partial Regex Holder();

    [GeneratedRegex("no space left|quota|Insufficient Storage|cap exceeded|minimum free", RegexOptions.IgnoreCase)]
    private static partial Regex Full();

    [GeneratedRegex("\"Err\":2}|no such file or directory")]
    private static partial Regex Vanished();

    [GeneratedRegex(@"Fatal: (There were \d+ errors|repository contains errors)|is deprecated")]
    private static partial Regex Summary();
}
