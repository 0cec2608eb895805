using System.Text;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>Switches the v3 API on. Like each command, that needs a format that all members read. There is no way back.</summary>
internal sealed partial class V3Switch(LocalMember member, ILogger log)
{
    private static readonly TimeSpan _shortestPause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(10);

    public bool IsOn => member.Store.View.V3 is not null;

    /// <summary>Returns null when the API is on, and else why it is not.</summary>
    public async Task<string?> TryAsync(CancellationToken cancel)
    {
        if (await member.Store.ReadIndexAsync(cancel) is { } undecided)
        {
            return $"no quorum answers ({undecided.Cause})";
        }

        if (IsOn)
        {
            return null;
        }

        long indexBytes = IndexBytesOf(member.Store.View.Keys, pathBytes: 0);
        using var room = await member.Store.TakeRoomAsync(indexBytes, cancel);
        if (room is null)
        {
            return $"the index of the keys needs {indexBytes} bytes, which this member lacks: delete keys, or give it more memory";
        }

        var secret = await member.Store.ProposeAsync(V3Records.CreateSecret(member.Loop.Time.GetUtcNow()), cancel);
        if (secret.Outcome.Refusal is { Code: not EtcdErrorCode.NodeExist } refusal)
        {
            return refusal.Cause;
        }

        if ((await member.Loop.ProposeAsync(new V3Command.Enable(), cancel)).Failure is { } failure)
        {
            return StoreResult.TextOf(failure);
        }

        LogOn(log);
        return null;
    }

    /// <summary>Carries out <c>--enable-v3</c>.</summary>
    /// <param name="announced">Completes when the cluster knows the formats of this member.</param>
    public async Task RunAsync(Task announced, CancellationToken cancel)
    {
        await announced;
        string? told = null;
        for (var pause = _shortestPause; !IsOn && await TryAsync(cancel) is { } obstacle; pause = Longer(pause))
        {
            if (obstacle != told)
            {
                told = obstacle;
                LogWaiting(log, obstacle);
            }

            await Task.Delay(pause, member.Loop.Time, cancel);
        }
    }

    /// <summary>The tree has the name of a directory once, and the index of v3 has it in each key.</summary>
    private static long IndexBytesOf(StoreNode node, int pathBytes) =>
        node.Children?.Sum(child => IndexBytesOf(child.Node, pathBytes + 1 + Encoding.UTF8.GetByteCount(child.Name)))
        ?? (KeyEntry.Overhead + pathBytes);

    private static TimeSpan Longer(TimeSpan pause) => 2 * pause < _longestPause ? 2 * pause : _longestPause;

    [LoggerMessage(EventId = 22, Level = LogLevel.Information, Message = "etcdserver: the v3 API is on")]
    private static partial void LogOn(ILogger logger);

    [LoggerMessage(EventId = 23, Level = LogLevel.Warning, Message = "etcdserver: --enable-v3 waits, because {Obstacle}")]
    private static partial void LogWaiting(ILogger logger, string obstacle);
}
