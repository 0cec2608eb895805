using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server;

/// <summary>
/// Follows the cluster settings of etcd 0.4, if somebody has set them. The leader removes a member that was unreachable for <c>removeDelay</c>, or that exceeds
/// <c>activeSize</c>. The removed member becomes a standby: a proxy that waits for a free place.
/// </summary>
internal sealed partial class ActiveSize(LocalMember member, ILogger log)
{
    private readonly SurplusMembers _surplus = new(member.Self.Id);

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            await Task.Delay(TimeSpan.FromSeconds(AdminConfig.Of(member.Store.View).SyncInterval), member.Loop.Time, cancel);
            if (!member.Loop.Status.IsLeader || !AdminConfig.IsSet(member.Store.View))
            {
                _surplus.Forget();
                continue;
            }

            var view = member.Store.View;
            if (_surplus.Next(ClusterRecords.Members(view), AdminConfig.Of(view), IsAvailable, member.Loop.Time.GetUtcNow()) is { } surplus)
            {
                LogRemoving(log, surplus.IdText, surplus.Name);
                await member.Store.ProposeAsync(MembershipChangeKind.Remove, surplus, cancel);
            }
        }
    }

    private bool IsAvailable(Member known) => member.IsConnectedTo(known.Id);

    [LoggerMessage(EventId = 14, Level = LogLevel.Warning, Message = "etcdserver: removing member {Id} ({Name}) because of the cluster's activeSize and removeDelay")]
    private static partial void LogRemoving(ILogger logger, string id, string name);
}
