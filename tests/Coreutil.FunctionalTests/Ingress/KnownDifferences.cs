using System.Text;

namespace Coreutil.FunctionalTests.Ingress;

/// <summary>What the ingress does not pass on as it was sent. docs/reference/ingress-http.md tells users the same.</summary>
internal static class KnownDifferences
{
    /// <summary>Returns null if the difference is not known.</summary>
    public static string? ReasonFor(Visit visit, Verdict verdict) => (verdict, visit.Part, visit.Probe) switch
    {
        (Verdict.Refused, Part.Path or Part.Query, _) when !visit.IsHttp2 && !Ascii.IsValid(visit.Probe) =>
            "Kestrel refuses a request line that is not ASCII (RFC 9112, 3.2), and has no setting for that",
        (Verdict.Refused, Part.Path, var probe) when !Ascii.IsValid(probe) && HasDotsOrQuery(visit.Target) =>
            "Kestrel refuses a path that is not ASCII if it has dots to resolve, or a query",
        (Verdict.Refused, Part.ReasonPhrase, "\0") =>
            ".NET refuses a NUL in the status line (RFC 9112, 4)",
        (Verdict.HeaderDropped, Part.HeaderName, "forwarded" or "x-forwarded-port") =>
            "only a trusted proxy may speak for a client",
        (Verdict.HeaderDropped, Part.HeaderName or Part.ResponseHeaderName, "alpn" or "close") =>
            "the header concerns only one connection (RFC 7639, 2, and RFC 9112, 9.6)",
        (Verdict.HeaderDropped, Part.ResponseHeaderName, "upgrade-insecure-requests") =>
            "the header has no meaning in a response",
        (Verdict.Changed, Part.HeaderName, "user-agent") when visit.Request.ValuesOf("user-agent").Length > 1 =>
            "several User-Agent headers are joined by a space, which separates products (RFC 9110, 10.1.5)",
        _ => null,
    };

    private static bool HasDotsOrQuery(string target) =>
        target.Contains("/../", StringComparison.Ordinal) || target.Contains('?', StringComparison.Ordinal);
}
