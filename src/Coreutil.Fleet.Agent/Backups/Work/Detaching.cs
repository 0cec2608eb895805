using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>
/// Removes from a download what still leads to the files of its source, such as the link to a database's log. A container needs none of
/// this, because it reaches only its own mounts.
/// </summary>
/// <param name="entries">For each volume or directory of the receiving unit, its part of the snapshot, or null.</param>
internal sealed class Detaching(WorkOrder order, ManifestEntry?[] entries, FileTools files)
{
    private const int MostWarnings = 20;

    /// <summary>These files only report on an earlier run. Any other text may be a file of settings.</summary>
    private static readonly string[] _reports = ["log", "*.log", "*.log.*", "*.err", "*.pid", "postmaster.opts", ".*_history"];

    private readonly RootChange[] _roots = [.. ListRootChanges(order, entries)];

    /// <summary>The snapshot is of another unit that still has its data, which the copy must not reach.</summary>
    private bool IsSourceInUse => order.Task.Copy is { HasData: true };

    /// <summary>Changes the downloaded tree of one entry, and returns the warnings.</summary>
    public async Task<string[]> RunAsync(ManifestEntry entry, string tree)
    {
        if (order.Task.Bounds.Container is not null || entry.ListRoots() is not [var root, ..])
        {
            return [];
        }

        var warnings = new List<string>();
        foreach (var link in await files.ListLinksAsync(tree))
        {
            if (Redirect(root, tree, link.Name, link.Target) is { } warning)
            {
                warnings.Add(warning);
            }
        }

        if (IsSourceInUse)
        {
            await RemovePidFilesAsync(tree);
            if (await WarnOfSettingsAsync(entry, tree) is { } warning)
            {
                warnings.Insert(0, warning);
            }
        }

        return [.. warnings.Take(MostWarnings).Select(PlainText.Of)];
    }

    /// <summary>Pairs each path by which the source has reached its data with the path that the receiving unit uses for it.</summary>
    private static IEnumerable<RootChange> ListRootChanges(WorkOrder order, ManifestEntry?[] entries)
    {
        foreach (var (ownData, ownPath, entry) in order.Task.Data.Zip(order.Paths, entries))
        {
            if (entry is null)
            {
                continue;
            }

            bool isSameData = ownData == entry.Data;
            string ownRoot = DataPlace.Parse(ownData).HostPath ?? ownPath;
            foreach (string old in entry.ListRoots())
            {
                yield return new(old, isSameData ? old : ownRoot);
            }
        }
    }

    /// <summary>Lets a link lead to the copy's own directory, or else removes it. Returns a warning, or null.</summary>
    /// <param name="root">The path that the tree had in the source.</param>
    /// <param name="name">The path of the link within the tree.</param>
    private string? Redirect(string root, string tree, string name, string target)
    {
        if (StaysInside(name, target))
        {
            return null;
        }

        string old = Omissions.Follow(root, name, target);
        string? own = FindOwnPath(old);
        bool leadsToOtherRoot = own is not null && own != old;
        bool leadsToSource = own is null && IsSourceInUse && !Omissions.IsHarmless(old);
        if (!leadsToOtherRoot && !leadsToSource)
        {
            return null;
        }

        if ($"{name}{target}".Contains('\uFFFD', StringComparison.Ordinal))
        {
            throw new IOException($"the link {name} leads to {old}, and is not UTF-8, so fleet cannot change it: rename it in the source");
        }

        string link = Path.Join(tree, name);
        File.Delete(link);
        if (own is null)
        {
            return $"the copy lacks the link {name}, because {old} belongs to {order.Task.Source}: give it a directory of its own";
        }

        File.CreateSymbolicLink(link, own);
        return null;
    }

    /// <summary>True for a relative link that ends within its tree, wherever that tree lies.</summary>
    private static bool StaysInside(string name, string target)
    {
        const string AnyTree = $"/{FileTools.SideName}";
        return !target.StartsWith('/') && FileTools.IsIn(Omissions.Follow(AnyTree, name, target), AnyTree);
    }

    /// <summary>Returns where the receiving unit has this path of the source, or null if it is outside the restored data.</summary>
    private string? FindOwnPath(string old)
    {
        var change = Array.Find(_roots, root => FileTools.IsIn(old, root.Old));
        return change is null ? null : change.New + old[change.Old.Length..];
    }

    /// <summary>Returns null if no file of settings names a directory of the source.</summary>
    /// <exception cref="IOException">There is such a file, and the copy would start before a user can correct it.</exception>
    private async Task<string?> WarnOfSettingsAsync(ManifestEntry entry, string tree)
    {
        string[] found = await FindSettingsAsync(tree);
        if (found.Length == 0)
        {
            return null;
        }

        string names = string.Join(", ", found.Take(MostWarnings)) + (found.Length > MostWarnings ? " and others" : "");
        string cause = $"a directory of {order.Task.Source} is named in {names} of {entry.Data}, so the copy could write there";
        if (order.Task.Copy is { CopyStarts: true })
        {
            throw new IOException($"{cause}: stop {order.Task.Unit}, restore again, and correct that before the start");
        }

        return $"{cause}: correct that before the start";
    }

    /// <summary>A file that names a running process would keep the copy from starting, or let its stop end the source.</summary>
    private async Task RemovePidFilesAsync(string tree)
    {
        var found = new List<string>();
        await files.FindAsync([tree, "-mindepth", "1", "-type", "f", "-name", "*.pid", "-size", "1", "-print0"], found.Add);
        foreach (string file in found.Select(FileTools.TextOf).Where(File.Exists))
        {
            string? first = File.ReadLines(file).FirstOrDefault();
            if (int.TryParse(first, CultureInfo.InvariantCulture, out int pid) && Path.Exists($"/proc/{pid}"))
            {
                File.Delete(file);
            }
        }
    }

    /// <summary>Returns the text files that name a directory of the source outside of a comment. JSON may escape its slashes.</summary>
    private async Task<string[]> FindSettingsAsync(string tree)
    {
        string[] ofSource = [.. _roots.Where(root => root.Old != root.New).Select(root => Regex.Escape(root.Old))];
        if (ofSource.Length == 0)
        {
            return [];
        }

        // The line does not begin with # or ;, and the directory's name does not go on, as /srv/db does in /srv/db2.
        string roots = string.Join('|', ofSource).Replace("/", @"\\?/", StringComparison.Ordinal);
        string pattern = $"^[[:space:]]*([^#;[:space:]].*)?({roots})([^[:alnum:]._-]|$)";
        try
        {
            string[] arguments = ["-rlIE", .. _reports.Select(name => $"--exclude={name}"), pattern, tree];
            string[] found = (await files.RunAsync("grep", arguments)).Split('\n');
            return [.. found.Select(path => path.Replace($"{tree}/", "", StringComparison.Ordinal)).Order(StringComparer.Ordinal)];
        }
        catch (ToolException nothing) when (nothing.ExitCode == 1)
        {
            return [];
        }
    }

    /// <summary>A directory that was at the old path in the source, and is at the new one for the receiving unit.</summary>
    private sealed record RootChange(string Old, string New);
}
