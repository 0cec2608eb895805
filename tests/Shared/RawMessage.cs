namespace Coreutil.Tests.Shared;

/// <summary>A request or response of HTTP that need not be valid. Each character stands for one byte.</summary>
internal sealed record RawMessage(string FirstLine, (string Name, string Value)[] Headers, string Body = "")
{
    /// <summary>False if the connection or stream has ended inside the body.</summary>
    public bool IsComplete { get; init; } = true;

    public string Status => FirstLine.Split(' ').ElementAtOrDefault(1) ?? "";

    public string Head => $"{FirstLine}\r\n{string.Concat(Headers.Select(header => $"{header.Name}: {header.Value}\r\n"))}\r\n";

    public bool IsChunked => ValuesOf("transfer-encoding") is ["chunked"];

    /// <summary>The body as HTTP/1.1 sends it.</summary>
    public string FramedBody => IsChunked
        ? $"{string.Concat(Body.Chunk(1021).Select(chunk => $"{chunk.Length:x}\r\n{new string(chunk)}\r\n"))}0\r\n\r\n"
        : Body;

    public string[] ValuesOf(string name) =>
        [.. Headers.Where(header => header.Name.Equals(name, StringComparison.OrdinalIgnoreCase)).Select(header => header.Value)];

    public override string ToString() => Head + Body;
}
