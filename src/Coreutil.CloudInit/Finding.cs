namespace Coreutil.CloudInit;

/// <summary>An error or a warning about a cloud-config file. An error means that a part of the file cannot be applied.</summary>
public sealed record Finding(long Line, long Column, bool IsError, string Message)
{
    /// <summary>A warning about something that the author may well mean, so the file passes a validation.</summary>
    public bool IsAdvice { get; init; }

    /// <summary>Returns a finding for the character at an index of a text.</summary>
    internal static Finding At(string text, int index, bool isError, string message)
    {
        var before = text.AsSpan(0, index);
        return new(before.Count('\n') + 1, index - before.LastIndexOf('\n'), isError, message);
    }

    /// <summary>Formats the finding. It begins like the messages of upstream coreos-cloudinit.</summary>
    public override string ToString() => FormattableString.Invariant($"line {Line}: {(IsError ? "error" : "warning")}: {Message} (column {Column})");
}
