using System.Buffers;
using System.Collections.Immutable;
using System.Globalization;
using System.IO.Pipelines;
using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.V3;

/// <param name="Revision">The revision of the store.</param>
internal sealed record WatchMessage(ulong Revision, string ClusterId, ImmutableArray<KeyEvent> Events)
{
    /// <summary>Null unless etcd has refused or ended the watch.</summary>
    public string? CancelReason { get; init; }

    /// <summary>The revision of the compaction that has ended the watch, or 0.</summary>
    public ulong Compacted { get; init; }
}

/// <summary>Removes the first message from the input. Returns null if it has not arrived whole.</summary>
internal delegate WatchMessage? WatchMessageReader(ref ReadOnlySequence<byte> input);

/// <summary>An open watch, as JSON or over gRPC. etcd never divides the events of one revision between two messages.</summary>
internal sealed class GatewayWatch : IAsyncDisposable
{
    /// <summary>More than etcd sends: a thousand events with the largest usual values.</summary>
    private const long LongestMessage = 256 << 20;
    private readonly PipeReader _input;
    private readonly WatchMessageReader _tryTake;

    private GatewayWatch(PipeReader input, WatchMessageReader tryTake) => (_input, _tryTake) = (input, tryTake);

    /// <summary>The revision of the store when the watch began.</summary>
    public ulong Begun { get; private set; }

    public string ClusterId { get; private set; } = "";

    /// <summary>The reason why etcd did not create the watch. Null if it did.</summary>
    public string? Refusal { get; private set; }

    public static string Request(KeyRange range, ulong firstRevision) => GatewayJson.Write(writer =>
    {
        writer.WriteStartObject("create_request"u8);
        GatewayJson.WriteRange(writer, range);
        writer.WriteString("start_revision"u8, firstRevision.ToString(CultureInfo.InvariantCulture));
        writer.WriteBoolean("prev_kv"u8, true);
        writer.WriteEndObject();
    });

    public static async Task<GatewayWatch> OpenAsync(Stream answer, WatchMessageReader tryTake, CancellationToken cancel)
    {
        var watch = new GatewayWatch(PipeReader.Create(answer, new(bufferSize: 64 * 1024)), tryTake);
        try
        {
            var created = await watch.ReadMessageAsync(cancel);
            if (created is { Revision: 0, CancelReason: null })
            {
                throw new EtcdProtocolException("the server does not answer like the v3 API of etcd");
            }

            (watch.Begun, watch.ClusterId, watch.Refusal) = (created.Revision, created.ClusterId, created.CancelReason);
            return watch;
        }
        catch
        {
            await watch.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the next events, in groups of the same revision.</summary>
    public async Task<ImmutableArray<ImmutableArray<KeyEvent>>> ReadAsync(CancellationToken cancel)
    {
        var message = await ReadMessageAsync(cancel);
        if (message.CancelReason is null)
        {
            return [.. message.Events.GroupBy(happened => happened.Node.ModifiedIndex).Select(ImmutableArray.ToImmutableArray)];
        }

        throw message.Compacted > 0
            ? new EtcdException(new(EtcdErrorCode.EventIndexCleared, "etcd has compacted its history", message.Compacted))
            : Ended($"etcd ended the watch: {message.CancelReason}");
    }

    public ValueTask DisposeAsync() => _input.CompleteAsync();

    private static EtcdUnavailableException Ended(string reason, Exception? inner = null) => new([reason], inner);

    private async Task<WatchMessage> ReadMessageAsync(CancellationToken cancel)
    {
        try
        {
            for (; ; )
            {
                var read = await _input.ReadAsync(cancel);
                var rest = read.Buffer;
                if (_tryTake(ref rest) is { } message)
                {
                    _input.AdvanceTo(rest.Start);
                    return message;
                }

                if (read.IsCompleted || rest.Length > LongestMessage)
                {
                    throw Ended(read.IsCompleted ? "unexpected EOF" : "etcd sent a message without an end");
                }

                _input.AdvanceTo(rest.Start, rest.End);
            }
        }
        catch (Exception broken) when (broken is IOException or HttpRequestException or JsonException)
        {
            throw Ended($"the watch broke: {broken.Message}", broken);
        }
    }
}
