using System.Net;
using System.Net.Http.Headers;
using System.Text;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;
using Coreutil.Etcd.Client;

namespace Coreutil.Confd.Backends;

/// <summary>Sends a request to the nodes until one answers as Consul does.</summary>
internal sealed class ConsulNodes(EtcdClientOptions options, ConsulToken token, TimeProvider time) : IDisposable
{
    private const int LongestReason = 200;

    private readonly HttpNodes _nodes = new("consul", options, time);

    /// <param name="pathAndQuery">The escaped path and query.</param>
    /// <param name="patience">The time that each node has for its answer.</param>
    /// <param name="cancel">Cancels the request.</param>
    /// <exception cref="ConfdException">The token cannot be read, or no node gave an answer.</exception>
    public async Task<ConsulAnswer> AskAsync(string pathAndQuery, TimeSpan patience, CancellationToken cancel)
    {
        string secret = token.Read();
        return await _nodes.AskAsync(node => CreateRequest(node + pathAndQuery, secret), Read, patience, cancel);
    }

    public void Dispose() => _nodes.Dispose();

    private static ConfdException NotConsul(string node, string answer) =>
        new($"consul: {node} answered with {answer}: check that this node is Consul, and that a proxy passes /v1/kv/ on unchanged");

    private HttpRequestMessage CreateRequest(string url, string secret)
    {
        var request = new HttpRequestMessage(HttpMethod.Get, new Uri(url));
        if (secret.Length > 0)
        {
            request.Headers.Add("X-Consul-Token", secret);
        }

        if (options.Username is { } user)
        {
            string credentials = Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{options.Password}"));
            request.Headers.Authorization = new AuthenticationHeaderValue("Basic", credentials);
        }

        return request;
    }

    /// <summary>Consul answers 404 if it finds no key. Only its index tells that from the 404 of a proxy or of another server.</summary>
    private ConsulAnswer Read(HttpAnswer reply)
    {
        if (reply.Status is not (HttpStatusCode.OK or HttpStatusCode.NotFound))
        {
            var start = reply.Body.AsSpan(0, Math.Min(reply.Body.Length, LongestReason));
            string reason = Encoding.UTF8.GetString(start).TrimEnd().ReplaceLineEndings(" ");
            string refusal = $"Unexpected response code: {(int)reply.Status} ({reason})";
            if (reply.Status != HttpStatusCode.Forbidden)
            {
                // Only a proxy with a password answers 401.
                bool isLoginRefused = reply.Status == HttpStatusCode.Unauthorized;
                throw new ConfdException(refusal) { Refusal = isLoginRefused ? CredentialRefusal.Uncounted : null };
            }

            bool isTokenUnknown = reason.Contains("ACL not found", StringComparison.Ordinal);
            return new ConsulAnswer { Refusal = $"{refusal} from {reply.Node}, asked {token.Origin}", IsTokenUnknown = isTokenUnknown };
        }

        var answer = new ConsulAnswer
        {
            Index = ulong.TryParse(reply.Header("X-Consul-Index"), out ulong index) ? index : null,
            IsFiltered = reply.Header("X-Consul-Results-Filtered-By-ACLs") == "true",
        };
        if (reply.Status == HttpStatusCode.OK)
        {
            var pairs = ConsulAnswer.ReadPairs(reply.Body) ?? throw NotConsul(reply.Node, "something that is no list of keys");
            answer = answer with { Pairs = pairs };
        }

        if (answer.Pairs.IsEmpty && answer.Index is null)
        {
            throw NotConsul(reply.Node, $"the status {(int)reply.Status} but without the header X-Consul-Index");
        }

        return answer;
    }
}
