using Coreutil.Core.Tasks;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.Grpc;

/// <summary>
/// Calls any method of the v3 API over gRPC. It looks for a member that answers before it sends a request, because a write whose answer
/// is lost cannot be repeated elsewhere. Each failure is an <see cref="RpcException"/>.
/// </summary>
/// <param name="patience">How long the search for a member, and then each call, may take.</param>
public sealed class RpcClient(EtcdClientOptions options, TimeSpan patience, TimeProvider time) : IDisposable
{
    private const string Late = "context deadline exceeded";
    private const int ProbeAttempts = 5;

    private readonly EtcdHttpClient _http = new(options);
    private readonly Turns _connecting = new();
    private volatile Connection? _connection;

    public EtcdClientOptions Options => options;

    public TimeProvider Time => time;

    public RpcClient With(EtcdClientOptions other) => new(other, patience, time);

    /// <param name="method">As in <c>KV/Put</c>. A service outside etcdserverpb has its package before it.</param>
    public async Task<T> CallAsync<T>(string method, IMessage request, MessageParser<T> parser, CancellationToken cancel)
        where T : class, IMessage<T>
    {
        IMessage? answer = null;
        await RunAsync(async connection => answer = await AskAsync(connection, method, request, parser, patience, cancel), cancel);
        return (T)answer!;
    }

    public Task<EmptyResponse> CallAsync(string method, IMessage request, CancellationToken cancel) =>
        CallAsync(method, request, EmptyResponse.Parser, cancel);

