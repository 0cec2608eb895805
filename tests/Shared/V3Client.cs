using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Threading.Channels;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Tests.Shared;

/// <summary>A client of etcd's v3 API over gRPC, with one connection. A refusal is an <see cref="RpcException"/>.</summary>
internal sealed class V3Client(string url, SocketsHttpHandler? handler = null) : IDisposable
{
    private readonly HttpClient _http = new(handler ?? new() { UseProxy = false }) { Timeout = Timeout.InfiniteTimeSpan };

    /// <summary>Sent with each call, such as <c>token</c>.</summary>
    public Dictionary<string, string> Metadata { get; } = [];

    /// <summary>The longest wait for one message.</summary>
    public TimeSpan Patience { get; init; } = TimeSpan.FromSeconds(30);

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>The end of the range of all keys with this prefix, which must end with ASCII.</summary>
    public static ByteString EndOf(string prefix) => Bytes(prefix[..^1] + (char)(prefix[^1] + 1));

    public static RequestOp Put(string key, string value = "v", long lease = 0) =>
        new() { RequestPut = new() { Key = Bytes(key), Value = Bytes(value), Lease = lease } };

    public Task<RangeResponse> RangeAsync(RangeRequest request) => CallAsync("etcdserverpb.KV/Range", request, RangeResponse.Parser);

    public async Task<KeyValue?> GetAsync(string key) => (await RangeAsync(new() { Key = Bytes(key) })).Kvs.SingleOrDefault();

    public Task<RangeResponse> ListAsync(string prefix) => RangeAsync(new() { Key = Bytes(prefix), RangeEnd = EndOf(prefix) });

    public Task<PutResponse> PutAsync(PutRequest request) => CallAsync("etcdserverpb.KV/Put", request, PutResponse.Parser);

    /// <summary>Returns the revision.</summary>
    public async Task<long> PutAsync(string key, string value = "v", long lease = 0) =>
        (await PutAsync(Put(key, value, lease).RequestPut)).Header.Revision;

    public Task<DeleteRangeResponse> DeleteAsync(DeleteRangeRequest request) =>
        CallAsync("etcdserverpb.KV/DeleteRange", request, DeleteRangeResponse.Parser);

    public Task<DeleteRangeResponse> DeleteAsync(string key) => DeleteAsync(new DeleteRangeRequest { Key = Bytes(key) });

    public Task<TxnResponse> TransactAsync(TxnRequest request) => CallAsync("etcdserverpb.KV/Txn", request, TxnResponse.Parser);

    public Task<EmptyResponse> CompactAsync(long revision) =>
        CallAsync("etcdserverpb.KV/Compact", new CompactionRequest { Revision = revision, Physical = true });

    public Task<LeaseGrantResponse> GrantAsync(long ttlSeconds, long id = 0) =>
        CallAsync("etcdserverpb.Lease/LeaseGrant", new LeaseGrantRequest { TTL = ttlSeconds, ID = id }, LeaseGrantResponse.Parser);

    public Task<EmptyResponse> RevokeAsync(long lease) =>
        CallAsync("etcdserverpb.Lease/LeaseRevoke", new LeaseRevokeRequest { ID = lease });

    public Task<LeaseKeepAliveResponse> KeepAliveAsync(long lease) =>
        CallAsync("etcdserverpb.Lease/LeaseKeepAlive", new LeaseKeepAliveRequest { ID = lease }, LeaseKeepAliveResponse.Parser);

    public Task<LockResponse> LockAsync(string name, long lease) =>
        CallAsync("v3lockpb.Lock/Lock", new LockRequest { Name = Bytes(name), Lease = lease }, LockResponse.Parser);

    public Task<StatusResponse> StatusAsync() => CallAsync("etcdserverpb.Maintenance/Status", new EmptyRequest(), StatusResponse.Parser);

    /// <summary>Opens a stream with one watch. Its first message confirms the watch.</summary>
    public Task<V3Stream<WatchResponse>> WatchAsync(WatchCreateRequest request) =>
        OpenAsync("etcdserverpb.Watch/Watch", new WatchRequest { CreateRequest = request }, WatchResponse.Parser);

