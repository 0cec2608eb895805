using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Version 4 of AWS's signature, for a POST without a query.</summary>
internal sealed class AwsSignature(AwsKeys keys, string region, string service, DateTimeOffset now)
{
    private const string Algorithm = "AWS4-HMAC-SHA256";

    /// <param name="target">The operation of an API that takes JSON, or null.</param>
    /// <exception cref="ConfdException">The keys cannot stand in a header.</exception>
    public HttpRequestMessage CreateRequest(Uri url, string contentType, string? target, string body)
    {
        if ((keys.Id + keys.SessionToken).AsSpan().ContainsAnyExceptInRange('!', '~'))
        {
            throw new ConfdException($"ssm: the credentials of {keys.Origin} have a character that no key has: correct them");
        }

        // The names must be in this order.
        (string Name, string? Value)[] possible =
        [
            ("content-type", contentType),
            ("host", url.Authority),
            ("x-amz-date", Format("yyyyMMdd'T'HHmmss'Z'")),
            ("x-amz-security-token", keys.SessionToken),
            ("x-amz-target", target),
        ];
        var headers = Array.FindAll(possible, header => !string.IsNullOrEmpty(header.Value));
        var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = new ByteArrayContent(Encoding.UTF8.GetBytes(body)) };
        request.Content.Headers.Add("Content-Type", contentType);
        foreach (var (name, value) in headers.Where(header => header.Name != "content-type"))
        {
            request.Headers.Add(name, value);
        }

        string names = string.Join(';', headers.Select(header => header.Name));
        string lines = string.Concat(headers.Select(header => $"{header.Name}:{header.Value}\n"));
        string canonical = $"POST\n{url.AbsolutePath}\n\n{lines}\n{names}\n{Hash(body)}";
        request.Headers.TryAddWithoutValidation("Authorization", Authorize(canonical, names));
        return request;
    }

    private static string Hash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    private static byte[] Sign(byte[] key, string text) => HMACSHA256.HashData(key, Encoding.UTF8.GetBytes(text));

    private string Authorize(string canonicalRequest, string headerNames)
    {
        string[] scopeParts = [Format("yyyyMMdd"), region, service, "aws4_request"];
        string scope = string.Join('/', scopeParts);
        byte[] key = scopeParts.Aggregate(Encoding.UTF8.GetBytes($"AWS4{keys.Secret}"), Sign);
        string text = $"{Algorithm}\n{Format("yyyyMMdd'T'HHmmss'Z'")}\n{scope}\n{Hash(canonicalRequest)}";
        string signature = Convert.ToHexStringLower(Sign(key, text));
        return $"{Algorithm} Credential={keys.Id}/{scope}, SignedHeaders={headerNames}, Signature={signature}";
    }

    private string Format(string format) => now.UtcDateTime.ToString(format, CultureInfo.InvariantCulture);
}
