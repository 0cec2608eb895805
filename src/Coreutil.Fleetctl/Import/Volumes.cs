using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleetctl.Import;

/// <summary>Translates the mounts of a project's services.</summary>
/// <param name="home">The project's directory. Compose makes all paths absolute, so those below it count as relative.</param>
/// <param name="checkout">The repository around it, or null. What a service only reads from there is uploaded too.</param>
internal sealed class Volumes(ComposeValue project, string home, string? checkout, ImportPlan plan)
{
    private readonly ComposeValue[] _binds =
        [.. project["services"].Entries.SelectMany(service => service["volumes"].Items).Where(mount => mount["type"].Text == "bind")];

    /// <summary>What each volume stands for, so that two places never get one name.</summary>
    private readonly Dictionary<string, string> _origins = project["volumes"].Entries.ToDictionary(one => one.Name, one => one.Path);

    /// <summary>The names of the services that have got a writable volume.</summary>
    public HashSet<string> Writers { get; } = [];

    public void AddTo(ContainerText unit, ComposeValue service)
    {
        foreach (var mount in service["volumes"].Items)
        {
            // Only Docker Desktop knows this key.
            mount["consistency"].Skip();
            if (mount["type"].Text == "tmpfs")
            {
                unit.Add(mount, "Tmpfs", FormatTmpfs(mount));
            }
            else if (FindSource(service, mount) is { } source)
            {
                AddVolume(unit, service, mount, source);
            }
        }
    }

    private static bool IsBelow(string path, string parent) => $"{path}/".StartsWith($"{parent}/", StringComparison.Ordinal);

    private static string PathOf(ComposeValue bind) => Path.TrimEndingDirectorySeparator(bind["source"].RequiredText);

    private static string Format(string place, params string?[] options) =>
        $"{place}:{string.Join(',', options.OfType<string>())}".TrimEnd(':');

    private static string FormatTmpfs(ComposeValue mount) => Format(
        mount["target"].RequiredText,
        mount["read_only"].IsTrue ? "ro" : null,
        mount["tmpfs"]["size"].Text is { } size ? $"size={size}" : null,
        mount["tmpfs"]["mode"].Octal is { } mode ? $"mode={mode}" : null);

    private static bool IsPlaceForData(string source) =>
        source.StartsWith('/') && SettingPaths.IsPlainPath(source) && !source.Contains('@')
        && new DataPlace(DataKind.Path, source).IsLasting;

    private static bool HasEntries(string path)
    {
        try
        {
            return Directory.Exists(path) && Directory.EnumerateFileSystemEntries(path).Any();
        }
        catch (UnauthorizedAccessException)
        {
            // A database has made the directory its own.
            return true;
        }
    }

    private void AddVolume(ContainerText unit, ComposeValue service, ComposeValue mount, string source)
    {
        string place = $"{source}:{mount["target"].RequiredText}";
        if (place.Count(letter => letter == ':') > 1)
        {
            plan.Refuse(mount, "Volume= cannot hold a path with a colon: rename it");
            return;
        }

        bool isReadOnly = mount["read_only"].IsTrue || source.StartsWith('.');
        if (!isReadOnly)
        {
            Writers.Add(service.Name);
        }

        var bind = mount["bind"];
        bool createsPath = bind["create_host_path"].Text != "false" && bind.IsSet;
        if (createsPath && !isReadOnly && IsPlaceForData(source))
        {
            // Docker creates a missing directory by itself, and Podman does not.
            unit.AddLine("Service", $"ExecStartPre=-/bin/mkdir -p {source}");
        }

        string? copy = mount["volume"]["nocopy"].IsTrue ? "nocopy" : null;
        unit.Add(mount, "Volume", Format(place, isReadOnly ? "ro" : null, bind["selinux"].Text, bind["propagation"].Text, copy));
    }

    /// <summary>Returns null after a refusal.</summary>
    private string? FindSource(ComposeValue service, ComposeValue mount)
    {
        switch (mount["type"].Text)
        {
            case "volume":
                // An anonymous volume needs a name, because each start makes a new container.
                return mount["source"].Text ?? NameVolume(mount, $"{service.Name}{mount["target"].Text}", mount.Path);
            case "bind" when IsBelow(PathOf(mount), home) || ReadsCheckout(mount):
                return FindProjectSource(mount, PathOf(mount));
            case "bind" when Path.IsPathRooted(PathOf(mount)):
                plan.Note(mount, "the path is outside the current directory, so it is not uploaded, and means a path of the machine");
                return PathOf(mount);
            default:
                return Refuse(mount, "fleet mounts only volumes, full paths and tmpfs: use one of them");
        }
    }

    private bool ReadsCheckout(ComposeValue bind)
    {
        string path = PathOf(bind);
        return checkout is not null && IsBelow(path, checkout) && bind["read_only"].IsTrue && (File.Exists(path) || HasEntries(path));
    }

    private string? FindProjectSource(ComposeValue mount, string path)
    {
        string shown = Path.GetRelativePath(home, path);
        bool isFile = File.Exists(path);
        if (!isFile && !HasEntries(path))
        {
            return ReplaceByVolume(mount, path, shown);
        }

        if (!mount["read_only"].IsTrue)
        {
            if (!isFile)
            {
                return Refuse(mount, $"the directory '{shown}' is writable: add :ro to upload it, or use a named volume for data");
            }

            plan.Note(mount, "the file becomes read-only");
        }

        plan.Note(mount, "deploy uploads the path, and all users of the machine can read it");
        string relative = Path.GetRelativePath(plan.Directory, path);
        return relative switch
        {
            "." or ".." => $"{relative}/",
            ['.', '.', '/', ..] => relative,
            _ => $"./{relative}",
        };
    }

    private string? ReplaceByVolume(ComposeValue mount, string path, string shown)
    {
        if (_binds.Where(other => PathOf(other) == path).All(other => other["read_only"].IsTrue))
        {
            return Refuse(mount, $"'{shown}' is missing or empty, so there is nothing to upload: create it");
        }

        if (_binds.Select(PathOf).Any(other => other != path && IsBelow(other, path)))
        {
            return Refuse(mount, $"another mount shares a part of '{shown}': use named volumes");
        }

        plan.Note(mount, "the path is missing or empty, so it becomes a named volume");
        return NameVolume(mount, $"dir/{shown}", path);
    }

    private string? NameVolume(ComposeValue mount, string wanted, string origin)
    {
        string name = string.Concat(wanted.Select(letter => char.IsAsciiLetterOrDigit(letter) ? letter : '-')).Trim('-');
        _origins.TryAdd(name, origin);
        return _origins[name] == origin ? name : Refuse(mount, $"another volume is called {name} too: use a named volume");
    }

    private string? Refuse(ComposeValue mount, string reason)
    {
        plan.Refuse(mount, reason);
        return null;
    }
}
