using Coreutil.Cluster.Access;
using Coreutil.Etcd.Server;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Node;

/// <summary>The etcd of a node: a member, or the proxy of a worker.</summary>
public sealed class NodeStore : IAsyncDisposable
{
    private readonly IAsyncDisposable _running;

    private NodeStore(IAsyncDisposable running) => _running = running;

    /// <summary>Null on a worker.</summary>
    public EtcdServer? Server => _running as EtcdServer;

    /// <summary>True if the member has ended because the cluster has removed it.</summary>
    public bool IsRemoved => Server?.Completion.IsCompletedSuccessfully == true;

    public static async Task<NodeStore> StartAsync(NodeMember member, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        var (config, roster) = (member.ReadEtcdConfig(), member.Files.Roster!);
        return roster.Own.IsWorker
            ? new(await WorkerProxy.StartAsync(config, roster, log, time, cancel))
            : new(await new MemberRefill(roster, member.Files.OtherMembers, "node", log, time).StartAsync(config, cancel));
    }

    /// <summary>A proxy never ends by itself.</summary>
    public Task WaitForEndAsync(CancellationToken cancel) => (Server?.Completion ?? new TaskCompletionSource().Task).WaitAsync(cancel);

    public ValueTask DisposeAsync() => _running.DisposeAsync();
}
