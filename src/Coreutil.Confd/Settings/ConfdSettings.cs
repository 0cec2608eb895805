using System.Collections.Immutable;
using Coreutil.Etcd.Client;

namespace Coreutil.Confd.Settings;

/// <summary>The settings of a confd run. The defaults are those of upstream confd.</summary>
public sealed record ConfdSettings
{
    public string Backend { get; init; } = "etcd";

    /// <summary>
    /// True for a call of the form <c>confd BACKEND</c>, which is that of the fork abtreece/confd. Where the fork and upstream confd
    /// disagree, the fork's meaning then applies.
    /// </summary>
    public bool IsForkForm { get; init; }

    /// <summary>The API of etcd that the etcd backend uses.</summary>
    public ApiVersion EtcdApi { get; init; }

    /// <summary>The addresses of the backend. The etcd backend tries them in order.</summary>
    public ImmutableArray<string> Nodes { get; init; } = [];

    /// <summary>The directory that contains <c>conf.d</c> and <c>templates</c>.</summary>
    public string ConfigDirectory { get; init; } = "/etc/confd";

    /// <summary>If not empty, it replaces the prefix of every resource. In the fork's form it stands before that.</summary>
    public string Prefix { get; init; } = "";

    public bool IsOneTime { get; init; }

    public bool IsWatching { get; init; }

    /// <summary>The pause between two passes when not watching.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromSeconds(600);

    /// <summary>Only render and compare.</summary>
    public bool IsDryRun { get; init; }

    /// <summary>Never run check_cmd and reload_cmd.</summary>
    public bool IsSyncOnly { get; init; }

    public bool KeepsStagedFiles { get; init; }

    /// <summary>How changes are collected if a resource does not set it. Null: render the first change at once, then collect changes for 100 ms.</summary>
    public WaitTimes? Wait { get; init; }

    /// <summary>
    /// The time limit of check_cmd and reload_cmd. After it, the command and all its processes are killed. Null: no limit, as in upstream confd.
    /// </summary>
    public TimeSpan? CommandTimeout { get; init; }

    /// <summary>The time limit of check_cmd. Null: <see cref="CommandTimeout"/>.</summary>
    public TimeSpan? CheckTimeout { get; init; }

    /// <summary>The time limit of reload_cmd. Null: <see cref="CommandTimeout"/>.</summary>
    public TimeSpan? ReloadTimeout { get; init; }

    /// <summary>The time limit for reading all keys of a resource. Null: only the backend's own limits.</summary>
    public TimeSpan? BackendTimeout { get; init; }

    /// <summary>A pass ends at its first failed resource. A watch has no passes.</summary>
    public bool FailsFast { get; init; }

    /// <summary>The unchanged lines around each change of a diff.</summary>
    public int DiffContext { get; init; } = 3;

    public bool ColorsDiff { get; init; }

    /// <summary>The pause between two signs of life for the service manager. Zero: none are sent.</summary>
    public TimeSpan WatchdogInterval { get; init; }

    /// <summary>
    /// The time in which a resource of a single pass may fail because of missing keys or an unreachable backend. After it, the resource counts as failed.
    /// </summary>
    public TimeSpan WaitForKeys { get; init; }

    /// <summary>The path of a JSON file with the current state of each resource.</summary>
    public string? StatusFile { get; init; }

    /// <summary>The directory where due reload commands are stored until the next boot. Null: keep them in this process only.</summary>
    public string? RuntimeDirectory { get; init; }

    /// <summary>The file that gets the metrics after each run, for another program to serve.</summary>
    public string? MetricsFile { get; init; }

    /// <summary>The address where /metrics and /status are served, as host:port.</summary>
    public string? MetricsAddress { get; init; }

    /// <summary>The URL scheme of nodes from an SRV record, and of consul. For redis, https selects TLS.</summary>
    public string Scheme { get; init; } = "http";

    /// <summary>The SRV record that contains the nodes, such as <c>_etcd._tcp.example.org.</c>. Empty: none.</summary>
    public string ServiceRecord { get; init; } = "";

    /// <summary>Replaces the slash in the keys of the redis backend.</summary>
    public string Separator { get; init; } = "";

    public string? Username { get; init; }

    public string? Password { get; init; }

    public string? ClientCertificate { get; init; }

    public string? ClientKey { get; init; }

    public string? CertificateAuthorities { get; init; }

    public VaultSettings Vault { get; init; } = new();

    /// <summary>For vault and ssm: a key without a value counts as missing, also if the policy hides whether keys lie below it.</summary>
    public bool AllowsUnlisted { get; init; }

    /// <summary>The files and directories of the file backend.</summary>
    public ImmutableArray<string> Files { get; init; } = [];

    /// <summary>A glob pattern for the names of files in the directories of <see cref="Files"/>.</summary>
    public string Filter { get; init; } = "*";

    /// <summary>The environment variables for the env backend, for <c>getenv</c> and for commands.</summary>
    public required ImmutableDictionary<string, string> Environment { get; init; }

    /// <summary>The PATH by which commands find our programs. Null if that of <see cref="Environment"/> does.</summary>
    public string? CommandPath { get; init; }
}
