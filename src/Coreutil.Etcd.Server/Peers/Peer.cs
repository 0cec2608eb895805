using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Immutable;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Peers;

/// <summary>The data that all peers of a member share.</summary>
internal sealed record PeerContext(
    NodeId Self, ulong Cluster, HttpClient Http, TimeSpan ReadPatience, Func<Input, bool> Post, Action OnRemoved, MemberMetrics Metrics, TimeProvider Time, ILogger Log)
{
    /// <summary>This member's protected keys, in the form of <see cref="PeerHeaders.TextOf"/>.</summary>
    public string ProtectedKeys { get; init; } = "";

    /// <summary>Returns this member's peer URLs as its log has them, or none.</summary>
    public Func<ImmutableArray<string>> ListOwnUrls { get; init; } = () => [];
}

/// <summary>
/// The connection to another member. This member opens two streams at the peer's port and reads its messages from them: one for appends and one for all other
/// messages. The peer opens the same two streams here, and this member writes its messages to them. A broken stream is opened again. Messages in transit are
/// then lost, which the core expects of a network.
/// </summary>
internal sealed partial class Peer : IAsyncDisposable
{
    private enum StreamEnd
    {
        Failed,
        NobodyListens,

        /// <summary>The stream was open for a while. A stream that closes at once counts as failed.</summary>
        WasOpen,
    }

    private static readonly ImmutableArray<string> _streams = ["append", "message"];
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _tolerableSkew = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(1);
    private readonly PeerContext _context;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _reading;
    private readonly PeerOutbox _appends;
    private readonly PeerOutbox _others;
    private ImmutableArray<string> _urls;
    private string _lastTrouble = "";
    private volatile string? _lastOpenedUrl;
    private volatile bool _hasOtherFrames;
    private volatile bool _isRefusing;
    private int _openReaders;
    private long _activeSince;
    private long _reportedUnreachable;

    public Peer(PeerContext context, NodeId id, ImmutableArray<string> urls)
    {
        (_context, Id, _urls) = (context, id, urls);
        _appends = new PeerOutbox(512, context.Time, OnUnsent);
        _others = new PeerOutbox(4096, context.Time, OnUnsent);
        Statistics = new PeerStatistics(context.Metrics, context.Time);
        _reading = Task.WhenAll(_streams.Select(KeepReadingAsync));
    }

    public NodeId Id { get; }

    public PeerStatistics Statistics { get; }

    public ImmutableArray<string> Urls
    {
        get => _urls;
        set => ImmutableInterlocked.InterlockedExchange(ref _urls, value);
    }

    /// <summary>Since when both streams from the peer are open. Null if one is not.</summary>
    public DateTimeOffset? ActiveSince => Interlocked.Read(ref _activeSince) is > 0 and var ticks ? new DateTimeOffset(ticks, TimeSpan.Zero) : null;

    /// <summary>The URL for single requests: the one at which a stream was opened last, or else the first.</summary>
    public string? Url => _lastOpenedUrl is { } opened && Urls.Contains(opened) ? opened : Urls.FirstOrDefault();

    /// <summary>True if the member runs: its streams are open, or it has refused the last one with a reason.</summary>
    public bool Answers => ActiveSince is not null || _isRefusing;

    public PeerOutbox? Outbox(string stream) => stream == _streams[0] ? _appends : stream == _streams[1] ? _others : null;

    public void Send(Message message)
    {
        bool isAppend = message is Message.Append;
        Statistics.OnSend(message);
        if (!_hasOtherFrames && (isAppend ? _appends : _others).TrySend(message))
        {
            Statistics.SentBytes.Add(MessageCodec.SizeOf(message));
            return;
        }

        Statistics.CountFailure();
        OnUnsent(message);
        long now = _context.Time.GetTimestamp();
        if (isAppend && _context.Time.GetElapsedTime(_reportedUnreachable, now) > _firstPause)
        {
            _reportedUnreachable = now;
            _context.Post(new Input.Unreachable(Id));
        }
    }

    /// <summary>Returns unsent requests to the consensus loop, which tries them again. The core repeats all other messages itself if necessary.</summary>
    private void OnUnsent(Message message)
    {
        if (message is Message.Propose propose)
        {
            _context.Post(new Input.Unsent(propose));
        }
    }

