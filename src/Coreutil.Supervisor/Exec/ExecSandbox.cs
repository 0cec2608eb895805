using System.Collections.Immutable;

namespace Coreutil.Supervisor.Exec;

/// <summary>The view that a command has of the host, and its rights there.</summary>
public sealed record ExecSandbox
{
    /// <summary>True if no program that the command starts can get more rights than the command itself.</summary>
    public bool HasNoNewPrivileges { get; init; }

    public ulong BoundingSet { get; init; } = Capabilities.All;

    /// <summary>The capabilities of a command whose user is not root.</summary>
    public ulong AmbientSet { get; init; }

    /// <summary>The directory that the command sees as /.</summary>
    public string? Root { get; init; }

    /// <summary>If several mounts name the same path, the last one counts.</summary>
    public ImmutableArray<SandboxMount> Mounts { get; init; } = [];

    /// <summary>True if the command must not run without its mounts. If the host allows no mounts, other commands run without them, as under systemd.</summary>
    public bool NeedsMounts { get; init; }
}

public enum MountAccess
{
    ReadWrite,
    ReadOnly,
    Inaccessible,

    /// <summary>An empty directory replaces the path.</summary>
    Empty,

    /// <summary>An empty directory that everybody can write to replaces the path.</summary>
    Temporary,
}

/// <summary>The view that a command has of one path.</summary>
/// <param name="Path">An absolute path.</param>
/// <param name="Access">The rights of the command there.</param>
/// <param name="IsOptional">True if the path may be missing.</param>
/// <param name="Source">The file or directory that replaces the path. Null keeps what is there. In a root directory the path is created for it.</param>
/// <param name="KeepsOther">True to keep a file system that is already mounted there.</param>
public sealed record SandboxMount(string Path, MountAccess Access, bool IsOptional = false, string? Source = null, bool KeepsOther = false)
{
    /// <summary>Merges two settings for the same path. The later one sets the access. Each of them can set the source.</summary>
    public static SandboxMount Join(SandboxMount first, SandboxMount later) =>
        later with { Source = later.Source ?? first.Source, KeepsOther = later.Source is null ? first.KeepsOther : later.KeepsOther };
}
