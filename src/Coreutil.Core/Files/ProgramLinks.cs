using System.Collections.Immutable;

namespace Coreutil.Core.Files;

/// <summary>The names and paths by which units and commands call our programs. Each way of installing provides the same ones.</summary>
public static class ProgramLinks
{
    public const string Program = "coreutil";

    /// <summary>CoreOS had its programs here, so the units of that era name this directory.</summary>
    public const string SystemDirectory = "/usr/bin";

    /// <summary>What systemd and the shell search without a PATH.</summary>
    public const string DefaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

    /// <summary>The next step for a path of <see cref="FindLackingPaths"/>.</summary>
    public const string Remedy = "write the name without /usr/bin/, or have root install coreutil: "
        + "the one file in /opt/bin links each free path, and a system extension also covers a read-only /usr or another program";

    /// <summary>The applets that get a link.</summary>
    public static ImmutableArray<string> Names { get; } =
        ["confd", "coreos-cloudinit", "etcd", "etcdctl", "etcdctl3", "fleetctl", "fleetd", "unitctl"];

    /// <summary>Makes or replaces a symbolic link in one step.</summary>
    public static void Replace(string path, string target)
    {
        if (new FileInfo(path).LinkTarget == target)
        {
            return;
        }

        string staged = $"{path}.{Environment.ProcessId}.new";
        File.Delete(staged);
        File.CreateSymbolicLink(staged, target);
        File.Move(staged, path, overwrite: true);
    }

    /// <summary>Links each name that nothing else has in the directory, if this process may write there.</summary>
    /// <param name="root">The directory that stands for "/".</param>
    public static void AddFreePaths(string program, string directory = SystemDirectory, string root = "")
    {
        string target = Path.GetRelativePath(directory, program);
        try
        {
            foreach (string path in Names.Add(Program).Select(name => $"{root}{directory}/{name}"))
            {
                if (!Path.Exists(path) || IsBroken(path))
                {
                    Replace(path, target);
                }
            }
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            // FindLackingPaths tells those who need the paths.
        }
    }

    /// <summary>Returns the paths in <see cref="SystemDirectory"/> that are missing, or run another program.</summary>
    /// <param name="root">The directory that stands for "/".</param>
    public static ImmutableArray<string> FindLackingPaths(string program, string root = "")
    {
        // A package brings its links, and leaves one out only at its owner's wish.
        if (Path.GetDirectoryName(program) == SystemDirectory)
        {
            return [];
        }

        return [.. Names.Select(name => $"{SystemDirectory}/{name}").Where(path => !AreOneFile(root + path, root + program))];
    }

    /// <summary>
    /// Returns a PATH with the directory of our links in front. Returns null if the PATH finds these programs already, because the
    /// directory would hide others without need.
    /// </summary>
    /// <param name="path">Null if the variable is not set.</param>
    public static string? PutFirst(string directory, string program, string? path)
    {
        path ??= DefaultPath;
        var ours = Names.Where(name => AreOneFile(Path.Combine(directory, name), program));
        bool findsAll = ours.All(name => ProgramPath.TryFindIn(path.Split(':'), name) is { } found && AreOneFile(found, program));
        return findsAll || !ProgramPath.IsTrusted(directory) ? null : $"{directory}:{path}";
    }

    /// <summary>True for a link to a program of our name that is gone, as after a move of its directory.</summary>
    public static bool IsBroken(string path) => Path.GetFileName(new FileInfo(path).LinkTarget) == Program && FileStatus.Of(path) is null;

    private static bool AreOneFile(string one, string other) => FileStatus.Of(one) is { } status && status == FileStatus.Of(other);
}