    public Task<EmptyResponse> CallAsync(string method, IMessage request) => CallAsync(method, request, EmptyResponse.Parser);

    public async Task<T> CallAsync<T>(string method, IMessage request, MessageParser<T> parser)
        where T : class, IMessage<T>
    {
        using var stream = await SendAsync(method, new ReadOnlyMemoryContent(Frame(request)), parser, requests: null);
        var answer = await stream.ReadAsync();
        return await stream.TryReadAsync() is null ? answer : throw new InvalidDataException($"{method} has answered twice");
    }

    /// <summary>Returns when the server has begun its answer.</summary>
    public Task<V3Stream<T>> OpenAsync<T>(string method, IMessage first, MessageParser<T> parser)
        where T : class, IMessage<T>
    {
        var requests = Channel.CreateUnbounded<IMessage>();
        requests.Writer.TryWrite(first);
        return SendAsync(method, new Messages(requests.Reader), parser, requests.Writer);
    }

    public void Dispose() => _http.Dispose();

    /// <summary>Returns the message as the body of a call.</summary>
    public static ReadOnlyMemory<byte> Frame(IMessage message)
    {
        var frame = new ArrayBufferWriter<byte>();
        GrpcFrame.Write(frame, message, message.CalculateSize());
        return frame.WrittenMemory;
    }

    private async Task<V3Stream<T>> SendAsync<T>(
        string method, HttpContent body, MessageParser<T> parser, ChannelWriter<IMessage>? requests)
        where T : class, IMessage<T>
    {
        body.Headers.ContentType = new(GrpcFrame.ContentType);
        var request = new HttpRequestMessage(HttpMethod.Post, $"{url}/{method}")
        {
            Content = body,
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Headers = { { "te", "trailers" } },
        };
        foreach (var (name, value) in Metadata)
        {
            request.Headers.Add(name, value);
        }

        using var late = new CancellationTokenSource(Patience);
        var reply = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, late.Token);
        return new(reply, await reply.Content.ReadAsStreamAsync(late.Token), parser, requests, Patience);
    }

    private sealed class Messages(ChannelReader<IMessage> messages) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, CancellationToken.None);

        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken cancellationToken)
        {
            await foreach (var message in messages.ReadAllAsync(cancellationToken))
            {
                await stream.WriteAsync(Frame(message), cancellationToken);
                await stream.FlushAsync(cancellationToken);
            }
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}

/// <summary>An open call of gRPC.</summary>
internal sealed class V3Stream<T>(
    HttpResponseMessage reply, Stream body, MessageParser<T> parser, ChannelWriter<IMessage>? requests, TimeSpan patience) : IDisposable
    where T : class, IMessage<T>
{
    public void Send(IMessage message) => requests!.TryWrite(message);

    public void EndRequests() => requests!.TryComplete();

    public async Task<T> ReadAsync() => await TryReadAsync() ?? throw new IOException("the call has ended");

    /// <summary>Returns null at the end of a successful call.</summary>
    public async Task<T?> TryReadAsync()
    {
        using var late = new CancellationTokenSource(patience);
        byte[] header = new byte[GrpcFrame.HeaderSize];
        if (await body.ReadAtLeastAsync(header, header.Length, throwOnEndOfStream: false, late.Token) == header.Length)
        {
            byte[] message = new byte[BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(1))];
            await body.ReadExactlyAsync(message, late.Token);
            return parser.ParseFrom(message);
        }

        var code = (RpcCode)int.Parse(Find("grpc-status") ?? throw new IOException("the call has no status"), CultureInfo.InvariantCulture);
        return code == RpcCode.Ok ? null : throw new RpcException(new(code, Uri.UnescapeDataString(Find("grpc-message") ?? "")));
    }

    public void Dispose()
    {
        reply.Dispose();
        requests?.TryComplete();
    }

    private string? Find(string name) =>
        reply.TrailingHeaders.NonValidated.TryGetValues(name, out var values) || reply.Headers.NonValidated.TryGetValues(name, out values)
            ? values.ToString()
            : null;
}
