using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text;
using Coreutil.Core.Net;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client;

/// <summary>
/// Sends each request to the endpoints until one answers. As in upstream etcd's client, a connection failure or a 5xx reply makes it try
/// the next endpoint. Later requests begin there too. A write ends at the first endpoint that may have carried it out.
/// </summary>
public sealed class EtcdHttpClient : IDisposable
{
    /// <summary>The Unix socket to which the connection for a request must lead.</summary>
    internal static readonly HttpRequestOptionsKey<string> SocketPath = new("socket path");

    private const string HostOfSocket = "localhost";
    private readonly EtcdClientOptions _options;
    private readonly HttpClient _http;
    private readonly string _login;
    private volatile AdaptiveTimeout _timeout;

    /// <summary>An artificial host name for each Unix socket, because HttpClient pools connections by host name.</summary>
    private readonly ConcurrentDictionary<string, string> _hostsOfSockets = new(StringComparer.Ordinal);

    private int _socketCount;

    /// <summary>The endpoints, followed by the spare ones.</summary>
    private volatile Uri[] _candidates;

    public EtcdHttpClient(EtcdClientOptions options)
    {
        _options = options;
        _timeout = new(options.EndpointTimeout, options.LongestEndpointTimeout, TimeProvider.System);
        _candidates = [.. options.Endpoints];
        Choice = new(options.Endpoints.Length);
        _http = new HttpClient(EtcdTls.CreateHandler(options), disposeHandler: true) { Timeout = Timeout.InfiniteTimeSpan };
        Calls = new(_http, () => EtcdTls.CreateHandler(options));
        _login = options.Username is { } user ? $"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{options.Password}"))}" : "";
    }

    public ImmutableArray<Uri> Endpoints => _options.Endpoints;

    /// <summary>The one of <see cref="Endpoints"/> and the spare ones at which requests begin.</summary>
    public EndpointChoice Choice { get; }

    /// <summary>True if the client logs in.</summary>
    public bool HasUser => _options.Username is not null;

    internal Http2Calls Calls { get; }

    internal string User => _options.Username ?? "";

    internal string Password => _options.Password ?? "";

    /// <exception cref="EtcdUnavailableException">No endpoint gave a reply below 500.</exception>
    public Task<EtcdReply> SendAsync(EtcdRequest request, CancellationToken cancel) =>
        SendAsync(request, endpoint => ReportAndSendToAsync(endpoint, request, cancel), cancel);

    /// <param name="sendTo">Sends the request to one endpoint.</param>
    internal async Task<EtcdReply> SendAsync(EtcdRequest request, Func<Uri, Task<EtcdReply>> sendTo, CancellationToken cancel)
    {
        var errors = ImmutableArray.CreateBuilder<string>();
        Exception? last = null;
        bool isAnswered = false;
        int forbidden = 0;
        var candidates = _candidates;
        int count = candidates.Length;
        int first = Choice.Current.Number;
        int? firstRefusing = null;
        bool isResultUnknown = false;
        bool isChange = request.IsWrite || request.IsRepeatableWrite;
        for (int attempt = 0; attempt < count && !(isResultUnknown && request.IsWrite); attempt++)
        {
            int number = (first + attempt) % count;
            var endpoint = _options.Resolve(candidates[number]);
            long sentAt = Stopwatch.GetTimestamp();
            try
            {
                var reply = await sendTo(endpoint);
                bool isAbandoned = request.IsWrite && reply.Status == (int)HttpStatusCode.RequestTimeout;
                bool hasFailed = reply.Status >= 500 || isAbandoned || MemberRefusal.IsUnableToServe(reply);
                if (isResultUnknown && !hasFailed && MemberRefusal.MayBeOfSecondCopy(reply))
                {
                    errors.Add(DescribeRefusal(reply));
                    break;
                }

                // A member may refuse to write a protected key over this connection. Try the other endpoints, because one may be a socket for root.
                if (!hasFailed && (reply.Status != (int)HttpStatusCode.Forbidden || request.IsRefusalFinal || ++forbidden == count))
                {
                    if (firstRefusing is { } refusing && reply.Status != (int)HttpStatusCode.Forbidden)
                    {
                        Choice.Move(refusing, number);
                    }

                    return reply;
                }

                if (reply.Status == (int)HttpStatusCode.Forbidden)
                {
                    firstRefusing ??= number;
                }
                else
                {
                    Choice.Leave(number);
                }

                errors.Add(DescribeRefusal(reply));
                isAnswered |= HasOwnReason(reply);
                isResultUnknown |= isChange && hasFailed && !MemberRefusal.IsBeforeProposal(reply);
            }
            catch (Exception failure) when (failure is HttpRequestException or IOException
                || (failure is OperationCanceledException && !cancel.IsCancellationRequested))
            {
                errors.Add(failure is OperationCanceledException
                    ? $"client: endpoint {Show(endpoint)} exceeded header timeout"
                    : GoNetError.Describe(failure, endpoint));
                last = failure;
                isResultUnknown |= isChange && !HadNoConnection(failure);
                Choice.Leave(number);
            }
            finally
            {
                _timeout.Observe(request.IsLongPoll ? TimeSpan.Zero : Stopwatch.GetElapsedTime(sentAt));
            }
        }

        if (isResultUnknown)
        {
            errors[^1] += "; the result of the write is unknown, so check it before you repeat it";
        }

        throw new EtcdUnavailableException(errors.ToImmutable(), last) { IsAnswered = isAnswered, IsResultUnknown = isResultUnknown };
    }

    /// <summary>Returns to the shortest timeout for good, so that a silent etcd does not hold up the end of the program.</summary>
    public void StopExtendingTimeout() => _timeout = new(_options.EndpointTimeout, _options.EndpointTimeout, TimeProvider.System);

    public void Dispose()
    {
        Calls.Dispose();
        _http.Dispose();
    }

    /// <summary>Sets the endpoints that are tried after <see cref="Endpoints"/>. A client that is at a spare one begins anew.</summary>
    internal void SetSpares(ImmutableArray<Uri> spares)
    {
        _candidates = [.. Endpoints, .. spares];
        Choice.Count = _candidates.Length;
        if (Choice.Current.Number is var current && current >= Endpoints.Length)
        {
            Choice.Move(current, 0);
        }
    }

    /// <inheritdoc cref="EtcdClientOptions.CertificateWarnings"/>
    public IEnumerable<string> CertificateWarnings(DateTimeOffset now) => _options.CertificateWarnings(now);

    /// <summary>Returns a client with the same settings for other endpoints.</summary>
    public EtcdHttpClient WithEndpoints(ImmutableArray<Uri> endpoints) => new(_options with { Endpoints = endpoints });

    /// <summary>An endpoint as the user wrote it, without the slash that Uri adds. Upstream etcd's client prints it in this form.</summary>
    public static string Show(Uri endpoint) => endpoint.OriginalString;

    /// <summary>The part of the URL before the path of a request.</summary>
    public static string BaseOf(Uri endpoint) => UnixUrl.Is(endpoint) ? "http://" + HostOfSocket : endpoint.GetLeftPart(UriPartial.Path).TrimEnd('/');

    /// <summary>Sends a request to one endpoint, and returns its reply with any status.</summary>
    public async Task<EtcdReply> SendToAsync(Uri endpoint, EtcdRequest request, CancellationToken cancel)
    {
        using var message = MessageOf(endpoint, request);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        long bytes = message.Content?.Headers.ContentLength ?? 0;
        var patience = request.IsLongPoll ? Timeout.InfiniteTimeSpan : LimitOf(request.Patience, bytes);
        limit.CancelAfter(patience);

        using var reply = await _http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead, limit.Token);
        ulong index = reply.Headers.TryGetValues("X-Etcd-Index", out var values) && ulong.TryParse(values.First(), out ulong value) ? value : 0;
        string cluster = reply.Headers.TryGetValues("X-Etcd-Cluster-Id", out var ids) ? ids.First() : "";
        var begun = new EtcdReply((int)reply.StatusCode, [], index, endpoint)
        {
            ClusterId = cluster,
            HasSharedKeys = reply.Headers.Contains("X-Etcd-Keyspace"),
            IsNotApplied = reply.Headers.Contains(EtcdError.NotAppliedHeader),
            Refreshed = reply.Headers.TryGetValues(RefreshBatch.Header, out var marks) ? marks.First() : "",
        };
        request.OnBegun?.Invoke(begun);

        // A refusal is complete at once, and may have no body.
        byte[] body = request.IsLongPoll && begun.IsSuccess
            ? await ReadLongPollAsync(reply, endpoint, index, cancel)
            : await ReadAsync(reply, limit, patience);
        return begun with { Body = body };
    }

    internal Task<EtcdReply> ReportAndSendToAsync(Uri endpoint, EtcdRequest request, CancellationToken cancel)
    {
        if (!request.IsProbe)
        {
            _options.OnRequest?.Invoke(request, endpoint);
        }

        return SendToAsync(endpoint, request, cancel);
    }

    internal Uri UrlOf(ChosenEndpoint chosen)
    {
        var candidates = _candidates;
        return _options.Resolve(candidates[chosen.Number % candidates.Length]);
    }

    /// <summary>Returns how long a request waits for an endpoint. A large one gets time to reach the disks of the members.</summary>
    internal TimeSpan LimitOf(TimeSpan patience, long bytes = 0)
    {
        const int BytesPerSecond = 256 << 10;
        if (_options.EndpointTimeout == TimeSpan.Zero)
        {
            return Timeout.InfiniteTimeSpan;
        }

        var usual = _timeout.Current;
        var limit = patience > usual ? patience : usual;
        return limit + TimeSpan.FromSeconds(bytes / BytesPerSecond);
    }

    /// <summary>Sends a request over HTTP/2 to one endpoint, and returns its reply as soon as the headers have arrived.</summary>
    internal async Task<HttpResponseMessage> SendHttp2Async(Uri endpoint, EtcdRequest request, HttpContent body, CancellationToken cancel)
    {
        _options.OnRequest?.Invoke(request, endpoint);
        using var message = MessageOf(endpoint, request);
        (message.Version, message.VersionPolicy, message.Content) = (HttpVersion.Version20, HttpVersionPolicy.RequestVersionExact, body);
        message.Headers.TryAddWithoutValidation("te", "trailers");
        return await Calls.SendAsync(message, cancel);
    }

    /// <summary>Reads the body. The time limit applies to each part of it, because the listing of a large store has many megabytes.</summary>
    private static async Task<byte[]> ReadAsync(HttpResponseMessage reply, CancellationTokenSource limit, TimeSpan patience)
    {
        limit.CancelAfter(patience);
        await using var stream = await reply.Content.ReadAsStreamAsync(limit.Token);
        using var body = new MemoryStream();
        byte[] part = ArrayPool<byte>.Shared.Rent(16 * 1024);
        try
        {
            for (int length; (length = await stream.ReadAsync(part, limit.Token)) > 0;)
            {
                body.Write(part, 0, length);
                limit.CancelAfter(patience);
            }

            return body.ToArray();
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(part);
        }
    }

    /// <summary>
    /// Reads the body of a long poll. The server sends the headers at once and the body with the event. If the connection breaks in between, the same request
    /// must not be sent to another endpoint, because "from now on" would mean a later time there. Instead the exception tells the caller at which index the
    /// poll had begun. A server that stops ends the body without a byte.
    /// </summary>
    private static async Task<byte[]> ReadLongPollAsync(HttpResponseMessage reply, Uri endpoint, ulong index, CancellationToken cancel)
    {
        try
        {
            byte[] body = await reply.Content.ReadAsByteArrayAsync(cancel);
            return body.Length > 0 ? body : throw new EtcdUnavailableException(["unexpected EOF"]) { BegunIndex = index };
        }
        catch (Exception broken) when (broken is HttpRequestException or IOException)
        {
            throw new EtcdUnavailableException([GoNetError.Describe(broken, endpoint)], broken) { BegunIndex = index };
        }
    }

    /// <summary>Returns the body of the first successful answer as a stream. The watches of the v3 gateway use it, because they never end.</summary>
    /// <exception cref="EtcdUnavailableException">No endpoint answered with success.</exception>
    public async Task<Stream> OpenStreamAsync(EtcdRequest request, CancellationToken cancel, Action<HttpResponseMessage>? onReply = null)
    {
        var errors = ImmutableArray.CreateBuilder<string>();
        Exception? last = null;
        bool isAnswered = false;
        int first = Choice.Current.Number;
        var candidates = _candidates;
        for (int attempt = 0; attempt < candidates.Length; attempt++)
        {
            int number = (first + attempt) % candidates.Length;
            var endpoint = candidates[number];
            try
            {
                using var message = MessageOf(endpoint, request);
                var reply = await _http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead, cancel);
                if (reply.IsSuccessStatusCode)
                {
                    onReply?.Invoke(reply);
                    return await reply.Content.ReadAsStreamAsync(cancel);
                }

                using (reply)
                {
                    var refused = new EtcdReply((int)reply.StatusCode, await reply.Content.ReadAsByteArrayAsync(cancel), 0, endpoint);
                    errors.Add(DescribeRefusal(refused));
                    isAnswered |= HasOwnReason(refused);
                }
            }
            catch (Exception failure) when (failure is HttpRequestException or IOException)
            {
                errors.Add(GoNetError.Describe(failure, endpoint));
                last = failure;
            }

            Choice.Leave(number);
        }

        throw new EtcdUnavailableException(errors.ToImmutable(), last) { IsAnswered = isAnswered };
    }

    /// <summary>Upstream etcd's client says "has no leader" for every status 500, and drops the server's reason.</summary>
    internal static string DescribeRefusal(EtcdReply reply)
    {
        string status = $"client: etcd member {Show(reply.Endpoint)} returns server error [{TextOf(reply.Status)}]";
        string text = ServerReason.After(status, reply);
        return MemberRefusal.IsBrokenTlsGateway(reply) ? $"{text}; {MemberRefusal.CertificateAdvice}" : text;
    }

    private static bool HadNoConnection(Exception failure) => (failure as HttpRequestException)?.HttpRequestError
        is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError
        or HttpRequestError.ProxyTunnelError;

    /// <summary>With 502 to 504 a member or proxy says that the cluster is unavailable.</summary>
    private static bool HasOwnReason(EtcdReply reply) => reply.Status is not (>= 502 and <= 504) && ServerReason.Of(reply) is not null;

    private static string TextOf(int status)
    {
        using var reply = new HttpResponseMessage((HttpStatusCode)status);
        return reply.ReasonPhrase ?? "";
    }

    private HttpRequestMessage MessageOf(Uri endpoint, EtcdRequest request)
    {
        // A server has chosen the token, and .NET would send a line end in it as it is.
        if (request.Authorization.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            throw new HttpRequestException("the login has returned a token that is not printable ASCII: check that the endpoint is etcd");
        }

        bool isSocket = UnixUrl.Is(endpoint);
        string start = isSocket ? $"http://{_hostsOfSockets.GetOrAdd(endpoint.LocalPath, NewHostOfSocket)}" : BaseOf(endpoint);
        var message = new HttpRequestMessage(request.Method, new Uri(start + request.PathAndQuery));
        if (isSocket)
        {
            message.Headers.Host = HostOfSocket;
            message.Options.Set(SocketPath, endpoint.LocalPath);
        }

        if ((request.Authorization ?? _login) is { Length: > 0 } authorization)
        {
            message.Headers.TryAddWithoutValidation("Authorization", authorization);
        }

        if (request.NeedsLeader)
        {
            message.Headers.TryAddWithoutValidation("Grpc-Metadata-hasleader", "true");
        }

        if (request.Json is { } json)
        {
            // etcd 3 recognizes a request of its gateway only by this header. Without it, the common name in the certificate of the server
            // becomes the user (etcd-io/etcd, server/auth/store.go, AuthInfoFromTLS).
            message.Headers.TryAddWithoutValidation("Accept", "application/json");
            message.Content = new StringContent(json, Encoding.UTF8) { Headers = { ContentType = new("application/json") } };
        }
        else if (!request.Form.IsDefault)
        {
            message.Content = new StringContent(GoEscape.Form(request.Form), Encoding.ASCII) { Headers = { ContentType = new("application/x-www-form-urlencoded") } };
        }
        else if (request.IsWrite)
        {
            // HttpClient repeats a request without a body by itself if its connection ends.
            message.Content = new ByteArrayContent([]);
        }

        return message;
    }

    private string NewHostOfSocket(string path) => string.Create(CultureInfo.InvariantCulture, $"socket{Interlocked.Increment(ref _socketCount)}.{HostOfSocket}");
}
