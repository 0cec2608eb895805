namespace Coreutil.CloudInit;

/// <summary>An error or a warning about a cloud-config file. An error means that a part of the file cannot be applied.</summary>
public sealed record Finding(long Line, long Column, bool IsError, string Message)
{
    /// <summary>Formats the finding. It begins like the messages of upstream coreos-cloudinit.</summary>
    public override string ToString() => FormattableString.Invariant($"line {Line}: {(IsError ? "error" : "warning")}: {Message} (column {Column})");
}
