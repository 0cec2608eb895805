using System.Buffers;
using System.IO.Pipelines;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V3;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.V3;

/// <param name="MostBytes">The size of the largest message that a client may send.</param>
internal sealed record MessageLimits(int MostBytes, BodyBudget Budget, OpenAnswers Answers);

/// <summary>One call of the v3 API, over gRPC or the JSON gateway. One task may read while another one writes.</summary>
internal abstract class RpcCall(HttpContext http, MessageLimits limits) : IDisposable
{
    /// <summary>The output is sent when it has this size, also inside a message.</summary>
    private const int PartBytes = 32 << 10;

    private readonly AnswerFlow _flow = new(limits.Answers, http);
    private BodyBudget.Share? _share;
    private long _sentBytes;

    /// <summary>The long lists in the answer of a call that has only one.</summary>
    public LazyLists Lists { get; } = new();

    /// <summary>Only a part of the last message is written, so no status can follow it.</summary>
    public bool IsInsideMessage { get; private set; }

    public HttpContext Http => http;

    /// <summary>Cancelled when the client has gone. For a call that may wait for ever, also when this member ends it.</summary>
    public CancellationToken Cancel { get; set; } = http.RequestAborted;

    /// <summary>The credentials of this call have passed a check before.</summary>
    public bool IsAdmitted { get; set; }

    /// <summary>The client wants an error in place of a wait while there is no leader.</summary>
    public abstract bool RequiresLeader { get; }

    /// <summary>The bytes that were written since <see cref="FlushAsync"/>.</summary>
    public long WrittenBytes => _sentBytes + UnflushedBytes;

    protected PipeWriter Output => http.Response.BodyWriter;

    protected MessageLimits Limits => limits;

    private long UnflushedBytes => Output.UnflushedBytes;

    /// <summary>Returns the next message, or null after the last one.</summary>
    /// <exception cref="RpcException">The message is malformed or too large.</exception>
    public async ValueTask<T?> ReadAsync<T>(MessageParser<T> parser, CancellationToken cancel)
        where T : class, IMessage<T>
    {
        EndRequest();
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

    /// <summary>Frees the room of the last request, which a client that does not read its answer must not keep.</summary>
    public void EndRequest() => _share?.Dispose();

    /// <summary>Adds a small message to the answer. <see cref="FlushAsync"/> or the end of the call sends it.</summary>
    public void Write(IMessage message) => Write(message, message.CalculateSize());

    /// <summary>Adds a message of any size. All but its last part are sent, so a client that does not read holds no copy of it.</summary>
    public ValueTask WriteAsync(IMessage message, LazyLists lists, CancellationToken cancel)
    {
        // The size is negative if it overflows.
        int size = message.CalculateSize();
        if (!lists.IsEmpty || size is < 0 or > MessageParts.StepBytes)
        {
            return WriteLargeAsync(message, lists.IsEmpty && size > 0 ? null : lists, cancel);
        }

        Write(message, size);
        return UnflushedBytes > MessageParts.StepBytes ? SendIfFullAsync(cancel) : default;
    }

    /// <summary>Waits until there is memory for a large answer. It counts until <see cref="FlushAsync"/> or the end of the call.</summary>
    public ValueTask BeginLargeAsync(long workBytes, CancellationToken cancel) => _flow.BeginLargeAsync(workBytes, cancel);

    /// <summary>Waits while the client does not read.</summary>
    public async ValueTask FlushAsync(CancellationToken cancel)
    {
        if (UnflushedBytes > 0)
        {
            await SendAsync(cancel);
        }

        _sentBytes = 0;
        _flow.EndLarge();
    }

    public void Dispose() => _flow.Dispose();

    /// <param name="error">Null after a success.</param>
    public abstract void End(RpcError? error);

    /// <param name="size">Its size as protobuf.</param>
    protected abstract void Write(IMessage message, int size);

    /// <summary>Sets the headers, and returns the steps that write the message.</summary>
    /// <param name="lists">Null if the message has none.</param>
    protected abstract IEnumerable<int> PrepareSteps(IMessage message, LazyLists? lists);

    /// <summary>Returns the length of the first message in the input, 0 at the end of all messages, or null if more must arrive.</summary>
    /// <param name="input">At a repeated call for the same message, it begins with the same bytes.</param>
    protected abstract long? FindEnd(ReadOnlySequence<byte> input, bool isLast);

    protected abstract T Parse<T>(MessageParser<T> parser, ReadOnlySequence<byte> message)
        where T : IMessage<T>;

    protected abstract T WithoutMessage<T>(MessageParser<T> parser)
        where T : IMessage<T>;

    private async ValueTask WriteLargeAsync(IMessage message, LazyLists? lists, CancellationToken cancel)
    {
        await BeginLargeAsync(workBytes: 0, cancel);
        await LongWork.BeginAsync();
        var steps = PrepareSteps(message, lists);
        IsInsideMessage = true;
        await http.Response.StartAsync(cancel);
        foreach (int _ in steps)
        {
            if (UnflushedBytes >= PartBytes)
            {
                await SendAsync(cancel);

                // Other requests get the thread between two parts.
                await LongWork.BeginAsync();
            }
        }

        IsInsideMessage = false;
    }

    private async ValueTask SendIfFullAsync(CancellationToken cancel)
    {
        await BeginLargeAsync(workBytes: 0, cancel);
        if (UnflushedBytes >= PartBytes)
        {
            await SendAsync(cancel);
        }
    }

    private async ValueTask SendAsync(CancellationToken cancel)
    {
        _sentBytes += UnflushedBytes;
        var result = await _flow.WaitAsync(Output.FlushAsync(cancel));
        if (result.IsCompleted)
        {
            throw new OperationCanceledException("the client has gone");
        }
    }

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
