using System.Globalization;
using System.Text.Json;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Keeps the facts of a snapshot in its tags, so that one call of restic lists them all.</summary>
internal static class SnapshotList
{
    private const int ShortId = 8;
    private const string Generation = "generation";

    /// <summary>Releases 0.6.0 and 0.7.0 wrote it in place of <see cref="Generation"/> beside snapshots that name no cluster.</summary>
    private const string GuestGeneration = "guest-generation";

    /// <summary>A clock that is far ahead must not leave only one snapshot.</summary>
    private const int FewestKept = 3;

    private static readonly TimeSpan _smallClockError = TimeSpan.FromHours(1);

    public static string Shorten(string id) => id[..Math.Min(id.Length, ShortId)];

    public static string TagsOf(DataSnapshot one)
    {
        (string Name, object? Value)[] tags =
        [
            (Generation, one.Generation), ("time", one.Time.ToString("O", CultureInfo.InvariantCulture)),
            ("files", one.Files), ("bytes", one.Bytes), ("pause", one.Pause), ("holes", one.Holes), ("linked", one.Linked),
            ("filled", one.Filled), ("cluster", one.Cluster), ("ancestor", one.Ancestor), ("data", one.DataId),
            ("keep", one.Keep == BackupSettings.Forever ? BackupSettings.Infinity : one.Keep),
        ];
        return string.Join(',', tags.Where(tag => tag.Value is not null).Select(tag => $"{tag.Name}={tag.Value}"));
    }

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

    /// <summary>
    /// A snapshot stays until its successor is old too, so the last one before a restore or a gap gets its whole time.
    /// <para>
    /// A date that has jumped ahead looks like a long gap between two snapshots. So the age must also be there without such gaps.
    /// </para>
    /// </summary>
    /// <param name="overrides">False: the longer of <paramref name="keep"/> and the snapshot's own time counts.</param>
    /// <param name="longestGap">The longest one that counts. Null: the date alone decides.</param>
    public static DataSnapshot[] FindExpired(
        DataSnapshot[] newestFirst, DateTimeOffset now, TimeSpan keep, bool overrides = false, TimeSpan? longestGap = null)
    {
        List<DataSnapshot> expired = [];
        var provenAge = TimeSpan.Zero;
        for (int index = 1; index < newestFirst.Length; index++)
        {
            var (one, successor) = (newestFirst[index], newestFirst[index - 1]);
            var gap = (index == 1 ? now : newestFirst[index - 2].Time) - successor.Time;
            provenAge += gap > TimeSpan.Zero && gap <= longestGap ? gap : TimeSpan.Zero;

            // A snapshot with a date in the future has only its proven age.
            var age = now - (one.Time > successor.Time ? one.Time : successor.Time);
            age = longestGap is not null && (age < TimeSpan.Zero || provenAge < age) ? provenAge : age;
            if (index >= FewestKept && age > keep && (overrides || age > (one.Keep ?? keep)))
            {
                expired.Add(one);
            }
        }

        return [.. expired];
    }

    /// <summary>Returns a generation and a time that put a new snapshot before the newest one, whatever date that has got.</summary>
    /// <param name="generation">That of the copy.</param>
    public static (int Generation, DateTimeOffset Time) PlaceAfter(DataSnapshot? newest, int generation, DateTimeOffset now)
    {
        if (newest is null || newest.Time < now)
        {
            return (generation, now);
        }

        // After a wrong date, all later snapshots would otherwise have that one too.
        bool isFarAhead = newest.Time - now > _smallClockError;
        return isFarAhead ? (Math.Max(generation, newest.Generation + 1), now) : (generation, newest.Time.AddTicks(1));
    }

    private static DataSnapshot? Read(JsonElement snapshot)
    {
        var culture = CultureInfo.InvariantCulture;
        try
        {
            var pairs = snapshot.GetProperty("tags").EnumerateArray().Select(tag => PlainText.Of($"{tag}").Split('=', 2));
            var tags = pairs.DistinctBy(pair => pair[0]).ToDictionary(pair => pair[0], pair => pair[^1]);
            return new(
                Shorten($"{snapshot.GetProperty("id")}"),
                DateTimeOffset.Parse(tags["time"], culture),
                int.Parse(tags.GetValueOrDefault(GuestGeneration) ?? tags[Generation], culture),
                long.Parse(tags["files"], culture),
                long.Parse(tags["bytes"], culture),
                TimeSpan.Parse(tags["pause"], culture))
            {
                Holes = long.Parse(tags.GetValueOrDefault("holes", "0"), culture),
                Linked = long.Parse(tags.GetValueOrDefault("linked", "0"), culture),
                Filled = tags.GetValueOrDefault("filled"),
                Cluster = tags.GetValueOrDefault("cluster"),
                Ancestor = tags.GetValueOrDefault("ancestor"),
                DataId = tags.GetValueOrDefault("data"),
                Keep = tags.TryGetValue("keep", out string? keep) ? ParseKeep(keep) : null,
                Host = snapshot.TryGetProperty("hostname", out var host) ? PlainText.Of($"{host}") : null,
            };
        }
        catch (Exception foreign) when (foreign is KeyNotFoundException or FormatException or OverflowException)
        {
            return null;
        }
    }

    private static TimeSpan ParseKeep(string text) =>
        text == BackupSettings.Infinity ? BackupSettings.Forever : TimeSpan.Parse(text, CultureInfo.InvariantCulture);
}
