using System.Net;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Ingress;

/// <summary>What a proxy has made of a visit, from the best to the worst.</summary>
internal enum Verdict
{
    Passed,
    HeaderDropped,
    Refused,
    Changed,
    TimedOut,
    Repeated,
    Leaked,
}

/// <summary>Compares what was sent with what has arrived, in both directions.</summary>
internal static partial class Verdicts
{
    /// <summary>The headers that each hop writes for itself.</summary>
    private static readonly string[] _ownHeaders = ["connection", "content-length", "transfer-encoding"];

    /// <summary>The headers that one of the three proxies adds.</summary>
    private static readonly string[] _addedHeaders =
    [
        "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip", "via", "accept-encoding", "content-type", "date", "server",
    ];

    public static Verdict Of(Observation seen)
    {
        var visit = seen.Visit;
        RawMessage[] requests = [.. seen.Arrivals.Select(arrival => arrival.Request)];
        if (requests.Append(seen.Response).SelectMany(Visit.MarkersIn).Any(marker => marker != visit.Marker))
        {
            return Verdict.Leaked;
        }

        if (requests.Length > (MayBeRepeated(seen) ? 2 : 1))
        {
            return Verdict.Repeated;
        }

        if (seen.HasTimedOut)
        {
            return Verdict.TimedOut;
        }

        return requests.Select(request => OfRequest(visit, request)).Append(OfResponse(visit, seen.Response)).Max();
    }

    public static string Describe(Observation seen) => $"""
        {seen.Visit.Part} "{Printable(seen.Visit.Probe)}", HTTP/{(seen.Visit.IsHttp2 ? 2 : 1)}, mishap {seen.Visit.Mishap}
            sent     {Printable(seen.Visit.Request.Head)}
            arrived  {string.Join(" AND ", seen.Arrivals.Select(arrival => Printable(arrival.Request.Head)))}
            answered {Printable(seen.Visit.Response.Head)}
            received {Printable(seen.Response?.Head ?? "")}
        """;

    public static string Printable(string bytes) =>
        string.Concat(bytes.Select(letter => letter is >= ' ' and <= '~' ? $"{letter}" : $"\\x{(int)letter:x2}"));

    /// <summary>No proxy can tell this from the end of an idle connection (RFC 9112, 9.3.1).</summary>
    private static bool MayBeRepeated(Observation seen) =>
        seen.Visit is { Mishap: Mishap.BackendCloses, Body: "", Method: not ("POST" or "PATCH") }
        && seen.Arrivals.FirstOrDefault().IsReused;

    private static Verdict OfRequest(Visit visit, RawMessage request)
    {
        bool isSameLine = request.FirstLine.Split(' ') is [var method, var target, "HTTP/1.1"]
            && method == visit.Method
            && Encode(target) == Encode(visit.Target);
        return isSameLine ? OfContent(visit.Request, request, isRequest: true) : Verdict.Changed;
    }

    private static Verdict OfResponse(Visit visit, RawMessage? response)
    {
        if (response is null || response.ValuesOf("x-marker") is [])
        {
            return Verdict.Refused;
        }

        bool isSameLine = visit.IsHttp2 ? response.Status == visit.Response.Status : HasSameStatusLine(visit.Response, response);

        // RFC 9110, 5.5 allows a space in place of these bytes.
        var headers = visit.Response.Headers.Select(header => (header.Name, header.Value.Replace('\r', ' ').Replace('\0', ' ')));
        var sent = visit.Response with { Headers = [.. headers], Body = visit.ExpectsBody ? visit.Response.Body : "" };
        return isSameLine ? OfContent(sent, response, isRequest: false) : Verdict.Changed;
    }

    /// <summary>A proxy may replace the reason phrase by the usual one (RFC 9112, 4).</summary>
    private static bool HasSameStatusLine(RawMessage sent, RawMessage arrived)
    {
        using var usual = new HttpResponseMessage(Enum.Parse<HttpStatusCode>(sent.Status));
        return arrived.FirstLine == sent.FirstLine || arrived.FirstLine == $"HTTP/1.1 {sent.Status} {usual.ReasonPhrase}";
    }

    private static Verdict OfContent(RawMessage sent, RawMessage arrived, bool isRequest)
    {
        var sentLines = LinesOf(sent, isRequest);
        var arrivedLines = LinesOf(arrived, isRequest);
        bool hasNewHeader = arrivedLines.Except(sentLines).Any(line => !_addedHeaders.Contains(line.Name));
        bool hasLineBreak = arrivedLines.Any(line => HasLineBreak(line.Name + line.Value)) || HasLineBreak(arrived.FirstLine);
        bool isSameBody = arrived.IsComplete ? arrived.Body == sent.Body : sent.Body.StartsWith(arrived.Body, StringComparison.Ordinal);
        if (hasNewHeader || hasLineBreak || !isSameBody)
        {
            return Verdict.Changed;
        }

        if (!arrived.IsComplete)
        {
            return Verdict.Refused;
        }

        return sentLines.Except(arrivedLines).Any() ? Verdict.HeaderDropped : Verdict.Passed;
    }

    /// <summary>Returns one line for each name. In a request, a list means the same as several headers (RFC 9110, 5.3).</summary>
    private static (string Name, string Value)[] LinesOf(RawMessage message, bool isRequest)
    {
        // A colon in a name ends that name.
        var lines = message.Headers.Select(header => $"{header.Name}: {header.Value}".Split(':', 2));
        var names = lines.GroupBy(parts => parts[0].ToLowerInvariant(), parts => parts[1].Trim(' '));
        string separator = isRequest ? ", " : " AND ";
        return [.. names.Where(name => !_ownHeaders.Contains(name.Key)).Select(name => (name.Key, string.Join(separator, name)))];
    }

    private static bool HasLineBreak(string bytes) => bytes.AsSpan().ContainsAny('\r', '\n', '\0');

    private static string Encode(string target) => Invisible().Replace(target, match => $"%{(int)match.Value[0]:X2}");

    [GeneratedRegex("[^!-~]")]
    private static partial Regex Invisible();
}
