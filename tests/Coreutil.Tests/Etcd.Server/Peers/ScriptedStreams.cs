using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Raft;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Peers;

/// <summary>
/// Simulates the peer port of another member, with one prepared answer for each request. Without a prepared answer a request never ends. It also records the
/// inputs that a peer passes to its own member.
/// </summary>
internal sealed class ScriptedStreams : HttpMessageHandler
{
    public static readonly NodeId Self = new(1);
    public static readonly NodeId Other = new(2);
    private readonly ConcurrentDictionary<string, ConcurrentQueue<Func<Task<HttpResponseMessage>>>> _answers = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, Channel<(string Host, TimeSpan At)>> _asked = new(StringComparer.Ordinal);
    private readonly Channel<Input> _told = Channel.CreateUnbounded<Input>();
    private readonly HttpClient _http;
    private int _removals;

    public ScriptedStreams(TimeProvider time)
    {
        _http = new HttpClient(this, disposeHandler: false) { Timeout = Timeout.InfiniteTimeSpan };
        Context = new PeerContext(
            Self, Cluster: 7, _http, ReadPatience: TimeSpan.FromHours(1), Take, () => Interlocked.Increment(ref _removals), new MemberMetrics(), time, NullLogger.Instance);
    }

    public PeerContext Context { get; }

    public int Removals => Volatile.Read(ref _removals);

    /// <summary>The number of inputs that the test has not read yet.</summary>
    public int ToldCount => _told.Reader.Count;

    public ScriptedStreams Answer(string path, Func<Task<HttpResponseMessage>> answer)
    {
        _answers.GetOrAdd(path, _ => new()).Enqueue(answer);
        return this;
    }

    public ScriptedStreams Answer(string path, HttpStatusCode status, HttpContent? body = null) =>
        Answer(path, () => Task.FromResult(new HttpResponseMessage(status) { Content = body ?? new ByteArrayContent([]) }));

    public ScriptedStreams Fail(string path, SocketError error) => Answer(path, () => throw new HttpRequestException("failed", new SocketException((int)error)));

    /// <summary>Returns the host and the time of the next request for a path.</summary>
    public Task<(string Host, TimeSpan At)> AskedAsync(string path) => Asked(path).Reader.ReadAsync().Soon();

    /// <summary>Returns the next input that the member received.</summary>
    public Task<Input> ToldAsync() => _told.Reader.ReadAsync().Soon();

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        string path = request.RequestUri!.Segments[^1];
        if (request.Content is { } content)
        {
            await content.CopyToAsync(Stream.Null, cancellationToken);
        }

        _answers.GetOrAdd(path, _ => new()).TryDequeue(out var answer);
        Asked(path).Writer.TryWrite((request.RequestUri.Host, Context.Time.GetElapsedTime(0)));
        if (answer is null)
        {
            await Task.Delay(Timeout.Infinite, cancellationToken);
        }

        return await answer!();
    }

    protected override void Dispose(bool disposing)
    {
        _http.Dispose();
        base.Dispose(disposing);
    }

    private Channel<(string Host, TimeSpan At)> Asked(string path) => _asked.GetOrAdd(path, _ => Channel.CreateUnbounded<(string, TimeSpan)>());

    private bool Take(Input input) => _told.Writer.TryWrite(input);
}
