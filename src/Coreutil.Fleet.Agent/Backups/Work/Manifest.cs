using System.Text.Json;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>One volume or directory of a snapshot.</summary>
/// <param name="Path">Its place in the snapshot.</param>
internal sealed record ManifestEntry(string Data, string Path, long Files, long Bytes);

/// <summary>Lies at the top of each snapshot, and says what a restore must find there.</summary>
/// <param name="IsExact">False if restic has read live files, whose numbers may have changed since they were counted.</param>
internal sealed record Manifest(
    string Unit, int Generation, string Architecture, bool IsExact, ManifestEntry[] Entries, string? UnitHash = null, string? Image = null)
{
    public const string FileName = "manifest.json";

    public static Manifest Parse(string json) =>
        JsonSerializer.Deserialize(json, WorkJson.Default.Manifest) is { } manifest && !manifest.Entries.Contains(null)
            ? manifest
            : throw new IOException("the manifest of the snapshot is damaged: choose another one with --snapshot");

    /// <summary>
    /// Returns the entry for each of a unit's volumes and directories, or null for one that the snapshot lacks. Equal names go together,
    /// and the others by their order, as for the same file in another application.
    /// </summary>
    public ManifestEntry?[] Match(string[] data)
    {
        var spare = new Queue<ManifestEntry>(Entries.Where(entry => !data.Contains(entry.Data)));
        var named = Array.ConvertAll(data, key => Array.Find(Entries, entry => entry.Data == key));
        int open = named.Count(entry => entry is null);
        if (open == spare.Count)
        {
            return Array.ConvertAll(named, entry => entry ?? spare.Dequeue());
        }

        if (open == 0 || spare.Count == 0)
        {
            return named;
        }

        string saved = string.Join(' ', Entries.Select(entry => entry.Data));
        throw new IOException($"the snapshot has {saved}, and the unit has {string.Join(' ', data)}: their numbers must agree");
    }
}