    /// <summary>
    /// Calls a method that only reads, and that the server may not know. Upstream etcd with TLS refuses an unknown method at once, and
    /// resets the stream if the request's body arrives later. The reset can discard the refusal, so the call is then repeated.
    /// </summary>
    public async Task<T> ProbeAsync<T>(string method, MessageParser<T> parser, CancellationToken cancel)
        where T : class, IMessage<T>
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await CallAsync(method, new EmptyRequest(), parser, cancel);
            }
            catch (RpcException failure) when (failure.GetBaseException() is HttpProtocolException && attempt < ProbeAttempts)
            {
                // The server has reset the stream.
            }
        }
    }

    public Task<RangeResponse> RangeAsync(RangeRequest request, CancellationToken cancel) =>
        CallAsync("KV/Range", request, RangeResponse.Parser, cancel);

    /// <summary>Passes on the messages of an answer, without a time limit, until they end or <paramref name="take"/> says false.</summary>
    public Task StreamAsync<T>(string method, IMessage request, MessageParser<T> parser, Func<T, Task<bool>> take, CancellationToken cancel)
        where T : class, IMessage<T>
    {
        return RunAsync(ReadAsync, cancel);

        async Task ReadAsync(Connection connection)
        {
            using var stream = await OpenAsync(connection, method, request, cancel);
            bool wantsMore = true;
            while (wantsMore && await OnConnectionAsync(connection, stream.ReadAsync(parser, cancel)) is T message)
            {
                wantsMore = await take(message);
            }
        }
    }

    /// <summary>Asks each endpoint once, and returns true if none answers.</summary>
    public async Task<bool> IsShutOutAsync(CancellationToken cancel)
    {
        for (int asked = 0; asked < options.Endpoints.Length; asked++)
        {
            try
            {
                await CanWriteAsync(new(_http.Choice.Current, Token: ""), patience, cancel);
                return false;
            }
            catch (RpcException)
            {
                LeaveMember();
            }
        }

        return true;
    }

    /// <summary>Lets the next call begin its search at the next member.</summary>
    public void LeaveMember()
    {
        _http.Choice.Leave(_http.Choice.Current.Number);
        _connection = null;
    }

    /// <summary>Waits before another attempt.</summary>
    public Task PauseAsync(CancellationToken cancel) => Task.Delay(TimeSpan.FromMilliseconds(200), time, cancel);

    public void Dispose() => _http.Dispose();

    private async Task RunAsync(Func<Connection, Task> call, CancellationToken cancel)
    {
        for (bool mayLogInAgain = _http.HasUser; ; mayLogInAgain = false)
        {
            var connection = await ConnectAsync(cancel);
            try
            {
                await call(connection);
                return;
            }
            catch (RpcException refused) when (mayLogInAgain && MemberRefusal.IsAboutToken(refused.Message))
            {
                _connection = null;
            }
            catch (RpcException failure) when (failure.Error.Code == RpcCode.Unavailable && ReferenceEquals(_connection, connection))
            {
                LeaveMember();
                throw;
            }
        }
    }

    private async Task<Connection> ConnectAsync(CancellationToken cancel)
    {
        using var turn = await _connecting.TakeAsync(cancel);
        return _connection ??= await LogInAsync(await FindMemberAsync(cancel), cancel);
    }

    /// <summary>It asks each endpoint at least once, and goes on while there is time, because scripts call a member that starts.</summary>
    private async Task<Connection> FindMemberAsync(CancellationToken cancel)
    {
        int count = options.Endpoints.Length;
        var limit = count == 1 ? patience : options.EndpointTimeout;
        var causes = new List<string>();
        long start = time.GetTimestamp();
        do
        {
            Connection? lastResort = null;
            causes.Clear();
            for (int asked = 0; asked < count; asked++)
            {
                var candidate = new Connection(_http.Choice.Current, Token: "");
                try
                {
                    if (await CanWriteAsync(candidate, limit, cancel))
                    {
                        return candidate;
                    }

                    lastResort ??= candidate;
                }
                catch (RpcException failure)
                {
                    causes.Add(failure.Message.Replace($"{Late}: ", "", StringComparison.Ordinal));
                }

                _http.Choice.Leave(candidate.Endpoint.Number);
            }

            if (lastResort is not null)
            {
                return lastResort;
            }

            await PauseAsync(cancel);
        }
        while (time.GetElapsedTime(start) < patience);
        throw new RpcException(new(RpcCode.Unavailable, $"{Late}: {string.Join("; ", causes)}"));
    }

    private async Task<bool> CanWriteAsync(Connection member, TimeSpan limit, CancellationToken cancel)
    {
        try
        {
            var status = await AskAsync(member, "Maintenance/Status", new EmptyRequest(), StatusResponse.Parser, limit, cancel);
            return status is StatusResponse { Leader: not 0, IsLearner: false };
        }
        catch (RpcException refused) when (refused.Error.Code != RpcCode.Unavailable)
        {
            // Some releases tell their status only after a login.
            return true;
        }
    }

    private async Task<Connection> LogInAsync(Connection member, CancellationToken cancel)
    {
        if (!_http.HasUser)
        {
            return member;
        }

        try
        {
            var login = new AuthenticateRequest { Name = _http.User, Password = _http.Password };
            var answer = await AskAsync(member, "Auth/Authenticate", login, AuthenticateResponse.Parser, patience, cancel);
            return member with { Token = ((AuthenticateResponse)answer).Token };
        }
        catch (RpcException refused) when (refused.Message.EndsWith("authentication is not enabled", StringComparison.Ordinal))
        {
            return member;
        }
    }

    private async Task<IMessage> AskAsync(
        Connection connection, string method, IMessage request, MessageParser parser, TimeSpan limit, CancellationToken cancel)
    {
        using var deadline = new Deadline(limit, time, cancel);
        try
        {
            using var stream = await OpenAsync(connection, method, request, deadline.Token);
            return await OnConnectionAsync(connection, stream.ReadSingleAsync(parser, deadline.Token));
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            throw new RpcException(new(RpcCode.Unavailable, $"{Late}: no answer from {EtcdHttpClient.Show(UrlOf(connection))}"));
        }
    }

    private Task<RpcStream> OpenAsync(Connection connection, string method, IMessage message, CancellationToken cancel) =>
        OnConnectionAsync(connection, RpcStream.OpenAsync(_http, UrlOf(connection), method, message, connection.Token, cancel));

    /// <summary>Reports a failure of the connection as gRPC's own clients do.</summary>
    private async Task<T> OnConnectionAsync<T>(Connection connection, Task<T> step)
    {
        try
        {
            return await step;
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException)
        {
            // With TLS 1.3 a server judges the client after the handshake, so a refusal only closes the new connection.
            var endpoint = UrlOf(connection);
            bool isClosed = failure is HttpRequestException && failure.GetBaseException() is ObjectDisposedException or HttpIOException;
            string reason = isClosed && endpoint.Scheme == Uri.UriSchemeHttps
                ? $"{endpoint.Authority} has closed the connection: it may need a client certificate that it trusts, see its log"
                : GoNetError.Describe(failure, endpoint);
            throw new RpcException(new(RpcCode.Unavailable, reason), failure);
        }
    }

    private Uri UrlOf(Connection connection) => _http.UrlOf(connection.Endpoint);

    private sealed record Connection(ChosenEndpoint Endpoint, string Token);
}
