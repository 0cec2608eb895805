using System.Buffers;
using System.Collections.Immutable;
using System.Globalization;
using System.IO.Pipelines;
using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.V3;

/// <summary>An open watch of the gateway. Each line of the answer is a message. etcd never divides the events of one revision between two messages.</summary>
internal sealed class GatewayWatch : IAsyncDisposable
{
    /// <summary>More than etcd sends: a thousand events with the largest usual values.</summary>
    private const long LongestLine = 256 << 20;
    private readonly PipeReader _lines;

    private GatewayWatch(PipeReader lines) => _lines = lines;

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

    public static async Task<GatewayWatch> OpenAsync(Stream answer, CancellationToken cancel)
    {
        var watch = new GatewayWatch(PipeReader.Create(answer, new(bufferSize: 64 * 1024)));
        try
        {
            using var created = await watch.ReadLineAsync(cancel);
            (watch.Begun, watch.Refusal) = Gateway.Understand(created.RootElement, ReadCreated);
            watch.ClusterId = Gateway.Understand(ResultOf(created.RootElement), GatewayJson.ClusterId);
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
        using var line = await ReadLineAsync(cancel);
        return Gateway.Understand(line.RootElement, ReadEvents);
    }

    public ValueTask DisposeAsync() => _lines.CompleteAsync();

    private static bool IsCanceled(JsonElement result) => result.TryGetProperty("canceled"u8, out var canceled) && canceled.GetBoolean();

    private static (ulong Begun, string? Refusal) ReadCreated(JsonElement answer)
    {
        var result = ResultOf(answer);
        return (GatewayJson.Number(result.GetProperty("header"u8), "revision"), IsCanceled(result) ? GatewayJson.Text(result, "cancel_reason") : null);
    }

    private static ImmutableArray<ImmutableArray<KeyEvent>> ReadEvents(JsonElement answer)
    {
        var result = ResultOf(answer);
        if (!IsCanceled(result))
        {
            return [.. GatewayJson.Elements(result, "events").Select(GatewayJson.ReadEvent).GroupBy(happened => happened.Node.ModifiedIndex).Select(ImmutableArray.ToImmutableArray)];
        }

        throw GatewayJson.Number(result, "compact_revision") is > 0 and var compacted
            ? new EtcdException(new(EtcdErrorCode.EventIndexCleared, "etcd has compacted its history", compacted))
            : Ended($"etcd ended the watch: {GatewayJson.Text(result, "cancel_reason")}");
    }

    private static JsonElement ResultOf(JsonElement answer) => answer.TryGetProperty("result"u8, out var result)
        ? result
        : throw Ended(answer.TryGetProperty("error"u8, out var error) ? $"etcd ended the watch: {error}" : "etcd ended the watch");

    private static EtcdUnavailableException Ended(string reason, Exception? inner = null) => new([reason], inner);

    private async Task<JsonDocument> ReadLineAsync(CancellationToken cancel)
    {
        try
        {
            for (; ; )
            {
                var read = await _lines.ReadAsync(cancel);
                if (read.Buffer.PositionOf((byte)'\n') is { } end)
                {
                    var line = JsonDocument.Parse(read.Buffer.Slice(0, end).ToArray());
                    _lines.AdvanceTo(read.Buffer.GetPosition(1, end));
                    return line;
                }

                if (read.IsCompleted || read.Buffer.Length > LongestLine)
                {
                    throw Ended(read.IsCompleted ? "unexpected EOF" : "etcd sent a message without an end");
                }

                _lines.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            }
        }
        catch (Exception broken) when (broken is IOException or HttpRequestException or JsonException)
        {
            throw Ended($"the watch broke: {broken.Message}", broken);
        }
    }
}
