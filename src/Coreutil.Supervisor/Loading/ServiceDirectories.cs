using System.Collections.Immutable;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Loading;

public enum DirectoryPreservation
{
    No,
    Restart,
    Yes,
}

/// <summary>The directories of one kind that a service asks for: RuntimeDirectory=, StateDirectory= and so on (systemd.exec(5)).</summary>
/// <param name="Kind">The kind of these directories.</param>
/// <param name="Names">The names, relative to the root of the kind.</param>
/// <param name="Mode">The mode of each directory.</param>
/// <param name="Links">Additional names of some directories.</param>
public sealed record DirectoriesOfAKind(DirectoryKind Kind, ImmutableArray<string> Names, uint Mode, ImmutableArray<ExecLink> Links)
{
    public IEnumerable<string> Paths => Names.Select(name => Path.Combine(Kind.Root, name));

    public IEnumerable<string> LinksAndPaths => Links.Select(link => link.Path).Concat(Paths);

    /// <summary>Reads words of the form <c>NAME</c> or <c>NAME:LINK</c>. Like systemd, it skips absolute paths and paths that lead out of the root.</summary>
    public static DirectoriesOfAKind Of(DirectoryKind kind, IEnumerable<string> words, uint mode)
    {
        string[][] pairs = [.. words.Select(word => word.Split(':', 2)).Where(pair => pair.All(IsBelow))];
        return new(
            kind, [.. pairs.Select(pair => pair[0]).Distinct()], mode,
            [.. pairs.Where(pair => pair.Length == 2 && !kind.IsLeftAsItIs).Select(pair => new ExecLink(Path.Combine(kind.Root, pair[1]), Path.Combine(kind.Root, pair[0]), kind.ExitCode))]);
    }

    private static bool IsBelow(string name) => !name.StartsWith('/') && !name.Split('/').Any(part => part is ".." or "." or "");
}

/// <summary>A kind of directory: its root, the environment variable that names it, and the exit code if it cannot be created.</summary>
public sealed record DirectoryKind(string Setting, string Root, string Variable, int ExitCode, bool IsLeftAsItIs = false)
{
    public static readonly DirectoryKind Runtime = new("RuntimeDirectory", "/run", "RUNTIME_DIRECTORY", ExitCodeNames.RuntimeDirectory);

    public static ImmutableArray<DirectoryKind> All { get; } =
    [
        Runtime,
        new("StateDirectory", "/var/lib", "STATE_DIRECTORY", ExitCodeNames.StateDirectory),
        new("CacheDirectory", "/var/cache", "CACHE_DIRECTORY", ExitCodeNames.CacheDirectory),
        new("LogsDirectory", "/var/log", "LOGS_DIRECTORY", ExitCodeNames.LogsDirectory),
        new("ConfigurationDirectory", "/etc", "CONFIGURATION_DIRECTORY", ExitCodeNames.ConfigurationDirectory, IsLeftAsItIs: true),
    ];
}

internal static class ServiceDirectories
{
    /// <summary>01777, like /tmp.</summary>
    private const uint EverybodyWrites = 0x3FF;

    private const uint OnlyOwnerReads = 0x140;

    public static ImmutableArray<DirectoriesOfAKind> Read(UnitSection section) =>
    [
        .. DirectoryKind.All
            .Select(kind => DirectoriesOfAKind.Of(kind, section.Words(kind.Setting), section.Mode($"{kind.Setting}Mode") ?? 0x1ED))
            .Where(directories => directories.Names.Length > 0),
    ];

    public static DirectoryPreservation ReadPreservation(UnitSection section) => section.Raw("RuntimeDirectoryPreserve") switch
    {
        "restart" => DirectoryPreservation.Restart,
        { } text when UnitSection.Boolean(text) == true => DirectoryPreservation.Yes,
        _ => DirectoryPreservation.No,
    };

    public static IEnumerable<ExecDirectory> SpecsOf(ServiceContext context, uint? user, uint? group) => context.Directories.SelectMany(directories => directories.Paths.Select(
        path => new ExecDirectory(path, directories.Mode, user, group, directories.Kind.IsLeftAsItIs, directories.Kind.ExitCode)));

    /// <summary>Returns the parent of the temporary directories of all services. Each service has a subdirectory with the name of its unit.</summary>
    public static string PrivateIn(string stateDirectory) => Path.Combine(stateDirectory, "private");

    /// <summary>Returns the directories that only the service can see: its temporary directories and the directory of its credentials.</summary>
    public static IEnumerable<ExecDirectory> PrivateOf(ServiceContext context, string directory, uint? user) =>
    [
        .. context.HasPrivateTemporary ? TemporaryIn(directory).Select(place => new ExecDirectory(place.Own, EverybodyWrites, 0, 0, false, ExitCodeNames.Namespace)) : [],
        .. context.Credentials.Take(1).Select(first => new ExecDirectory(Path.GetDirectoryName(first.Path)!, OnlyOwnerReads, user ?? 0, null, false, ExitCodeNames.Credentials)),
    ];

    /// <summary>
    /// Returns the sandbox of a service. The service's temporary directories replace those of the host. If it has its own root directory, the directories and
    /// sockets made for it are mounted there.
    /// </summary>
    public static ExecSandbox SandboxOf(ServiceContext context, string privateDirectory, string? notifySocket)
    {
        var temporary = context.HasPrivateTemporary ? TemporaryIn(privateDirectory) : [];
        IEnumerable<string> made = context.Sandbox.Root is null ? [] :
        [
            .. context.Directories.SelectMany(directories => directories.LinksAndPaths),
            .. context.Credentials.Take(1).Select(first => Path.GetDirectoryName(first.Path)!),
            .. notifySocket is ['/', ..] ? (string[])[notifySocket] : [],
        ];
        return context.Sandbox with
        {
            Mounts =
            [
                .. made.Select(path => new SandboxMount(path, MountAccess.ReadWrite, Source: path)),
                .. context.Sandbox.Mounts,
                .. temporary.Select(place => new SandboxMount(place.Shown, MountAccess.ReadWrite, IsOptional: true, place.Own)),
            ],
        };
    }

    /// <summary>
    /// Returns what to delete when the service is down: the directories that only it could see, and those below /run unless RuntimeDirectoryPreserve= keeps
    /// them.
    /// </summary>
    public static IEnumerable<string> LeftBy(ServiceContext context, string directory, bool isRestarting)
    {
        var preservation = context.RuntimePreservation;
        bool isKept = preservation == DirectoryPreservation.Yes || (preservation == DirectoryPreservation.Restart && isRestarting);
        return
        [
            .. context.Credentials.Take(1).Select(first => Path.GetDirectoryName(first.Path)!),
            .. context.HasPrivateTemporary ? (string[])[directory] : [],
            .. context.Directories.Where(directories => directories.Kind == DirectoryKind.Runtime && !isKept).SelectMany(directories => directories.LinksAndPaths),
        ];
    }

    private static (string Shown, string Own)[] TemporaryIn(string directory) => [("/tmp", $"{directory}/tmp"), ("/var/tmp", $"{directory}/var-tmp")];
}
