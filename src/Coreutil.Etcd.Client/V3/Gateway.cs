using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Core.Tasks;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Sends requests to the JSON gateway of etcd 3.4 and later. It logs in with the user of the client, and again when etcd has forgotten the token. No other class
/// chooses the transport.
/// </summary>
public sealed class Gateway(EtcdHttpClient http)
{
    private const string MemberList = "/v3/cluster/member/list";
    private const string Login = "/v3/auth/authenticate";

    /// <summary>A login costs etcd much time, so a single slow answer must not cause one.</summary>
    private const int MostUnanswered = 3;

    private static readonly TimeSpan _longestOpening = TimeSpan.FromSeconds(10);
    private readonly Turns _logins = new();

    /// <summary>Empty before the first login. etcd then asks for one if authentication is on.</summary>
    private string _token = "";

    // The requests in a row that no endpoint has answered.
    private int _unanswered;
    private GrpcShortcut? _grpc;

    internal RestoreDetector Restores { get; init; } = new();

    /// <summary>Returns a gateway for a client with many requests, which uses <see cref="GrpcShortcut"/>.</summary>
    public static Gateway WithGrpc(EtcdHttpClient http, TimeProvider time) => new(http) { _grpc = new(http, time) };

    /// <exception cref="EtcdUnavailableException">No server answers.</exception>
    public async Task<GatewayStore> FindStoreAsync(CancellationToken cancel)
    {
        try
        {
            // A refusal is an answer too, so this needs no login.
            var reply = await PostAsync(MemberList, "{}", _token, TimeSpan.Zero, cancel);
            if (reply.HasSharedKeys)
            {
                return GatewayStore.Shared;
            }

            using var members = GatewayFailure.Read(reply);
            return GatewayStore.Own;
        }
        catch (EtcdApiException)
        {
            return GatewayStore.Own;
        }
        catch (EtcdProtocolException)
        {
            return GatewayStore.None;
        }
    }

    /// <summary>Reads all ranges at the same revision.</summary>
    /// <param name="ranges">The ranges. etcd accepts 128 in one request, so more of them take several requests.</param>
    /// <param name="cancel">Cancels the requests.</param>
    public async Task<ImmutableArray<StoredKey>> ReadAsync(IEnumerable<KeyRange> ranges, CancellationToken cancel)
    {
        const int MostOperations = 128;
        var keys = ImmutableArray.CreateBuilder<StoredKey>();
        ulong revision = 0;
        foreach (var some in ranges.Chunk(MostOperations))
        {
            var read = await TransactAsync(Transaction.Of([.. some.Select(range => new Operation.Read(range, Revision: revision))]), TimeSpan.Zero, cancel);
            if (read.Results.Length != some.Length)
            {
                throw new EtcdProtocolException("the server does not answer like the v3 gateway of etcd");
            }

            revision = revision == 0 ? read.Revision : revision;
            keys.AddRange(read.Results.SelectMany(result => result.Keys));
        }

        return keys.ToImmutable();
    }

    internal async Task<TransactionResult> TransactAsync(Transaction transaction, TimeSpan patience, CancellationToken cancel)
    {
        var before = Restores.Now;
        var result = _grpc is null ? null : await _grpc.TryTransactAsync(transaction, _token, patience, cancel);
        if (result is null)
        {
            using var answer = await SendAsync("/v3/kv/txn", transaction.Write, cancel, patience);
            result = Understand(answer.RootElement, GatewayJson.ReadTransaction);
            _grpc?.OnGatewayAnswered();
        }

        Restores.OnAnswer(before, result.ClusterId, result.Revision, transaction.IsLinearizable);
        return result;
    }

    /// <summary>Returns the ID of a new lease.</summary>
    internal async Task<long> GrantAsync(long seconds, CancellationToken cancel)
    {
        if (_grpc is not null && await _grpc.TryGrantAsync(seconds, _token, cancel) is { } id)
        {
            return id;
        }

        using var granted = await SendAsync("/v3/lease/grant", writer => GatewayJson.WriteNumber(writer, "TTL", seconds), cancel);
        return Understand(granted.RootElement, answer => (long)GatewayJson.Number(answer, "ID"));
    }

    /// <summary>Returns false if the lease has ended.</summary>
    internal async Task<bool> RenewAsync(long lease, CancellationToken cancel)
    {
        if (_grpc is not null && await _grpc.TryRenewAsync(lease, _token, cancel) is { } seconds)
        {
            return seconds > 0;
        }

        using var renewed = await SendAsync("/v3/lease/keepalive", writer => GatewayJson.WriteNumber(writer, "ID", lease), cancel);
        return Understand(renewed.RootElement, answer => GatewayJson.Number(answer.GetProperty("result"u8), "TTL") > 0);
    }

