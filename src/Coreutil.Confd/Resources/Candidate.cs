namespace Coreutil.Confd.Resources;

/// <summary>A rendered file whose check_cmd has failed without seeing it, because the command has no <c>{{.src}}</c>.</summary>
internal sealed record Candidate
{
    public required ResourceFile Resource { get; init; }

    /// <summary>The file to replace. It is the target of a link if the resource follows links.</summary>
    public required string Destination { get; init; }

    public required ReadOnlyMemory<byte> Content { get; init; }

    public required UnixFileMode Mode { get; init; }

    public required FileOwner Owner { get; init; }

    /// <summary>The check_cmd as the shell gets it.</summary>
    public required string Check { get; init; }
}
