using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Calls the v3 API of etcd 3.4 and later. It logs in with the user of the client, and again when etcd has forgotten the token.
/// </summary>
public sealed class Gateway(EtcdHttpClient http)
{
    /// <summary>A login costs etcd much time, so a single slow answer must not cause one.</summary>
    private const int MostUnanswered = 3;

    private readonly Turns _logins = new();

    /// <summary>Empty before the first login. etcd then asks for one if authentication is on.</summary>
    private string _token = "";

    // The requests in a row that no endpoint has answered.
    private int _unanswered;
    private int _mostOperations = TransactionBatch.DefaultLimit;

    private V3Transport Transport { get; init; } = new(http, triesGrpc: false, TimeProvider.System);

    internal RestoreDetector Restores { get; init; } = new();

    /// <summary>Returns a gateway for a client with many requests, which uses gRPC where it can.</summary>
    public static Gateway WithGrpc(EtcdHttpClient http, TimeProvider time) => new(http) { Transport = new(http, triesGrpc: true, time) };

    /// <exception cref="EtcdUnavailableException">No server answers.</exception>
    public async Task<GatewayStore> FindStoreAsync(CancellationToken cancel)
    {
        try
        {
            // A refusal is an answer too, so this needs no login.
            var reply = await SendAsync(new("cluster/member/list", new EmptyRequest()), EmptyResponse.Parser, _token, cancel);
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
    /// <param name="ranges">The ranges. More than etcd's --max-txn-ops take several requests.</param>
    /// <param name="cancel">Cancels the requests.</param>
    public async Task<ImmutableArray<StoredKey>> ReadAsync(IEnumerable<KeyRange> ranges, CancellationToken cancel)
    {
        var keys = ImmutableArray.CreateBuilder<StoredKey>();
        ulong revision = 0;
        for (KeyRange[] rest = [.. ranges]; rest.Length > 0;)
        {
            Operation[] reads = [.. rest.Take(_mostOperations).Select(range => new Operation.Read(range, Revision: revision))];
            try
            {
                var read = await TransactAsync(Transaction.Of(reads), TimeSpan.Zero, cancel);
                revision = revision == 0 ? read.Revision : revision;
                keys.AddRange(read.Results.SelectMany(result => result.Keys));
                rest = rest[reads.Length..];
            }
            catch (EtcdApiException refused) when (refused.HasTooManyOperations && reads.Length > 1)
            {
                _mostOperations = reads.Length / 2;
            }
        }

        return keys.ToImmutable();
    }

    internal async Task<TransactionResult> TransactAsync(Transaction transaction, TimeSpan patience, CancellationToken cancel)
    {
        var before = Restores.Now;
        var request = KeyMessages.RequestOf(transaction);
        var call = new V3Call("kv/txn", request, "KV/Txn") { Patience = patience, IsWrite = transaction.IsWrite };
        var answer = await CallAsync(call, TxnResponse.Parser, cancel);
        bool hasHeld = answer.Succeeded || transaction.Conditions.IsEmpty;
        if (answer.Header is null || answer.Responses.Count != (hasHeld ? transaction.Operations : transaction.Otherwise).Length)
        {
            throw GatewayFailure.NotTheGateway();
        }

        var result = KeyMessages.ResultOf(answer);
        Restores.OnAnswer(before, result.ClusterId, result.Revision, transaction.IsLinearizable);
        return result;
    }

    /// <summary>Returns the ID of a new lease.</summary>
    internal async Task<long> GrantAsync(long seconds, CancellationToken cancel)
    {
        var call = new V3Call("lease/grant", new LeaseGrantRequest { TTL = seconds }, "Lease/LeaseGrant");
        return (await CallAsync(call, LeaseGrantResponse.Parser, cancel)).ID;
    }

    /// <summary>Returns false if the lease has ended.</summary>
    internal async Task<bool> RenewAsync(long lease, CancellationToken cancel)
    {
        // This method takes a stream of requests. etcd answers the only one, and then ends its side too.
        var call = new V3Call("lease/keepalive", new LeaseKeepAliveRequest { ID = lease }, "Lease/LeaseKeepAlive");
        return (await CallAsync(call, LeaseKeepAliveResponse.Parser, cancel)).TTL > 0;
    }

    internal Task<LeaseTimeToLiveResponse> ReadLeaseAsync(LeaseTimeToLiveRequest request, CancellationToken cancel) =>
        CallAsync(new("lease/timetolive", request, "Lease/LeaseTimeToLive"), LeaseTimeToLiveResponse.Parser, cancel);

    /// <summary>Sends a change whose second copy does no harm, such as that of a member or a user.</summary>
    internal Task ChangeAsync(V3Call call, CancellationToken cancel) =>
        CallAsync(call with { IsRepeatableWrite = true }, EmptyResponse.Parser, cancel);

    /// <exception cref="EtcdApiException">etcd refused the request.</exception>
    /// <exception cref="EtcdProtocolException">The answer is not from the gateway.</exception>
    internal async Task<T> CallAsync<T>(V3Call call, MessageParser<T> parser, CancellationToken cancel)
        where T : IMessage<T>
    {
        string token = _token;
        var reply = await SendAsync(call, parser, token, cancel);
        if (NeedsLogin(GatewayFailure.TextOf(reply)))
        {
            reply = await SendAsync(call, parser, await LogInAsync(token, cancel), cancel);
        }

        return (T)AnswerOf(reply, parser);
    }

    /// <summary>Opens a watch. The server has confirmed it when this method returns.</summary>
    /// <param name="range">The watched keys.</param>
    /// <param name="firstRevision">The first revision to report. 0 means from now on.</param>
    /// <param name="cancel">Cancels the opening.</param>
    internal async Task<GatewayWatch> OpenWatchAsync(KeyRange range, ulong firstRevision, CancellationToken cancel)
    {
        string token = _token;
        var request = KeyMessages.WatchOf(range, firstRevision);
        var watch = await Transport.OpenWatchAsync(request, token, cancel);
        if (NeedsLogin(watch.Refusal))
        {
            watch.Dispose();
            watch = await Transport.OpenWatchAsync(request, await LogInAsync(token, cancel), cancel);
        }

        return watch;
    }

    private static IMessage AnswerOf(EtcdReply reply, MessageParser parser)
    {
        if (reply.RpcAnswer is { } answer)
        {
            return answer;
        }

        using var json = GatewayFailure.Read(reply);
        return GatewayJson.Read(json.RootElement, parser);
    }

    private bool NeedsLogin(string? refusal) => http.HasUser && refusal is not null && MemberRefusal.IsAboutToken(refusal);

    private async Task<EtcdReply> SendAsync(V3Call call, MessageParser parser, string token, CancellationToken cancel)
    {
        try
        {
            var reply = await Transport.SendAsync(call, parser, token, cancel);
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

    /// <summary>Gets a new token, unless another request has replaced the refused one. Checking a password takes etcd much computing time.</summary>
    private async Task<string> LogInAsync(string refused, CancellationToken cancel)
    {
        using var turn = await _logins.TakeAsync(cancel);
        if (_token is { Length: > 0 } newer && newer != refused)
        {
            return newer;
        }

        // etcd 3.4 refuses a login that has an invalid token.
        var login = new V3Call("auth/authenticate", new AuthenticateRequest { Name = http.User, Password = http.Password });
        var reply = await SendAsync(login, AuthenticateResponse.Parser, token: "", cancel);
        return _token = ((AuthenticateResponse)AnswerOf(reply, AuthenticateResponse.Parser)).Token;
    }
}
