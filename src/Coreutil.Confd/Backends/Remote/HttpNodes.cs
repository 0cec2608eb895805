using System.Collections.Immutable;
using Coreutil.Confd.Settings;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;

namespace Coreutil.Confd.Backends.Remote;

/// <summary>Sends a request to the nodes of a store until one gives a usable answer. Later requests begin at that node.</summary>
/// <param name="store">Begins the message of a failed connection.</param>
internal sealed class HttpNodes(string store, EtcdClientOptions options, TimeProvider time) : IDisposable
{
    private readonly ImmutableArray<HttpClient> _clients = [.. options.Endpoints.Select(node => ClientOf(options, node))];
    private readonly Throttling _throttling = new(time);
    private volatile int _first;

    /// <param name="create">Makes the request from the node's URL, which has no slash at its end.</param>
    /// <param name="read">Throws a <see cref="ConfdException"/> for an answer after which the next node is asked.</param>
    /// <param name="timeout">The time that each node has for its answer.</param>
    /// <exception cref="ConfdException">No node gave a usable answer.</exception>
    public Task<T> AskAsync<T>(
        Func<string, HttpRequestMessage> create, Func<HttpAnswer, T> read, TimeSpan timeout, CancellationToken cancel) =>
        _throttling.RepeatAsync(() => AskEachAsync(create, read, timeout, cancel), cancel);

    public void Dispose()
    {
        foreach (var client in _clients)
        {
            client.Dispose();
        }
    }

    private static HttpClient ClientOf(EtcdClientOptions options, Uri node)
    {
        var handler = UnixUrl.Is(node)
            ? EtcdTls.CreateHandler(options, (_, cancel) => UnixSocket.ConnectAsync(node.LocalPath, cancel))
            : EtcdTls.CreateHandler(options);
        return new HttpClient(handler, disposeHandler: true) { Timeout = Timeout.InfiniteTimeSpan };
    }

    private string Show(int number) => NodeAddress.WithoutPassword(options.Endpoints[number].OriginalString);

    /// <summary>All nodes are asked before any pause, because one may be sealed while the next one serves.</summary>
    private async Task<T> AskEachAsync<T>(
        Func<string, HttpRequestMessage> create, Func<HttpAnswer, T> read, TimeSpan timeout, CancellationToken cancel)
    {
        var failures = new List<(string Text, TimeSpan? RetryAfter, CredentialRefusal? Refusal)>();
        int first = _first;
        for (int attempt = 0; attempt < _clients.Length; attempt++)
        {
            int number = (first + attempt) % _clients.Length;
            HttpAnswer? answer = null;
            try
            {
                answer = await AskNodeAsync(number, create, timeout, cancel);
                return read(answer);
            }
            catch (ConfdException failure)
            {
                string text = _clients.Length > 1 ? $"{Show(number)}: {failure.Message}" : failure.Message;
                failures.Add((text, answer?.AskedPause, failure.Refusal));
                _first = (number + 1) % _clients.Length;
            }
        }

        throw new ConfdException(failures.Count > 0 ? string.Join("; ", failures.Select(each => each.Text)) : $"{store}: no node")
        {
            MayPass = true,
            RetryAfter = failures.Max(each => each.RetryAfter),
            Refusal = failures.TrueForAll(each => each.Refusal is not null) ? failures.Max(each => each.Refusal) : null,
        };
    }

    /// <summary>A server may close a kept connection just as the next request leaves, so that request is sent once more.</summary>
    private async Task<HttpAnswer> AskNodeAsync(
        int number, Func<string, HttpRequestMessage> create, TimeSpan timeout, CancellationToken cancel)
    {
        try
        {
            return await SendAsync(number, create, timeout, cancel);
        }
        catch (ConfdException failure) when (failure.InnerException is HttpRequestException { InnerException: IOException })
        {
            return await SendAsync(number, create, timeout, cancel);
        }
    }

    private async Task<HttpAnswer> SendAsync(
        int number, Func<string, HttpRequestMessage> create, TimeSpan timeout, CancellationToken cancel)
    {
        using var request = create(EtcdHttpClient.BaseOf(options.Endpoints[number]));
        using var limit = new Deadline(timeout, time, cancel);
        try
        {
            using var reply = await _clients[number].SendAsync(request, limit.Token);
            return new(Show(number), reply.StatusCode, reply.Headers, await reply.Content.ReadAsByteArrayAsync(limit.Token));
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException
            || (failure is OperationCanceledException && !cancel.IsCancellationRequested))
        {
            throw new ConfdException($"{store}: {GoNetError.Describe(failure, options.Endpoints[number])}", failure);
        }
    }
}
