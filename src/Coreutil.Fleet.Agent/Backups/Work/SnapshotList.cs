using System.Globalization;
using System.Text.Json;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Keeps the facts of a snapshot in its tags, so that one call of restic lists them all.</summary>
internal static class SnapshotList
{
    private const int ShortId = 8;

    /// <summary>A clock that is far ahead must not leave only one snapshot.</summary>
    private const int FewestKept = 3;

    public static string Shorten(string id) => id[..Math.Min(id.Length, ShortId)];

    public static string TagsOf(DataSnapshot one) => string.Create(
        CultureInfo.InvariantCulture,
        $"generation={one.Generation},time={one.Time:O},files={one.Files},bytes={one.Bytes},pause={one.Pause:c},holes={one.Holes}");

    /// <summary>Returns the snapshots newest first. It leaves out those without the tags, which somebody else has made.</summary>
    public static DataSnapshot[] Parse(string json)
    {
        try
        {
            using var list = JsonDocument.Parse(json);
            var own = list.RootElement.EnumerateArray().Select(Read).OfType<DataSnapshot>();
            return [.. own.OrderByDescending(snapshot => (snapshot.Generation, snapshot.Time))];
        }
        catch (Exception failure) when (failure is JsonException or InvalidOperationException)
        {
            throw new IOException("restic did not list the snapshots: install version 0.14 or later", failure);
        }
    }

    /// <summary>A snapshot stays until its successor is old too, so the last one before a restore or a gap gets its whole time.</summary>
    public static DataSnapshot[] FindExpired(DataSnapshot[] newestFirst, DateTimeOffset before)
    {
        return [.. newestFirst.Where(HasExpired)];

        bool HasExpired(DataSnapshot one, int index) => index >= FewestKept && one.Time < before && newestFirst[index - 1].Time < before;
    }

    private static DataSnapshot? Read(JsonElement snapshot)
    {
        var culture = CultureInfo.InvariantCulture;
        try
        {
            var pairs = snapshot.GetProperty("tags").EnumerateArray().Select(tag => $"{tag}".Split('=', 2));
            var tags = pairs.DistinctBy(pair => pair[0]).ToDictionary(pair => pair[0], pair => pair[^1]);
            return new(
                Shorten($"{snapshot.GetProperty("id")}"),
                DateTimeOffset.Parse(tags["time"], culture),
                int.Parse(tags["generation"], culture),
                long.Parse(tags["files"], culture),
                long.Parse(tags["bytes"], culture),
                TimeSpan.Parse(tags["pause"], culture))
            {
                Holes = long.Parse(tags.GetValueOrDefault("holes", "0"), culture),
            };
        }
        catch (Exception foreign) when (foreign is KeyNotFoundException or FormatException or OverflowException)
        {
            return null;
        }
    }
}
