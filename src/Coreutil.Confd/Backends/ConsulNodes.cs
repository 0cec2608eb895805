using System.Collections.Immutable;
using System.Net;
using System.Net.Http.Headers;
using System.Text;
using Coreutil.Confd.Settings;
using Coreutil.Core.Net;
using Coreutil.Etcd.Client;

namespace Coreutil.Confd.Backends;

/// <summary>Sends a request to the nodes until one answers as Consul does. Later requests begin at that node.</summary>
internal sealed class ConsulNodes(EtcdClientOptions options, ConsulToken token, TimeProvider time) : IDisposable
{
    private const int LongestReason = 200;

    private readonly ImmutableArray<HttpClient> _clients = [.. options.Endpoints.Select(node => ClientOf(options, node))];
    private volatile int _first;

    /// <param name="pathAndQuery">The escaped path and query.</param>
    /// <param name="patience">The time that each node has for its answer.</param>
    /// <param name="cancel">Cancels the request.</param>
    /// <exception cref="ConfdException">The token cannot be read, or no node gave an answer.</exception>
    public async Task<ConsulAnswer> AskAsync(string pathAndQuery, TimeSpan patience, CancellationToken cancel)
    {
        string secret = token.Read();
        var failures = new List<string>();
        int first = _first;
        for (int attempt = 0; attempt < _clients.Length; attempt++)
        {
            int number = (first + attempt) % _clients.Length;
            try
            {
                return await AskNodeAsync(number, pathAndQuery, secret, patience, cancel);
            }
            catch (ConfdException failure)
            {
                failures.Add(_clients.Length > 1 ? $"{Show(options.Endpoints[number])}: {failure.Message}" : failure.Message);
                _first = (number + 1) % _clients.Length;
            }
        }

        throw new ConfdException(failures.Count > 0 ? string.Join("; ", failures) : "consul: no node") { MayPass = true };
    }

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
        var client = new HttpClient(handler, disposeHandler: true) { Timeout = Timeout.InfiniteTimeSpan };
        if (options.Username is { } user)
        {
            string credentials = Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{options.Password}"));
            client.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Basic", credentials);
        }

        return client;
    }

    private static string Show(Uri node) => NodeAddress.WithoutPassword(node.OriginalString);

    private static string? HeaderOf(HttpResponseMessage reply, string name) =>
        reply.Headers.TryGetValues(name, out var values) ? values.First() : null;

    /// <summary>Consul answers 404 if it finds no key. Only its index tells that from the 404 of a proxy or of another server.</summary>
    private static ConsulAnswer Read(HttpResponseMessage reply, byte[] body, Uri node)
    {
        if (reply.StatusCode is not (HttpStatusCode.OK or HttpStatusCode.NotFound))
        {
            string reason = Encoding.UTF8.GetString(body.AsSpan(0, Math.Min(body.Length, LongestReason))).TrimEnd().ReplaceLineEndings(" ");
            string refusal = $"Unexpected response code: {(int)reply.StatusCode} ({reason})";
            bool isForbidden = reply.StatusCode == HttpStatusCode.Forbidden;
            return isForbidden ? new ConsulAnswer { Refusal = refusal } : throw new ConfdException(refusal);
        }

        var answer = new ConsulAnswer
        {
            Index = ulong.TryParse(HeaderOf(reply, "X-Consul-Index"), out ulong index) ? index : null,
            IsFiltered = HeaderOf(reply, "X-Consul-Results-Filtered-By-ACLs") == "true",
        };
        if (reply.StatusCode == HttpStatusCode.OK)
        {
            answer = answer with { Pairs = ConsulAnswer.ReadPairs(body) ?? throw NotConsul(node, "something that is no list of keys") };
        }

        if (answer.Pairs.IsEmpty && answer.Index is null)
        {
            throw NotConsul(node, $"the status {(int)reply.StatusCode} but without the header X-Consul-Index");
        }

        return answer;
    }

    private static ConfdException NotConsul(Uri node, string answer) =>
        new($"consul: {Show(node)} answered with {answer}: check that this node is Consul, and that a proxy passes /v1/kv/ on unchanged");

    private async Task<ConsulAnswer> AskNodeAsync(
        int number, string pathAndQuery, string secret, TimeSpan patience, CancellationToken cancel)
    {
        var node = options.Endpoints[number];
        using var late = new CancellationTokenSource(patience, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancel);
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(EtcdHttpClient.BaseOf(node) + pathAndQuery));
        if (secret.Length > 0)
        {
            request.Headers.Add("X-Consul-Token", secret);
        }

        try
        {
            using var reply = await _clients[number].SendAsync(request, limit.Token);
            var answer = Read(reply, await reply.Content.ReadAsByteArrayAsync(limit.Token), node);
            return answer.Refusal is null ? answer : answer with { Refusal = $"{answer.Refusal} from {Show(node)}, asked {token.Origin}" };
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException
            || (failure is OperationCanceledException && !cancel.IsCancellationRequested))
        {
            throw new ConfdException($"consul: {GoNetError.Describe(failure, node)}", failure);
        }
    }
}
