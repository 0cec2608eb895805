using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>
/// <c>--force-new-cluster</c>: makes a new cluster from the data, with this member alone. It has new random ids, so that no member of the old cluster can join
/// it. All entries of the log are kept, even those that may not be committed, because no acknowledged entry may be lost.
/// </summary>
internal static partial class ForcedCluster
{
    public static void Make(DataDirectory data, EtcdConfig config, ILogger logger)
    {
        using var oldDirectory = new WalDirectory(data.WalPath);
        var (snapshot, log, content, isSnapshotOfFormat2) = MemberFiles.Open(data.SnapshotPath, oldDirectory, writer: "");
        var old = MemberIdentity.Parse(log.Writer);
        var machine = new StoreStateMachine(snapshot, StoreSnapshot.HistoryWindow, TimeProvider.System, isSnapshotOfFormat2);
        foreach (var entry in content.Entries)
        {
            AppliedEntry.Apply(machine, entry);
        }

        var members = machine.Members;
        if (members.Length == 1 && members[0].Id == old.Member)
        {
            return;
        }

        var identity = MemberIdentity.Random();
        ImmutableArray<string> peerUrls = [.. config.InitialAdvertisePeerUrls.Select(Listeners.Text)];
        ReplaceMembers(machine, members, identity.Member, peerUrls);
        // The new log has no command of format 2, so the next start could not tell where the settings came from.
        if (AdminConfig.Migration(machine.Store.View, machine.Format2Index, DateTimeOffset.UnixEpoch) is { } migration)
        {
            machine.Record(migration);
        }

        var last = content.Entries.Count > 0 ? content.Entries[^1].Position : snapshot.Position;
        SnapshotFile.Write(data.SnapshotPath, machine.TakeSnapshot(last));
        WriteLog(data.WalPath, identity, new HardState(Math.Max(content.State.Term, last.Term), null, last.Index), last);
        LogMade(logger, old.Cluster.ToString("x", System.Globalization.CultureInfo.InvariantCulture), identity.ToString(), members.Length, data.WalPath + DataDirectory.SetAside);
    }

    private static void ReplaceMembers(StoreStateMachine machine, ImmutableArray<Member> members, ulong id, ImmutableArray<string> peerUrls)
    {
        foreach (var member in members)
        {
            machine.Record(new MembershipRecord(default, MembershipChangeKind.Remove, member.Id, []));
        }

        machine.Record(new MembershipRecord(default, MembershipChangeKind.AddVoter, id, peerUrls));
    }

    private static void WriteLog(string path, MemberIdentity identity, HardState state, LogPosition last)
    {
        string staged = path + ".new";
        if (Directory.Exists(staged))
        {
            Directory.Delete(staged, recursive: true);
        }

        Directory.CreateDirectory(staged, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        using (var directory = new WalDirectory(staged))
        {
            var (log, _) = WriteAheadLog.Open(directory, identity.ToString(), last);
            log.Append(state, []);
        }

        if (Directory.Exists(path + DataDirectory.SetAside))
        {
            Directory.Delete(path + DataDirectory.SetAside, recursive: true);
        }

        Directory.Move(path, path + DataDirectory.SetAside);
        Directory.Move(staged, path);
        WalDirectory.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
    }

    [LoggerMessage(EventId = 12, Level = LogLevel.Warning, Message = "etcdserver: forced a new cluster from the data of cluster {Old}: member and cluster {Identity}. {Count} members were removed. The old log is kept as {Kept}")]
    private static partial void LogMade(ILogger logger, string old, string identity, int count, string kept);
}