    /// <summary>Sends a request to the peer's port. Null if the peer does not answer or refuses.</summary>
    public async Task<string?> AskAsync(HttpMethod method, string path, CancellationToken cancel)
    {
        if (Url is not { } url)
        {
            return null;
        }

        using var deadline = new Deadline(_context.ReadPatience, TimeProvider.System, cancel);
        try
        {
            using var request = PeerHeaders.Request(method, url + path, _context.Cluster, _context.Self, Id);
            using var reply = await _context.Http.SendAsync(request, deadline.Token);
            return reply.StatusCode == HttpStatusCode.OK ? await reply.Content.ReadAsStringAsync(deadline.Token) : null;
        }
        catch (Exception failure) when (!cancel.IsCancellationRequested && PeerHttp.IsFailure(failure))
        {
            return null;
        }
    }

    /// <summary>Stops reading from the peer. The peer can still fetch the messages that wait for it.</summary>
    public async Task StopReadingAsync()
    {
        await _stopping.CancelAsync();
        await _reading;
    }

    public async ValueTask DisposeAsync()
    {
        await StopReadingAsync();
        await _appends.CloseAsync();
        await _others.CloseAsync();
        _stopping.Dispose();
    }

    private async Task KeepReadingAsync(string stream)
    {
        var pause = _firstPause;
        int refused = 0;
        for (int attempt = 0; !_stopping.IsCancellationRequested; attempt++)
        {
            try
            {
                var urls = Urls;
                var end = urls.IsEmpty ? StreamEnd.Failed : await ReadAsync(urls[attempt % urls.Length], stream);
                refused = end == StreamEnd.NobodyListens ? refused + 1 : 0;
                if (refused == urls.Length && refused > 0)
                {
                    _context.Post(new Input.Gone(Id));
                }

                if (end == StreamEnd.WasOpen)
                {
                    // Connect again at once. If the peer's process has ended, the connection is refused now.
                    pause = _firstPause;
                    continue;
                }

                await Task.Delay(pause, _context.Time, _stopping.Token);
                pause = pause * 2 < _longestPause ? pause * 2 : _longestPause;
            }
            catch (Exception ended) when (_stopping.IsCancellationRequested && PeerHttp.IsFailure(ended))
            {
                // Ignore a connection that failed while this member was stopping.
                return;
            }
        }
    }

    private async Task<StreamEnd> ReadAsync(string url, string stream)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        bool wasOpen = false;
        long started = _context.Time.GetTimestamp();
        try
        {
            patience.CancelAfter(_context.ReadPatience);
            using var request = PeerHeaders.Request(HttpMethod.Get, url + PeerHeaders.StreamPath + stream, _context.Cluster, _context.Self, Id);
            request.Headers.TryAddWithoutValidation(PeerHeaders.PeerUrls, string.Join(',', _context.ListOwnUrls()));
            using var reply = await _context.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, patience.Token);
            _isRefusing = !reply.IsSuccessStatusCode;
            if (!reply.IsSuccessStatusCode)
            {
                await OnRefusedAsync(url, reply, patience.Token);
                return StreamEnd.Failed;
            }

            // No message goes to such a member or comes from it. For both it is a network partition, which loses nothing.
            _hasOtherFrames = PeerHeaders.HasOtherFrames(reply);
            if (_hasOtherFrames)
            {
                OnTrouble(url, "its messages have a format that this member does not read: upgrade that member too");
                return StreamEnd.Failed;
            }

