using System.Buffers;
using System.IO.Pipelines;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V3;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.V3;

/// <param name="MostBytes">The size of the largest message that a client may send.</param>
internal sealed record MessageLimits(int MostBytes, BodyBudget Budget);

/// <summary>One call of the v3 API, over gRPC or the JSON gateway. One task may read while another one writes.</summary>
internal abstract class RpcCall(HttpContext http, MessageLimits limits)
{
    private BodyBudget.Share? _share;

    public HttpContext Http => http;

    /// <summary>Cancelled when the client has gone. For a call that may wait for ever, also when this member ends it.</summary>
    public CancellationToken Cancel { get; set; } = http.RequestAborted;

    /// <summary>The credentials of this call have passed a check before.</summary>
    public bool IsAdmitted { get; set; }

    /// <summary>The client wants an error in place of a wait while there is no leader.</summary>
    public abstract bool RequiresLeader { get; }

    /// <summary>The bytes that were written since the last flush.</summary>
    public long UnflushedBytes => Output.UnflushedBytes;

    protected PipeWriter Output => http.Response.BodyWriter;

    protected MessageLimits Limits => limits;

    /// <summary>Returns the next message, or null after the last one.</summary>
    /// <exception cref="RpcException">The message is malformed or too large.</exception>
    public async ValueTask<T?> ReadAsync<T>(MessageParser<T> parser, CancellationToken cancel)
        where T : class, IMessage<T>
    {
        _share?.Dispose();
        var input = http.Request.BodyReader;
        var read = await input.ReadAsync(cancel);
        long? length = null;
        try
        {
            length = FindEnd(read.Buffer, read.IsCompleted);
            if (length is not null)
            {
                return length == 0 ? null : Parse(parser, read.Buffer.Slice(0, length.Value));
            }
        }
        finally
        {
            input.AdvanceTo(read.Buffer.GetPosition(length ?? 0));
        }

        return await ReadInPartsAsync(parser, cancel);
    }

    /// <summary>Returns the only message of a call that takes one.</summary>
    public async ValueTask<T> ReadOneAsync<T>(MessageParser<T> parser)
        where T : class, IMessage<T> => await ReadAsync(parser, Cancel) ?? WithoutMessage(parser);

    /// <summary>Adds a message to the answer. <see cref="FlushAsync"/> or the end of the call sends it.</summary>
    /// <param name="size">Its size as protobuf.</param>
    public abstract void Write(IMessage message, int size);

    public void Write(IMessage message) => Write(message, message.CalculateSize());

    /// <summary>Waits while the client does not read.</summary>
    public async ValueTask FlushAsync(CancellationToken cancel)
    {
        if ((await Output.FlushAsync(cancel)).IsCompleted)
        {
            throw new OperationCanceledException("the client has gone");
        }
    }

    /// <param name="error">Null after a success.</param>
    public abstract void End(RpcError? error);

    /// <summary>Returns the length of the first message in the input, 0 at the end of all messages, or null if more must arrive.</summary>
    /// <param name="input">At a repeated call for the same message, it begins with the same bytes.</param>
    protected abstract long? FindEnd(ReadOnlySequence<byte> input, bool isLast);

    protected abstract T Parse<T>(MessageParser<T> parser, ReadOnlySequence<byte> message)
        where T : IMessage<T>;

    protected abstract T WithoutMessage<T>(MessageParser<T> parser)
        where T : IMessage<T>;

    /// <summary>Collects a message outside the connection's buffers, because those take no more bytes while they are full.</summary>
    private async ValueTask<T?> ReadInPartsAsync<T>(MessageParser<T> parser, CancellationToken cancel)
        where T : class, IMessage<T>
    {
        var input = http.Request.BodyReader;
        var collected = new ArrayBufferWriter<byte>();
        for (; ; )
        {
            _share?.Client.BeginWait();
            var read = await input.ReadAsync(cancel);
            _share?.Client.EndWait();
            int before = collected.WrittenCount;
            foreach (var segment in read.Buffer)
            {
                collected.Write(segment.Span);
            }

            long? length = null;
            try
            {
                length = FindEnd(new(collected.WrittenMemory), read.IsCompleted);
            }
            finally
            {
                input.AdvanceTo(length > 0 ? read.Buffer.GetPosition(length.Value - before) : read.Buffer.End);
            }

            if (length is not null)
            {
                await LongWork.BeginIfLargeAsync(length.Value);
                return length == 0 ? null : Parse(parser, new(collected.WrittenMemory[..(int)length.Value]));
            }

            await TakeRoomAsync(collected.WrittenCount, cancel);
        }
    }

    private async ValueTask TakeRoomAsync(int bytes, CancellationToken cancel)
    {
        if (bytes <= BodyBudget.SmallBody)
        {
            return;
        }

        _share ??= limits.Budget.Open(http);
        if (!await _share.GrowAsync(bytes, cancel))
        {
            throw new RpcException(V3Errors.TooManyRequests);
        }
    }
}
