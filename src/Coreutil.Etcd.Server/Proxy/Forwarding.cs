using System.Text;
using Coreutil.Core.Net;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Proxy;

/// <summary>Copies the target and the headers between the client of a proxy and an endpoint.</summary>
internal sealed class Forwarding(EtcdConfig config)
{
    /// <summary>
    /// The header with the ids of the proxies that forwarded a request. A proxy that finds its own id refuses the request.
    /// </summary>
    private const string ThroughHeader = "X-Etcd-Proxy";

    private static readonly HashSet<string> _singleHop = new(StringComparer.OrdinalIgnoreCase)
    {
        "Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Te", "Trailers", "Transfer-Encoding", "Upgrade",
    };

    private readonly string _id = Guid.NewGuid().ToString("N");

    public static void CopyHead(HttpResponseMessage answer, HttpResponse response)
    {
        response.StatusCode = (int)answer.StatusCode;
        foreach (var (name, values) in answer.Headers.Concat(answer.Content.Headers).Where(header => !_singleHop.Contains(header.Key)))
        {
            response.Headers[name] = values.ToArray();
        }
    }

    /// <summary>Sends the headers ahead, because a watch may have no event for long.</summary>
    public static async Task CopyBodyAsync(Stream source, Stream target, CancellationToken reading, CancellationToken writing)
    {
        await target.FlushAsync(writing);
        await FlushedCopy.RunAsync(source, target, reading, writing);
    }

    public bool HasComeBack(HttpRequest request) =>
        request.Headers[ThroughHeader].Any(ids => ids?.Contains(_id, StringComparison.Ordinal) ?? false);

    public HttpRequestMessage CreateRequest(HttpContext context, string endpoint, string target, HttpContent? content)
    {
        var request = new HttpRequestMessage(new HttpMethod(context.Request.Method), UrlOf(endpoint, target)) { Content = content };
        foreach (var (name, values) in context.Request.Headers)
        {
            // If this proxy has a --cors list, it has already checked the web page. The members need not have the same list.
            bool isDecided = !config.Cors.IsEmpty && (name is "Origin" or "Sec-Fetch-Site");
            if (!isDecided && !_singleHop.Contains(name) && name is not ("Content-Length" or "Host" or "X-Forwarded-For")
                && !request.Headers.TryAddWithoutValidation(name, (IEnumerable<string?>)values))
            {
                request.Content?.Headers.TryAddWithoutValidation(name, (IEnumerable<string?>)values);
            }
        }

        var caller = Caller.Of(context);
        if (!caller.IsLocalRoot)
        {
            request.Headers.TryAddWithoutValidation(WorkerCall.GuestHeader, "true");
        }

        // The member believes this header, so it must not come from the client.
        request.Headers.Remove(LocalCaller.Header);
        if (caller.Local is { } local)
        {
            request.Headers.TryAddWithoutValidation(LocalCaller.Header, local.ToHeader());
        }

        request.Headers.TryAddWithoutValidation("Host", context.Request.Host.Value);
        request.Headers.TryAddWithoutValidation(ThroughHeader, _id);
        string[] through = [.. context.Request.Headers["X-Forwarded-For"].OfType<string>(), $"{context.Connection.RemoteIpAddress}"];
        request.Headers.TryAddWithoutValidation("X-Forwarded-For", string.Join(", ", through));
        return request;
    }

    /// <summary>
    /// <see cref="Uri"/> would cut a key at # and turn its backslash into a slash. It still resolves dots and escapes a lone %, so such a
    /// request gets no redirect or error from the member.
    /// </summary>
    private static Uri UrlOf(string endpoint, string target)
    {
        string encoded = RequestTarget.Encode(target, Encoding.Latin1)
            .Replace("#", "%23", StringComparison.Ordinal)
            .Replace("\\", "%5C", StringComparison.Ordinal);
        return new(endpoint.TrimEnd('/') + encoded);
    }
}
