using Coreutil.Etcd.Rpc;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>A connection of gRPC to each member, for clients that work during faults.</summary>
internal sealed class V3Members(IEnumerable<string> urls, TimeSpan patience) : IDisposable
{
    private readonly Dictionary<string, V3Client> _byUrl = urls.ToDictionary(
        url => url, url => new V3Client(url, new() { ConnectTimeout = TimeSpan.FromMilliseconds(500) }) { Patience = patience });

    public V3Client this[string url] => _byUrl[url];

    /// <summary>True for the failures that a fault may cause.</summary>
    public static bool IsLost(Exception failure) =>
        failure is HttpRequestException or IOException or OperationCanceledException or RpcException { Error.Code: RpcCode.Unavailable };

    /// <summary>Returns no answer if it was lost. The call may have happened then, unless it was not sent.</summary>
    public static async Task<(T? Answer, bool WasSent)> TryAsync<T>(Task<T> call)
        where T : class
    {
        try
        {
            return (await call, true);
        }
        catch (Exception failure) when (IsLost(failure))
        {
            return (null, failure is not HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError });
        }
    }

    public V3Client Any(Random random) => _byUrl.Values.ElementAt(random.Next(_byUrl.Count));

    public void Dispose() => _byUrl.Values.ToList().ForEach(client => client.Dispose());
}