    /// <exception cref="EtcdApiException">etcd refused the request.</exception>
    /// <exception cref="EtcdProtocolException">The answer is not from the gateway.</exception>
    internal async Task<JsonDocument> SendAsync(string path, Action<Utf8JsonWriter> fields, CancellationToken cancel, TimeSpan patience = default)
    {
        string json = GatewayJson.Write(fields);

        // etcd 3.4 refuses a login that has an invalid token.
        string token = path == Login ? "" : _token;
        var reply = await PostAsync(path, json, token, patience, cancel);
        if (http.HasUser && path != Login && GatewayFailure.TextOf(reply) is { } failure && GatewayFailure.IsAboutToken(failure))
        {
            reply = await PostAsync(path, json, await LogInAsync(token, cancel), patience, cancel);
        }

        return GatewayFailure.Read(reply);
    }

    /// <summary>Opens a watch. The server has confirmed it when this method returns.</summary>
    /// <param name="range">The watched keys.</param>
    /// <param name="firstRevision">The first revision to report. 0 means from now on.</param>
    /// <param name="cancel">Cancels the opening.</param>
    internal async Task<GatewayWatch> OpenWatchAsync(KeyRange range, ulong firstRevision, CancellationToken cancel)
    {
        string token = _token;
        var watch = _grpc is null ? null : await _grpc.TryWatchAsync(range, firstRevision, token, _longestOpening, cancel);
        watch ??= await TryOpenWatchAsync(range, firstRevision, token, cancel);
        if (http.HasUser && watch.Refusal is { } refusal && GatewayFailure.IsAboutToken(refusal))
        {
            await watch.DisposeAsync();
            watch = await TryOpenWatchAsync(range, firstRevision, await LogInAsync(token, cancel), cancel);
        }

        return watch;
    }

    internal static T Understand<T>(JsonElement answer, Func<JsonElement, T> read)
    {
        try
        {
            return read(answer);
        }
        catch (Exception malformed) when (malformed is JsonException or KeyNotFoundException or FormatException or InvalidOperationException)
        {
            throw new EtcdProtocolException("the server does not answer like the v3 gateway of etcd", malformed);
        }
    }

    private async Task<EtcdReply> PostAsync(string path, string json, string token, TimeSpan patience, CancellationToken cancel)
    {
        try
        {
            var reply = await http.SendAsync(
                new(HttpMethod.Post, path) { Json = json, Authorization = token, Patience = patience, IsRefusalFinal = true }, cancel);
            Volatile.Write(ref _unanswered, 0);
            return reply;
        }
        catch (EtcdUnavailableException)
        {
            // A token names an index of the log. An etcd that was restored to an earlier one does not refuse it, but waits for that index.
            if (Interlocked.Increment(ref _unanswered) >= MostUnanswered)
            {
                Interlocked.CompareExchange(ref _token, "", token);
            }

            throw;
        }
    }

    private async Task<GatewayWatch> TryOpenWatchAsync(KeyRange range, ulong firstRevision, string token, CancellationToken cancel)
    {
        // Without NeedsLeader, a member that is cut off from the others would keep the watch open and send nothing.
        var request = new EtcdRequest(HttpMethod.Post, "/v3/watch", IsLongPoll: true)
        {
            Json = GatewayWatch.Request(range, firstRevision),
            Authorization = token,
            NeedsLeader = true,
        };
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(_longestOpening);
        try
        {
            var answer = await http.OpenStreamAsync(request, limit.Token);
            return await GatewayWatch.OpenAsync(answer, GatewayJson.TryTakeWatchMessage, limit.Token);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            throw new EtcdUnavailableException([$"etcd did not open a watch within {_longestOpening.TotalSeconds:0} s"]);
        }
    }

    /// <summary>Gets a new token, unless another request has replaced the refused one. Checking a password takes etcd much computing time.</summary>
    private async Task<string> LogInAsync(string refused, CancellationToken cancel)
    {
        using var turn = await _logins.TakeAsync(cancel);
        if (_token is { Length: > 0 } newer && newer != refused)
        {
            return newer;
        }

        using var answer = await SendAsync(
            Login,
            writer =>
            {
                writer.WriteString("name"u8, http.User);
                writer.WriteString("password"u8, http.Password);
            },
            cancel);
        return _token = Understand(answer.RootElement, root => GatewayJson.Text(root, "token"));
    }
}
