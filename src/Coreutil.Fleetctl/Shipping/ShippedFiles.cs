using System.Formats.Tar;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleetctl.Shipping;

/// <param name="Source">The path on this computer.</param>
internal sealed record ShippedFile(string Source, SourceEntry Entry);

/// <summary>What fleetctl knows of one unit's <c>$FETCH_DIRECTORY</c>. All its paths begin with <see cref="Root"/>.</summary>
internal sealed class ShippedFiles
{
    public const string Root = "/FETCH_DIRECTORY";

    private const int MostLinks = 40;

    private readonly Dictionary<string, ShippedFile> _files = new(StringComparer.Ordinal);

    // The directories that get an archive or a download, each with a slash at its end.
    private readonly List<string> _unknown = [];

    /// <param name="item">Null for a line with specifiers.</param>
    public void AddUnknown(FetchItem? item) => _unknown.Add($"{Path.Join(Root, item?.Subdirectory)}/");

    public void AddTree(FetchItem item, SourceTree tree)
    {
        foreach (var entry in tree.Entries)
        {
            _files[Path.Join(Root, item.Subdirectory, entry.Name)] = new(Path.Join(tree.Root, entry.Name), entry);
        }
    }

    public void AddFile(FetchItem item, string source)
    {
        if ((item.Format ?? item.FormatByName) != "file")
        {
            AddUnknown(item);
            return;
        }

        var entry = new SourceEntry(item.FileName, TarEntryType.RegularFile, IsExecutable: true);
        _files[Path.Join(Root, item.Subdirectory, entry.Name)] = new(source, entry);
    }

    /// <summary>Follows links as a machine would. Returns false if only a machine can tell.</summary>
    /// <param name="file">Null if the path is missing.</param>
    public bool TryFind(string path, out ShippedFile? file)
    {
        file = null;
        if (Resolve(path) is not { } real || !real.StartsWith($"{Root}/", StringComparison.Ordinal))
        {
            return false;
        }

        return _files.TryGetValue(real, out file) || !_unknown.Exists(directory => real.StartsWith(directory, StringComparison.Ordinal));
    }

    /// <summary>Returns null for a loop of links.</summary>
    private string? Resolve(string path)
    {
        var rest = new Stack<string>(Enumerable.Reverse(path.Split('/')));
        string reached = "/";
        int links = 0;
        while (links <= MostLinks && rest.TryPop(out string? part))
        {
            string next = Path.GetFullPath(Path.Join(reached, part));
            if (_files.GetValueOrDefault(next)?.Entry.Target is not { } target)
            {
                reached = next;
                continue;
            }

            links++;
            reached = target.StartsWith('/') ? "/" : reached;
            foreach (string step in Enumerable.Reverse(target.Split('/')))
            {
                rest.Push(step);
            }
        }

        return links <= MostLinks ? reached : null;
    }
}
