using System.Collections.Immutable;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Units;

namespace Coreutil.Supervisor.Loading;

/// <summary>The settings that apply to all commands of a service: variables, user, limits and streams.</summary>
public sealed record ServiceContext
{
    /// <summary>The variables of Environment= in order, with specifiers expanded.</summary>
    public ImmutableArray<KeyValuePair<string, string>> Environment { get; init; } = [];

    /// <summary>The files of EnvironmentFile= in order. They are read again before each command.</summary>
    public ImmutableArray<EnvironmentFileReference> EnvironmentFiles { get; init; } = [];

    /// <summary>The names of variables that are copied from the supervisor's own environment.</summary>
    public ImmutableArray<string> PassedEnvironment { get; init; } = [];

    /// <summary>Names, or whole assignments, that are removed at the end.</summary>
    public ImmutableArray<string> UnsetEnvironment { get; init; } = [];

    public string? User { get; init; }

    public string? Group { get; init; }

    public ImmutableArray<string> SupplementaryGroups { get; init; } = [];

    public string? WorkingDirectory { get; init; }

    public bool IsWorkingDirectoryOptional { get; init; }

    public ImmutableArray<DirectoriesOfAKind> Directories { get; init; } = [];

    /// <summary>RuntimeDirectoryPreserve=: whether the directories below /run outlive the service.</summary>
    public DirectoryPreservation RuntimePreservation { get; init; }

    public uint FileMask { get; init; } = 18;

    public int? Nice { get; init; }

    public int? OomScoreAdjust { get; init; }

    public ImmutableArray<ResourceLimit> Limits { get; init; } = [];

    /// <summary>The limits for all processes of the service together.</summary>
    public GroupLimits GroupLimits { get; init; } = GroupLimits.None;

    public ExecSandbox Sandbox { get; init; } = new();

    /// <summary>PrivateTmp=: the service has its own /tmp and /var/tmp.</summary>
    public bool HasPrivateTemporary { get; init; }

    /// <summary>PrivateNetwork=: the service sees only a network of its own.</summary>
    public bool HasPrivateNetwork { get; init; }

    /// <summary>DynamicUser=: the name of the user, which need not exist. Null without the setting.</summary>
    public string? DynamicUser { get; init; }

    public ImmutableArray<ExecCredential> Credentials { get; init; } = [];

    public StandardStream Input { get; init; } = new();

    public StandardStream Output { get; init; } = new();

    public StandardStream Error { get; init; } = new();

    /// <summary>StandardInput=socket: the input is the connection that started this instance.</summary>
    public bool IsInputSocket { get; init; }

    public bool IgnoresSigpipe { get; init; } = true;

    /// <summary>True if the commands mount file systems. They stay in unitd's process group, which an automount lets pass.</summary>
    public bool StaysInGroup { get; init; }

    /// <summary>SyslogIdentifier=: the name before each journal line. Null means the name of the program.</summary>
    public string? Identifier { get; init; }

    /// <summary>SyslogLevel=: the priority of lines that do not name one.</summary>
    public int Level { get; init; } = Priorities.Information;

    /// <summary>SyslogLevelPrefix=: a line may begin with its own priority.</summary>
    public bool HasLevelPrefix { get; init; } = true;

    public LineLimit LineLimit { get; init; } = LineLimit.Default;
}

public sealed record EnvironmentFileReference(string Path, bool IsOptional);

/// <summary>A unit as loaded from its files. <see cref="LoadError"/> tells why it cannot run.</summary>
public sealed record UnitDefinition
{
    public required string Name { get; init; }

    public string Description { get; init; } = "";

    /// <summary>The name that systemctl's lists and the journal show: the unit's name, and the description if the file has one.</summary>
    public string Title => Description == Name ? Name : $"{Name} - {Description}";

    public string? Path { get; init; }

    /// <summary>The drop-in files, in the order in which they were read.</summary>
    public ImmutableArray<string> DropIns { get; init; } = [];

    /// <summary>A hash of the unit's files. It changes when their content changes.</summary>
    public int Fingerprint { get; init; }

    public ImmutableArray<string> Documentation { get; init; } = [];

    /// <summary>RequiresMountsFor=, as written.</summary>
    public ImmutableArray<string> MountPaths { get; init; } = [];

    /// <summary>systemd's word: loaded, not-found, bad-setting, error, masked.</summary>
    public string LoadState { get; init; } = "loaded";

    public LoadStatus Loading => UnitState.LoadingOf(LoadState);

    public string? LoadError { get; init; }

    /// <summary>The problems in the unit's files that <see cref="LoadError"/> lists.</summary>
    public ImmutableArray<string> Problems { get; init; } = [];

    /// <summary>Settings in the unit's files that systemd carries out and unitd does not.</summary>
    public ImmutableArray<string> Ignored { get; init; } = [];

    public UnitDependencies Dependencies { get; init; } = new();

    public ImmutableArray<UnitCondition> Conditions { get; init; } = [];

    public ImmutableArray<UnitCondition> Asserts { get; init; } = [];

    public int StartLimitBurst { get; init; } = 5;

    public TimeSpan StartLimitInterval { get; init; } = TimeSpan.FromSeconds(10);

    public bool RefusesManualStart { get; init; }

    public bool RefusesManualStop { get; init; }

    public bool IsStoppedWhenUnneeded { get; init; }

    public ServiceSettings Service { get; init; } = new();

    public ServiceContext Context { get; init; } = new();

    public TimerSettings? Timer { get; init; }

    public PathSettings? PathWatch { get; init; }

    public SocketSettings? Socket { get; init; }

    public MountSettings? Mount { get; init; }

    public AutomountSettings? Automount { get; init; }
}
