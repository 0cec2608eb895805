using System.Text.Json;

namespace Coreutil.Applets.Etcdctl;

/// <summary>A line of a dump: a <see cref="TreeRecord"/> or a <see cref="DumpMark"/>.</summary>
internal abstract record DumpLine
{
    public abstract string ToJson();
}

/// <summary>The first and the last line of a dump. The first one tells <c>load</c> that it must find the last one.</summary>
internal abstract record DumpMark : DumpLine
{
    private const int Format = 2;

    private DumpMark()
    {
    }

    /// <param name="IsProtected">Authentication was on in the source.</param>
    public sealed record Start(bool IsProtected) : DumpMark
    {
        public override string ToJson() => $$"""{"dump":{{Format}},"authentication":{{(IsProtected ? "true" : "false")}}}""";
    }

    /// <param name="Records">The number of lines between the marks.</param>
    public sealed record End(long Records) : DumpMark
    {
        public override string ToJson() => $$"""{"end":true,"records":{{Records}}}""";
    }

    /// <summary>Null if the object is no mark.</summary>
    /// <exception cref="FormatException">A newer release has written the mark.</exception>
    public static DumpMark? Read(JsonElement line, long lineNumber)
    {
        if (line.TryGetProperty("dump"u8, out var format))
        {
            if (!format.TryGetInt32(out int number) || number != Format)
            {
                throw new FormatException($"line {lineNumber} begins a dump of format {format}, and this release reads {Format}");
            }

            return new Start(line.TryGetProperty("authentication"u8, out var isProtected) && isProtected.GetBoolean());
        }

        bool isEnd = line.TryGetProperty("end"u8, out _);
        return isEnd && line.TryGetProperty("records"u8, out var records) && records.TryGetInt64(out long count) ? new End(count) : null;
    }
}
