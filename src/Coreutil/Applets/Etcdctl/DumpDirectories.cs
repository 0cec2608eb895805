using Coreutil.Core.Go;

namespace Coreutil.Applets.Etcdctl;

/// <summary>The directories of a dump. etcd 3 allows a key such as /a or /a/ beside /a/b, and the v2 API does not.</summary>
internal sealed class DumpDirectories
{
    /// <summary>No tree is deeper, and the limit keeps the work for a key of many slashes small.</summary>
    private const int MostLevels = 255;

    private readonly HashSet<string> _implied = new(StringComparer.Ordinal);

    /// <summary>The line of a directory replaces a key of its name, so there is no conflict.</summary>
    private readonly HashSet<string> _declared = new(StringComparer.Ordinal);

    public void Note(TreeRecord record)
    {
        string path = PathOf(record);
        if (record.IsDirectory)
        {
            _declared.Add(path);
        }

        int slash = path.AsSpan().Count('/') > MostLevels ? 0 : path.LastIndexOf('/');
        while (slash > 0 && _implied.Add(path[..slash]))
        {
            slash = path.LastIndexOf('/', slash - 1);
        }
    }

    public bool ConflictWith(TreeRecord record) => _implied.Contains(PathOf(record)) && !_declared.Contains(PathOf(record));

    private static string PathOf(TreeRecord record) => GoPath.Clean($"/{record.Key}");
}
