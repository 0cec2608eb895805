using Coreutil.Cluster.Access;
using Coreutil.Etcd.Server;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Node;

/// <summary>The etcd of a node: a member, or the proxy of a worker.</summary>
public sealed class NodeStore : IAsyncDisposable
{
    private static readonly TimeSpan _restartPause = TimeSpan.FromSeconds(1);

    private readonly NodeMember _member;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private volatile IAsyncDisposable? _running;

    private NodeStore(NodeMember member, ILogger log, TimeProvider time) => (_member, _log, _time) = (member, log, time);

    /// <summary>Null on a worker, and while the member starts again.</summary>
    public EtcdServer? Server => _running as EtcdServer;

    /// <summary>True if the member has ended because the cluster has removed it.</summary>
    public bool IsRemoved
    {
        get => field || Server?.Completion.IsCompletedSuccessfully == true;
        private set;
    }

    public static async Task<NodeStore> StartAsync(NodeMember member, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        var store = new NodeStore(member, log, time);
        await store.StartAsync(cancel);
        return store;
    }

    /// <summary>A proxy never ends by itself. A member that finds that it has lost entries starts again, because that refills it.</summary>
    public async Task WaitForEndAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            try
            {
                var ended = Server?.Completion ?? new TaskCompletionSource().Task;
                await ended.WaitAsync(cancel);
                IsRemoved = true;
                await DisposeAsync();
                _running = await NewRefill().TryStartSuccessorAsync(_member.ReadEtcdConfig(), cancel);
                if (_running is null)
                {
                    return;
                }

                IsRemoved = false;
            }
            catch (RaftException lost) when (lost.Loss is not null)
            {
                await DisposeAsync();
                await Task.Delay(_restartPause, _time, cancel);
                await StartAsync(cancel);
            }
        }
    }

    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _running, null)?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task StartAsync(CancellationToken cancel)
    {
        var (config, roster) = (_member.ReadEtcdConfig(), _member.Files.Roster!);
        if (roster.Own.IsWorker)
        {
            _running = await WorkerProxy.StartAsync(config, roster, _log, _time, cancel);
            return;
        }

        _running = await NewRefill().StartAsync(config, cancel);
    }

    private MemberRefill NewRefill() => new(_member.Files.Roster!, () => _member.Files.OtherMembers, _member.Command, _log, _time);
}
