using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Import;

/// <summary>The v2 store in a data directory or backup of upstream etcd. Nothing in the directory is changed.</summary>
/// <param name="Warnings">What the files have and the store lacks.</param>
internal sealed record UpstreamMember(StoreView View, LogPosition Position, Version Version, ImmutableArray<string> Warnings)
{
    private static readonly Version _oldest = new(2, 3);

    /// <param name="walDirectory">Empty: the log is inside <paramref name="directory"/>.</param>
    /// <exception cref="IOException">The directory is in use, damaged, or not upstream etcd's. The message says which.</exception>
    public static UpstreamMember Read(string directory, string walDirectory)
    {
        // People also name the folder member itself.
        string member = Directory.Exists(Path.Combine(directory, "snap")) ? directory : Path.Combine(directory, "member");
        var segments = FindSegments(directory, walDirectory.Length > 0 ? walDirectory : Path.Combine(member, "wal"));
        using var locked = segments[^1].OpenLocked();
        if (segments.All(segment => OriginalData.IsOwnLog(segment.Path)))
        {
            throw new IOException("it is a data directory of coreutil's etcd, so it needs no import");
        }

        var deadlines = new UpstreamDeadlines();
        var snapshot = UpstreamSnapshot.ReadNewest(Path.Combine(member, "snap"), deadlines);
        var log = UpstreamLog.Read(segments, snapshot.Position);
        var commands = log.Committed.Select(entry => (Entry: entry, Command: Decode(entry, deadlines))).ToList();
        var version = LastVersion(snapshot.View, commands.Select(decoded => decoded.Command));
        bool hasGaps = version.Major >= 3 && BackupGaps.AreIn(snapshot.View, log.Member, commands.Select(decoded => decoded.Command));
        var replay = Best((hasGaps ? BackupGaps.Possible(snapshot.View) : [default]).Select(Replay));
        string?[] warnings =
        [
            DescribeV3(Path.Combine(member, "snap", "db"), hasWrites: commands.Exists(next => next.Command is UpstreamCommand.V3Write)),
            DescribeUncommitted([.. log.Uncommitted.Select(entry => Decode(entry, deadlines)).OfType<UpstreamCommand.Write>()]),
            DescribeTorn(log),
            DescribeReplaced(snapshot.ReplacedValues),
            hasGaps ? DescribeGaps(replay.RefusedByIndex) : null,
        ];
        return new UpstreamMember(replay.View, log.LastCommitted, version, [.. warnings.OfType<string>()]);

        UpstreamReplay Replay(BackupGaps gaps)
        {
            var tried = new UpstreamReplay(snapshot, version, gaps, deadlines);
            commands.ForEach(decoded => Apply(tried, decoded.Entry, decoded.Command));
            return tried;
        }
    }

    /// <summary>The first replay with the fewest refusals. Each one takes time, so the search ends at one that has none.</summary>
    private static UpstreamReplay Best(IEnumerable<UpstreamReplay> replays)
    {
        UpstreamReplay? best = null;
        foreach (var replay in replays)
        {
            best = best is null || replay.RefusedByIndex < best.RefusedByIndex ? replay : best;
            if (best.RefusedByIndex == 0)
            {
                break;
            }
        }

        return best ?? throw new IOException("its snapshot has members, but no index for them");
    }

    private static UpstreamSegment[] FindSegments(string directory, string walDirectory)
    {
        if (OriginalData.IsOfEtcd04(directory))
        {
            throw new IOException("it is a data directory of etcd 0.4: use etcdctl import --snap with a file of its folder snapshot");
        }

        try
        {
            return UpstreamSegment.In(walDirectory) is { Length: > 0 } segments ? segments : throw new DirectoryNotFoundException();
        }
        catch (DirectoryNotFoundException missing)
        {
            throw new IOException($"{walDirectory} holds no log: name the --data-dir of a member, and any --wal-dir of it", missing);
        }
    }

    private static UpstreamCommand? Decode(UpstreamEntry entry, UpstreamDeadlines deadlines)
    {
        try
        {
            return UpstreamCommand.Of(entry, deadlines);
        }
        catch (InvalidDataException damage)
        {
            throw entry.Segment.Damage(entry.Offset, damage.Message);
        }
    }

    private static void Apply(UpstreamReplay replay, UpstreamEntry entry, UpstreamCommand? command)
    {
        try
        {
            replay.Apply(entry.Position.Term, command);
        }
        catch (Exception damage) when (command is UpstreamCommand.MemberChange && damage is JsonException or InvalidOperationException)
        {
            throw entry.Segment.Damage(entry.Offset, "its member is no valid JSON");
        }
    }

    /// <summary>Earlier releases name the entries of queues in another way, so their logs would give other keys.</summary>
    private static Version LastVersion(StoreView snapshot, IEnumerable<UpstreamCommand?> commands)
    {
        var version = commands.OfType<UpstreamCommand.ClusterVersion>().LastOrDefault()?.Version;
        if (version is null && !Version.TryParse(ClusterRecords.VersionOf(snapshot), out version))
        {
            throw new IOException("its cluster has not recorded a version: let it run for a few seconds with etcd 2.3 or later");
        }

        return version >= _oldest ? version : throw new IOException($"its cluster has the version {version}: upgrade it to etcd 2.3 first");
    }

    /// <summary>The log counts too, because etcd 3 saves its database only from time to time.</summary>
    private static string? DescribeV3(string database, bool hasWrites)
    {
        var buckets = File.Exists(database) ? BoltFile.FilledBuckets(database) : [];
        if (buckets is null)
        {
            return $"{database} is damaged, so it is unknown whether the source has keys of the v3 API. They are never imported";
        }

        bool hasV3 = hasWrites || buckets.Overlaps(["key", "authUsers", "authRoles"]);
        return hasV3 ? "the source has keys or users of the v3 API. They are not imported, so move them with 'etcdctl3 copy'" : null;
    }

    private static string? DescribeUncommitted(UpstreamCommand.Write[] writes) => writes.Length == 0
        ? null
        : $"writes that the log does not mark as committed are not imported: {writes.Length}, the first to {writes[0].Command.Key}. "
            + "The cluster may have acknowledged them. To keep them, start the old cluster, stop it with SIGTERM, and import again";

    private static string? DescribeTorn(UpstreamLog log) => log.Torn is var (path, offset)
        ? $"{path} ends inside the record at byte {offset}, which is not imported. "
            + "That is harmless after a crash, but a cut copy lacks writes"
        : null;

    private static string? DescribeReplaced(int values) => values == 0
        ? null
        : $"values with bytes that are not UTF-8: {values}. Upstream etcd has replaced these bytes with U+FFFD in its snapshot";

    private static string DescribeGaps(int refused) =>
        "a backup of etcd 3 lacks the changes of the members, so the import has estimated their indexes. Indexes and names in queues can "
        + $"differ from the cluster's. Writes that name an index and were refused, perhaps for this reason: {refused}. "
        + "The data directory of a stopped member gives an exact import";
}
