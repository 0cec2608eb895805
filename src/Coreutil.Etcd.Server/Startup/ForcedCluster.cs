using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Migrations;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>
/// <c>--force-new-cluster</c>: makes a new cluster from the data, with this member alone. It has new random ids, so that no member of the old cluster can join
/// it. All entries of the log are kept, even those that may not be committed, because no acknowledged entry may be lost.
/// Damaged data is taken only with <c>--accept-loss-after</c>, as far as it is intact.
/// </summary>
internal static partial class ForcedCluster
{
    private const string SetAside = ".before-force-new-cluster";

    public static void Make(DataDirectory data, EtcdConfig config, ILogger logger)
    {
        using var oldDirectory = new WalDirectory(data.WalPath);
        var stored = StoredData.Read(data.SnapshotPath, oldDirectory);
        var (log, isDamaged) = (stored.Log, stored.Fault is not null);
        if (isDamaged && (log.Last.Index == 0 || config.AcceptsLossAfter != log.Last.Index))
        {
            throw DataLoss.Refusal(stored);
        }

        var machine = new StoreStateMachine(stored.Snapshot, StoreSnapshot.HistoryWindow, TimeProvider.System, stored.IsSnapshotOfFormat2);
        foreach (var entry in log.Entries)
        {
            AppliedEntry.Apply(machine, entry);
        }

        var members = machine.Members;
        if (!isDamaged && members.Length == 1 && members[0].Id == MemberIdentity.Parse(log.Writer).Member)
        {
            return;
        }

        var identity = MemberIdentity.Random();
        ImmutableArray<string> peerUrls = [.. config.InitialAdvertisePeerUrls.Select(Listeners.Text)];
        ReplaceMembers(machine, members, identity.Member, peerUrls);
        machine.Store.Restore(machine.Store.View with { V3 = machine.Store.View.V3?.AfterRestore() });

        // The new log has no command of format 2, so the next start could not tell where the settings came from.
        if (AdminConfigKey.FindMigration(machine.Store.View, machine.Format2Index, DateTimeOffset.UnixEpoch) is { } migration)
        {
            machine.Record(migration);
        }

        string kept = isDamaged ? FileKinds.FreePath(data.WalPath + ".damaged") : data.WalPath + SetAside;
        if (isDamaged)
        {
            LogLoss(logger, stored.Fault!, log.Last.Index, DataLoss.Describe(log));
            KeepSnapshot(data, log.After);
        }

        foreach (string remark in stored.Remarks)
        {
            LogRemark(logger, remark);
        }

        DefaultQuota.ForgetFounding(data.SnapshotPath);
        SnapshotFile.CleanUp(data.SnapshotPath, stored.DamagedSnapshots);
        SnapshotFile.Write(data.SnapshotPath, machine.TakeSnapshot(log.Last));
        WriteLog(data.WalPath, kept, identity, new HardState(Math.Max(log.State.Term, log.Last.Term), null, log.Last.Index), log.Last);
        string old = log.Writer.Length > 0 ? new NodeId(MemberIdentity.Parse(log.Writer).Cluster).ToString() : "unknown";
        LogMade(logger, old, identity.ToString(), members.Length, kept);
    }

    /// <summary>Copies the snapshot beside the damaged log that builds on it, because later snapshots replace it.</summary>
    private static void KeepSnapshot(DataDirectory data, LogPosition position)
    {
        string name = SnapshotFile.NameOf(position);
        if (File.Exists(Path.Combine(data.SnapshotPath, name)))
        {
            File.Copy(Path.Combine(data.SnapshotPath, name), Path.Combine(data.WalPath, name), overwrite: true);
            using var directory = new WalDirectory(data.WalPath);
            directory.Sync(name);
        }
    }

    private static void ReplaceMembers(StoreStateMachine machine, ImmutableArray<Member> members, ulong id, ImmutableArray<string> peerUrls)
    {
        foreach (var member in members)
        {
            machine.Record(new MembershipRecord(default, MembershipChangeKind.Remove, member.Id, []));
        }

        machine.Record(new MembershipRecord(default, MembershipChangeKind.AddVoter, id, peerUrls));
    }

    private static void WriteLog(string path, string kept, MemberIdentity identity, HardState state, LogPosition last)
    {
        string staged = path + DataDirectory.Staged;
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

        if (Directory.Exists(kept))
        {
            Directory.Delete(kept, recursive: true);
        }

        Directory.Move(path, kept);
        Directory.Move(staged, path);
        WalDirectory.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
    }

    [LoggerMessage(
        EventId = 15, Level = LogLevel.Warning,
        Message = "etcdserver: {Fault}. The new cluster has the data through entry {Last}, and has lost {Loss}")]
    private static partial void LogLoss(ILogger logger, string fault, ulong last, string loss);

    [LoggerMessage(EventId = 16, Level = LogLevel.Warning, Message = "wal: {Remark}")]
    private static partial void LogRemark(ILogger logger, string remark);

    [LoggerMessage(
        EventId = 12, Level = LogLevel.Warning,
        Message = "etcdserver: forced a new cluster from the data of cluster {Old}: member and cluster {Identity}. "
            + "Removed members: {Count}. The old log is kept as {Kept}")]
    private static partial void LogMade(ILogger logger, string old, string identity, int count, string kept);
}
