namespace Coreutil.CloudInit;

/// <summary>Finds the files of a system that is in a subdirectory, such as an image. Links are followed as if that system was running.</summary>
/// <param name="root">The directory of the system. <c>/</c> for this machine.</param>
public sealed class RootedPath(string root)
{
    private const int MostLinks = 40;

    private readonly string _root = Path.GetFullPath(root).TrimEnd('/');

    public bool IsThisMachine => _root.Length == 0;

    /// <summary>Returns the path of a file. If the file itself is a link, it is not followed, because a new file replaces it.</summary>
    public string Of(string path) => Resolve(Path.GetDirectoryName(path) ?? "/").TrimEnd('/') + "/" + Path.GetFileName(path);

    /// <summary>Returns the path of a directory or of a file to read, with all links resolved. It may not exist.</summary>
    public string Resolve(string path)
    {
        if (IsThisMachine)
        {
            return path;
        }

        string resolved = "";
        int links = 0;
        var pending = new Stack<string>(path.Split('/').Reverse());
        while (pending.TryPop(out string? name))
        {
            if (name is "" or ".")
            {
                continue;
            }

            if (name == "..")
            {
                resolved = resolved[..Math.Max(resolved.LastIndexOf('/'), 0)];
                continue;
            }

            string next = $"{resolved}/{name}";
            if (new FileInfo(_root + next).LinkTarget is not { } target)
            {
                resolved = next;
                continue;
            }

            if (++links > MostLinks)
            {
                throw new CloudInitException($"{path}: too many levels of symbolic links");
            }

            resolved = target.StartsWith('/') ? "" : resolved;
            foreach (string part in target.Split('/').Reverse())
            {
                pending.Push(part);
            }
        }

        return _root + (resolved.Length > 0 ? resolved : "/");
    }
}
