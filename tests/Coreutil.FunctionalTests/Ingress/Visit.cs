using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Ingress;

/// <summary>The place of a visit's unusual bytes.</summary>
internal enum Part
{
    Body,
    Method,
    Path,
    Query,
    Host,
    HeaderName,
    HeaderValue,
    ReasonPhrase,
    ResponseHeaderName,
    ResponseHeaderValue,
}

/// <summary>What the client or the backend does wrong.</summary>
internal enum Mishap
{
    None,
    ClientAborts,
    BackendCloses,
    BackendStopsInBody,
    BackendAnswersEarly,
    BackendSendsTooMuch,
    BackendSendsForbiddenBody,
}

/// <summary>A request, and the backend's response to it. Each character stands for one byte.</summary>
internal sealed partial record Visit(string Marker, bool IsHttp2, RawMessage Response)
{
    public const string RoutedHost = "h0.test";

    public Part Part { get; init; }

    /// <summary>The unusual bytes, or the name of a well-known header.</summary>
    public string Probe { get; init; } = "";

    public Mishap Mishap { get; init; }

    public required string Method { get; init; }

    public required string Target { get; init; }

    public string Host { get; init; } = RoutedHost;

    public required (string Name, string Value)[] Headers { get; init; }

    public required string Body { get; init; }

    /// <summary>The share of a message after which its sender pauses or aborts.</summary>
    public double Cut { get; init; }

    public TimeSpan Pause { get; init; }

    public RawMessage Request => new($"{Method} {Target} HTTP/1.1", [("host", Host), .. Headers], Body);

    public bool ExpectsBody => Method != "HEAD" && Response.Status is not ("204" or "304");

    public static string MarkerOf(int number) => $"mark{number:d9}";

    public static string[] MarkersIn(RawMessage? message) => [.. Markers().Matches($"{message}").Select(match => match.Value).Distinct()];

    public (string First, string Second) Split(string bytes)
    {
        int length = (int)(Cut * bytes.Length);
        return (bytes[..length], bytes[length..]);
    }

    [GeneratedRegex("mark[0-9]{9}")]
    private static partial Regex Markers();
}
