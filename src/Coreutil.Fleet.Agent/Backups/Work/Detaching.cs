using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>
/// Removes from a download what still leads to the files of its source, such as the link to a database's log. A container needs none of
/// this, because it reaches only its own mounts.
/// </summary>
/// <param name="entries">For each of the receiving unit's places, its part of the snapshot.</param>
internal sealed class Detaching(WorkOrder order, ManifestEntry?[] entries, FileTools files)
{
    private const int MostWarnings = 20;

    /// <summary>These files only report on an earlier run. Any other text may be a file of settings.</summary>
    private static readonly string[] _reports = ["log", "*.log", "*.log.*", "*.err", "*.pid", "postmaster.opts", ".*_history"];

    private readonly (string Old, string New)[] _places =
    [
        .. from place in order.Task.Data.Zip(order.Paths, entries)
           from old in place.Third?.ListRoots() ?? []
           select (old, place.First == place.Third!.Data ? old : DataPlace.Parse(place.First).HostPath ?? place.Second),
    ];

    /// <summary>Changes the downloaded tree of one entry, and returns the warnings.</summary>
    public async Task<string[]> RunAsync(ManifestEntry entry, string tree)
    {
        if (order.Task.Bounds.Container is not null || entry.ListRoots() is not [var root, ..])
        {
            return [];
        }

        var warnings = (await files.ListLinksAsync(tree)).Select(link => Redirect(root, tree, link.Name, link.Target)).ToList();
        if (order.Task.Copy is { HasData: true } source)
        {
            await RemovePidFilesAsync(tree);
            if (await FindSettingsAsync(tree) is [_, ..] found)
            {
                string names = string.Join(", ", found.Take(MostWarnings)) + (found.Length > MostWarnings ? " and others" : "");
                string cause = $"a directory of {order.Task.Source} is named in {names} of {entry.Data}, so the copy could write there";
                if (source.CopyStarts)
                {
                    throw new IOException($"{cause}: stop {order.Task.Unit}, restore again, and correct that before the start");
                }

                warnings.Insert(0, $"{cause}: correct that before the start");
            }
        }

        return [.. warnings.OfType<string>().Take(MostWarnings).Select(PlainText.Of)];
    }

    /// <summary>Lets a link lead to the copy's own directory, or else removes it. Returns a warning, or null.</summary>
    private string? Redirect(string root, string tree, string name, string target)
    {
        const string AnyTree = $"/{FileTools.SideName}";
        bool staysInside = !target.StartsWith('/') && FileTools.IsIn(Omissions.Follow(AnyTree, name, target), AnyTree);
        string old = Omissions.Follow(root, name, target);
        string? own = _places.Where(place => FileTools.IsIn(old, place.Old)).Select(place => place.New + old[place.Old.Length..])
            .FirstOrDefault();
        bool isShared = own is null && order.Task.Copy is { HasData: true } && !Omissions.IsHarmless(old);
        if (staysInside || (!isShared && (own ?? old) == old))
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
        var left = _places.Where(place => place.Old != place.New).Select(place => Regex.Escape(place.Old));
        string roots = string.Join('|', left).Replace("/", @"\\?/", StringComparison.Ordinal);
        string pattern = $"^[[:space:]]*([^#;[:space:]].*)?({roots})([^[:alnum:]._-]|$)";
        try
        {
            string[] arguments = ["-rlIE", .. _reports.Select(name => $"--exclude={name}"), pattern, tree];
            string[] found = roots.Length == 0 ? [] : (await files.RunAsync("grep", arguments)).Split('\n');
            return [.. found.Select(path => path.Replace($"{tree}/", "", StringComparison.Ordinal)).Order(StringComparer.Ordinal)];
        }
        catch (ToolException nothing) when (nothing.ExitCode == 1)
        {
            return [];
        }
    }
}
