using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>
/// What a machine knows of its copy of a unit's data. A backup compares it with the repository, and so needs no registry to recognise a
/// copy that was begun anew or is outdated.
/// </summary>
/// <param name="Identities">By volume or directory: the text of its <see cref="PlaceIdentity"/>.</param>
/// <param name="Cluster">The cluster that has last saved or restored the copy.</param>
internal sealed record CopyMark(int Generation, Dictionary<string, string> Identities, string? Cluster = null)
{
    public static string PathOf(WorkOrder order, string? unit = null) =>
        Path.Combine(order.StateDirectory, $"{UnitText.HashOf(unit ?? order.Task.Unit)}.copy");

    /// <summary>Returns the latest mark that the data has got under any of these names.</summary>
    public static CopyMark? Find(WorkOrder order, IEnumerable<string> units) =>
        units.Select(unit => Read(PathOf(order, unit))).MaxBy(mark => mark?.Generation);

    public static CopyMark? Find(WorkOrder order) => Find(order, order.Task.FormerUnits.Prepend(order.Task.Unit));

    /// <summary>A damaged file counts as none, so that a user decides.</summary>
    public static CopyMark? Read(string path)
    {
        try
        {
            return File.Exists(path) ? JsonSerializer.Deserialize(File.ReadAllBytes(path), WorkJson.Default.CopyMark) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns why these directories do not continue the newest snapshot, or null.</summary>
    public static string? WhyForeign(CopyMark? mark, Dictionary<string, PlaceIdentity?> present, DataSnapshot newest)
    {
        if (mark is null || !present.Keys.Any(mark.Identities.ContainsKey))
        {
            return "the repository has snapshots of other files";
        }

        if (mark.Generation < newest.Generation)
        {
            return "the repository has snapshots of a later copy";
        }

        string? replaced = present.Keys.FirstOrDefault(IsReplaced);
        return replaced is null ? null : $"{replaced} was deleted or replaced since the last backup";

        // A directory that was missing has an empty mark.
        bool IsReplaced(string key) =>
            mark.Identities.TryGetValue(key, out string? known) && !(present[key]?.Matches(known) ?? known == "");
    }

    /// <summary>It leaves an equal file alone, so that data can leave a full disk.</summary>
    public void Write(string path)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(this, WorkJson.Default.CopyMark);
        if (!File.Exists(path) || !File.ReadAllBytes(path).SequenceEqual(json))
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            AtomicFile.Write(path, json);
        }
    }
}
