using System.Buffers;
using System.IO.Pipelines;
using System.Text.Json;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.V3;

/// <summary>An answer of the gateway with one line for each message.</summary>
internal sealed class JsonStream(Stream body) : IDisposable
{
    /// <summary>More than etcd sends: a thousand events with the largest usual values.</summary>
    private const long LongestMessage = 256 << 20;
    private readonly PipeReader _input = PipeReader.Create(body, new(bufferSize: 64 * 1024));

    /// <summary>Returns null at the end.</summary>
    public async Task<IMessage?> ReadAsync(MessageParser parser, CancellationToken cancel)
    {
        for (; ; )
        {
            var read = await _input.ReadAsync(cancel);
            var buffer = read.Buffer;
            if (buffer.PositionOf((byte)'\n') is { } end)
            {
                using var line = JsonDocument.Parse(buffer.Slice(0, end));
                var message = GatewayJson.Read(line.RootElement, parser);
                _input.AdvanceTo(buffer.GetPosition(1, end));
                return message;
            }

            if (read.IsCompleted)
            {
                return null;
            }

            if (buffer.Length > LongestMessage)
            {
                throw new IOException("etcd sent a message without an end");
            }

            _input.AdvanceTo(buffer.Start, buffer.End);
        }
    }

    public void Dispose() => _input.Complete();
}
