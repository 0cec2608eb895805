using System.Text.Json;
using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>One volume or directory of a snapshot.</summary>
/// <param name="Path">Its place in the snapshot.</param>
/// <param name="Location">Its path on the machine, without links. Null in a snapshot of release 0.5.0.</param>
internal sealed record ManifestEntry(string Data, string Path, long Files, long Bytes, string? Location = null)
{
    /// <summary>Returns the place of a volume or directory in a snapshot that was made from a copy.</summary>
    public static string PathOfCopy(string key) => $"{key.Split(':')[0]}/{key.Split(':', 2)[1].TrimStart('/')}";

    /// <summary>Returns the paths by which its unit may have reached it, the real one first.</summary>
    public string[] ListRoots()
    {
        var place = DataPlace.Parse(Data);
        string?[] roots = [Location, place.HostPath, place.Kind == DataKind.StateDirectory ? $"/var/lib/private/{place.Name}" : null];
        return [.. roots.OfType<string>().Where(root => root.StartsWith('/')).Distinct()];
    }
}

/// <summary>Lies at the top of each snapshot, and says what a restore must find there.</summary>
/// <param name="IsExact">False if restic has read live files, whose numbers may have changed since they were counted.</param>
internal sealed record Manifest(
    string Unit, int Generation, string Architecture, bool IsExact, ManifestEntry[] Entries, string? UnitHash = null, string? Image = null)
{
    public const string FileName = "manifest.json";

    public string? App { get; init; }

    /// <summary>Null in a snapshot of release 0.5.0.</summary>
    public Omission[]? Omissions { get; init; }

    public static Manifest Parse(string json) =>
        JsonSerializer.Deserialize(json, WorkJson.Default.Manifest) is { } manifest && !manifest.Entries.Contains(null)
            ? manifest
            : throw new IOException("the manifest of the snapshot is damaged: choose another one with --snapshot");

    /// <summary>
    /// Returns the entry for each of a unit's volumes and directories, or null for one that the snapshot lacks. Equal names go together,
    /// then those that differ only by their applications, and the others by their order.
    /// </summary>
    public ManifestEntry?[] Match(DataTask task)
    {
        string[] data = task.Data;
        var named = Array.ConvertAll(data, key => Array.Find(Entries, entry => entry.Data == key));
        for (int index = 0; index < data.Length; index++)
        {
            string bare = BareName(data[index], task.App, task.Unit);
            named[index] ??= Entries.Except(named).FirstOrDefault(entry => BareName(entry!.Data, App ?? task.Copy?.App, Unit) == bare);
        }

        var spare = new Queue<ManifestEntry?>(Entries.Except(named));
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

    /// <summary>Without a known application, the first word of a name such as shop-db stands for it.</summary>
    private static string BareName(string key, string? app, string unit) =>
        Regex.Replace(DataPlace.Parse(key).Name, $"(?<![^-_./]){Regex.Escape(app ?? unit.Split('-')[0])}([-_./]|$)", "");
}