            wasOpen = true;
            OnOpened(url, reply);
            await ReadFramesAsync(PipeReader.Create(await reply.Content.ReadAsStreamAsync(patience.Token), new(bufferSize: 64 << 10)), patience);
            OnTrouble(url, "it closed the stream");
        }
        catch (MalformedMessageException malformed)
        {
            LogMalformed(_context.Log, Id, url, malformed.Message);
        }
        catch (Exception failure) when (!_stopping.IsCancellationRequested && PeerHttp.IsFailure(failure))
        {
            _isRefusing = false;
            var cause = failure.GetBaseException() as SocketException;
            OnTrouble(url, failure is OperationCanceledException ? "it is silent" : failure.GetBaseException().Message);
            if (!wasOpen && cause?.SocketErrorCode == SocketError.ConnectionRefused)
            {
                return StreamEnd.NobodyListens;
            }
        }
        finally
        {
            if (wasOpen)
            {
                OnClosed();
            }
        }

        return wasOpen && _context.Time.GetElapsedTime(started) > _longestPause ? StreamEnd.WasOpen : StreamEnd.Failed;
    }

    private async Task ReadFramesAsync(PipeReader reader, CancellationTokenSource patience)
    {
        try
        {
            for (; ; )
            {
                patience.CancelAfter(_context.ReadPatience);
                var result = await reader.ReadAsync(patience.Token);
                var buffer = result.Buffer;
                while (TryTakeFrame(ref buffer, out byte[] frame))
                {
                    if (frame.Length > 0)
                    {
                        OnFrame(frame);
                    }
                }

                reader.AdvanceTo(buffer.Start, buffer.End);
                if (result.IsCompleted)
                {
                    return;
                }
            }
        }
        finally
        {
            await reader.CompleteAsync();
        }
    }

    private static bool TryTakeFrame(ref ReadOnlySequence<byte> buffer, out byte[] frame)
    {
        frame = [];
        Span<byte> header = stackalloc byte[MessageCodec.LengthSize];
        if (buffer.Length < header.Length)
        {
            return false;
        }

        buffer.Slice(0, header.Length).CopyTo(header);
        int length = BinaryPrimitives.ReadInt32LittleEndian(header);
        if (length is < 0 or > MessageCodec.MaximumFrame)
        {
            throw new MalformedMessageException($"a frame of {length} bytes");
        }

        if (buffer.Length < header.Length + length)
        {
            return false;
        }

        frame = buffer.Slice(header.Length, length).ToArray();
        buffer = buffer.Slice(header.Length + length);
        return true;
    }

    /// <summary>
    /// Accepts only messages from this peer to this member. Read requests are an exception: a former leader forwards those of other members. A snapshot is not
    /// allowed here, because it arrives in its own request, together with its content.
    /// </summary>
    private void OnFrame(byte[] frame)
    {
        var message = MessageCodec.Read(frame);
        if ((message.From != Id && message is not Message.RequestReadIndex) || message.To != _context.Self || message is Message.InstallSnapshot)
        {
            throw new MalformedMessageException($"a {message.GetType().Name} from {message.From} to {message.To}");
        }

        Statistics.OnReceive(message, frame.Length);
        _context.Post(new Input.Received(message));
    }

    private void OnOpened(string url, HttpResponseMessage reply)
    {
        _lastOpenedUrl = url;
        if (reply.Headers.TryGetValues(PeerHeaders.Time, out var times) && long.TryParse(times.First(), out long ticks))
        {
            var skew = new DateTimeOffset(Math.Clamp(ticks, 0, DateTimeOffset.MaxValue.Ticks), TimeSpan.Zero) - _context.Time.GetUtcNow();
            if (skew.Duration() > _tolerableSkew)
            {
                LogSkew(_context.Log, Id, skew.TotalSeconds);
            }
        }

        if (Interlocked.Increment(ref _openReaders) == _streams.Length)
        {
            Interlocked.Exchange(ref _activeSince, _context.Time.GetUtcNow().UtcTicks);
            _lastTrouble = "";
            string theirs = reply.Headers.TryGetValues(PeerHeaders.ProtectedKeys, out var keys) ? keys.First() : "";
            if (theirs != _context.ProtectedKeys)
            {
                LogOtherKeys(_context.Log, Id, theirs, _context.ProtectedKeys);
            }

            LogActive(_context.Log, Id, url);
        }
    }

    private void OnClosed()
    {
        Interlocked.Decrement(ref _openReaders);
        Interlocked.Exchange(ref _activeSince, 0);
    }

    private async Task OnRefusedAsync(string url, HttpResponseMessage reply, CancellationToken cancel)
    {
        string text = (await reply.Content.ReadAsStringAsync(cancel)).Trim();
        bool isOfOurs = reply.Headers.Contains(PeerHeaders.Wire);
        if (isOfOurs && reply.StatusCode == HttpStatusCode.Gone)
        {
            _context.OnRemoved();
        }

        OnTrouble(url, isOfOurs
            ? text
            : $"it answers {(int)reply.StatusCode} to coreutil's protocol, so it is another program (upstream etcd and coreutil's etcd cannot be members of one cluster)");
    }

    /// <summary>Logs a problem only if it differs from the previous one, and not for each attempt.</summary>
    private void OnTrouble(string url, string cause)
    {
        if (Interlocked.Exchange(ref _lastTrouble, cause) != cause)
        {
            LogTrouble(_context.Log, Id, url, cause);
        }
    }
}
