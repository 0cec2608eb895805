using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Coreutil.Supervisor.Exec;

/// <summary>Everything that the executor applies between its start and execve. It is sent over a socket as one JSON object.</summary>
public sealed record ExecSpec
{
    public required string Path { get; init; }

    public required ImmutableArray<string> Arguments { get; init; }

    /// <summary>The whole environment of the command, as NAME=value.</summary>
    public required ImmutableArray<string> Environment { get; init; }

    /// <summary>Variables that get the process ID of the command itself, such as LISTEN_PID.</summary>
    public ImmutableArray<string> OwnPidVariables { get; init; } = [];

    /// <summary>The number of descriptors that follow the one of the output. The command gets them from 3 on.</summary>
    public int Descriptors { get; init; }

    /// <summary>True if one more descriptor follows. The executor writes to it if a step has failed. Otherwise execve closes it.</summary>
    public bool IsReported { get; init; }

    /// <summary>
    /// True if one more descriptor follows, before that of the report. The executor waits at it until the supervisor has no job left (Type=idle).
    /// </summary>
    public bool IsIdle { get; init; }

    /// <summary>
    /// True if the first of these descriptors is standard input, and also standard output unless the unit names another one (StandardInput=socket).
    /// </summary>
    public bool IsInputSocket { get; init; }

    public StandardStream Input { get; init; } = new();

    public StandardStream Output { get; init; } = new();

    public StandardStream Error { get; init; } = new();

    /// <summary>A step that is known to fail before it is tried. The executor reports it as its own failure.</summary>
    public FailedStep? Refusal { get; init; }

    /// <summary>True is systemd's default. A filter at the end of a pipe needs false.</summary>
    public bool IgnoresSigpipe { get; init; } = true;

    /// <summary>The cgroup.procs files of the groups that the process joins before anything else.</summary>
    public ImmutableArray<string> ControlGroups { get; init; } = [];

    /// <summary>The directories that are created before the user changes.</summary>
    public ImmutableArray<ExecDirectory> Directories { get; init; } = [];

    /// <summary>Additional names of these directories.</summary>
    public ImmutableArray<ExecLink> Links { get; init; } = [];

    public string? WorkingDirectory { get; init; }

    /// <summary>True if a missing working directory is no error (the dash in WorkingDirectory=-).</summary>
    public bool IsWorkingDirectoryOptional { get; init; }

    /// <summary>
    /// True if the command stays in the supervisor's process group. autofs lets this group pass, because it mounts the file systems, and requests the mount
    /// when any other process accesses the directory (Documentation/filesystems/autofs.rst).
    /// </summary>
    [JsonIgnore]
    public bool StaysInGroup { get; init; }

    public uint? User { get; init; }

    public uint? Group { get; init; }

    public ImmutableArray<uint> SupplementaryGroups { get; init; } = [];

    public uint FileMask { get; init; } = 18;

    public int? Nice { get; init; }

    public int? OomScoreAdjust { get; init; }

    public ImmutableArray<ResourceLimit> Limits { get; init; } = [];

    /// <summary>The network that the command joins, as a path below /proc. Null means the network of the host.</summary>
    public string? Network { get; init; }

    /// <summary>Null means that only the rights of the user limit the command.</summary>
    public ExecSandbox? Sandbox { get; init; }

    /// <summary>The credentials are written after the directories were created.</summary>
    public ImmutableArray<ExecCredential> Credentials { get; init; } = [];
}

/// <summary>The exit code of a failed step of the executor (200-243), and the reason.</summary>
public sealed record FailedStep(int ExitCode, string What);

/// <summary>The target of a standard stream: the descriptor that the supervisor passed, or a file that is opened before the user changes.</summary>
/// <param name="Path">Null means the passed descriptor.</param>
/// <param name="Flags">The flags for open(2).</param>
public sealed record StandardStream(string? Path = null, int Flags = 0);

/// <summary>The arguments of setrlimit: Linux's number of the resource, the soft and the hard value. <see cref="ulong.MaxValue"/> means no limit.</summary>
public sealed record ResourceLimit(int Resource, ulong Soft, ulong Hard);

[JsonSerializable(typeof(ExecSpec))]
internal sealed partial class ExecSpecJson : JsonSerializerContext;
