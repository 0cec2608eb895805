using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Migrations;
using Coreutil.Etcd.Server.V2;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server;

/// <summary>
/// Writes this member's name, client URLs and formats to the store once, as soon as there is a leader. The leader also writes the cluster's
/// version.
/// </summary>
internal sealed partial class MemberAnnouncer(LocalMember member, ILogger log)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    public async Task RunAsync(CancellationToken cancel)
    {
        for (bool isDone = false; !isDone; isDone = await AnnounceAsync(cancel))
        {
            while (!member.Loop.Status.HasLeader)
            {
                await Task.Delay(_pause, member.Loop.Time, cancel);
            }
        }
    }

    private async Task<bool> AnnounceAsync(CancellationToken cancel)
    {
        // This method can wait while a snapshot replaces the store, so it must not hold the keys.
        var view = StoreView.Empty with { Cluster = member.Store.View.Cluster };
        if (ClusterRecords.Members(view).All(known => known.Id != member.Self.Id))
        {
            // This member is joining and has not received the entry that added it yet, or it has been removed again.
            await Task.Delay(_pause, member.Loop.Time, cancel);
            return ClusterRecords.IsRemoved(view, member.Self.Id);
        }

        var now = member.Loop.Time.GetUtcNow();
        foreach (var command in ClusterRecords.Announcements(view, member.Self, LocalMember.Formats, member.Loop.Status.IsLeader, now))
        {
            if (!await TryWriteAsync(command, cancel))
            {
                return false;
            }
        }

        // The announcement is applied, so all entries of an earlier release are applied too.
        var migration = AdminConfigKey.FindMigration(member.Store.View, member.Store.Format2Index, now);
        if (migration is not null && !await TryWriteAsync(migration, cancel))
        {
            return false;
        }

        LogAnnounced(log, member.Self.Name, string.Join(' ', member.Self.ClientUrls), member.ClusterIdText);
        // Only the leader writes the version. Wait for it, because this member may become the leader before that.
        while (ClusterRecords.VersionOf(member.Store.View) is null)
        {
            await Task.Delay(_pause, member.Loop.Time, cancel);
            if (member.Loop.Status.IsLeader)
            {
                return false;
            }
        }

        return true;
    }

    private async Task<bool> TryWriteAsync(StoreCommand command, CancellationToken cancel)
    {
        var result = await member.Store.ProposeAsync(command, cancel);
        if (result.Outcome.Refusal is not { } refusal || refusal.Code == EtcdErrorCode.NodeExist)
        {
            return true;
        }

        LogNotAnnounced(log, refusal.Cause);
        await Task.Delay(_pause, member.Loop.Time, cancel);
        return false;
    }

    [LoggerMessage(EventId = 10, Level = LogLevel.Information, Message = "etcdserver: published {{Name:{Name} ClientURLs:[{Urls}]}} to cluster {Cluster}")]
    private static partial void LogAnnounced(ILogger logger, string name, string urls, string cluster);

    [LoggerMessage(EventId = 11, Level = LogLevel.Warning, Message = "etcdserver: cannot publish this member's attributes yet: {Cause}")]
    private static partial void LogNotAnnounced(ILogger logger, string cause);
}
