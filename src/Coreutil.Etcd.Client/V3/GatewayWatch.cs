using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.V3;

/// <summary>An open watch, as JSON or over gRPC. etcd never divides the events of one revision between two messages.</summary>
internal sealed class GatewayWatch : IDisposable
{
    private readonly IDisposable _stream;
    private readonly Func<CancellationToken, Task<IMessage?>> _read;

    private GatewayWatch(IDisposable stream, Func<CancellationToken, Task<IMessage?>> read) => (_stream, _read) = (stream, read);

    /// <summary>The revision of the store when the watch began.</summary>
    public ulong Begun { get; private set; }

    public string ClusterId { get; private set; } = "";

    /// <summary>The reason why etcd did not create the watch. Null if it did.</summary>
    public string? Refusal { get; private set; }

    public static async Task<GatewayWatch> OpenAsync(
        IDisposable stream, Func<CancellationToken, Task<IMessage?>> read, CancellationToken cancel)
    {
        var watch = new GatewayWatch(stream, read);
        try
        {
            var created = await watch.ReadMessageAsync(cancel);
            var header = created.Header ?? new();
            if (header.Revision == 0 && !created.Canceled)
            {
                throw GatewayFailure.NotTheGateway();
            }

            watch.Begun = (ulong)header.Revision;
            watch.ClusterId = KeyMessages.ClusterOf(header);
            watch.Refusal = created.Canceled ? created.CancelReason : null;
            return watch;
        }
        catch
        {
            watch.Dispose();
            throw;
        }
    }

    /// <summary>Returns the next events, in groups of the same revision.</summary>
    public async Task<ImmutableArray<ImmutableArray<KeyEvent>>> ReadAsync(CancellationToken cancel)
    {
        var message = await ReadMessageAsync(cancel);
        if (!message.Canceled)
        {
            var events = message.Events.Select(KeyMessages.EventOf);
            return [.. events.GroupBy(happened => happened.Node.ModifiedIndex).Select(ImmutableArray.ToImmutableArray)];
        }

        throw message.CompactRevision > 0
            ? new EtcdException(new(EtcdErrorCode.EventIndexCleared, "etcd has compacted its history", (ulong)message.CompactRevision))
            : Ended($"etcd ended the watch: {message.CancelReason}");
    }

    public void Dispose() => _stream.Dispose();

    private static EtcdUnavailableException Ended(string reason, Exception? inner = null) => new([reason], inner);

    private async Task<WatchResponse> ReadMessageAsync(CancellationToken cancel)
    {
        try
        {
            return await _read(cancel) as WatchResponse ?? throw Ended("unexpected EOF");
        }
        catch (Exception broken) when (broken is IOException or HttpRequestException or JsonException or RpcException)
        {
            throw Ended($"the watch broke: {broken.Message}", broken);
        }
    }
}
