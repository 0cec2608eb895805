using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Sets the present files aside, and renames a download into their place. A second run continues an interrupted one.</summary>
internal sealed class Installing(WorkOrder order, DateTimeOffset now)
{
    /// <summary>Returns the file with the identities of a complete download. They show which directories are in place already.</summary>
    public static string ListOf(WorkOrder order) => Path.Combine(FileTools.SideOf(order.Paths[0]), DataWork.StagedList);

    public static string StagedOf(string path) => Path.Combine(FileTools.SideOf(path), DataWork.Staged);

    public DataResult Run()
    {
        const string Gone = "the download is gone: run the command again";
        var download = CopyMark.Read(ListOf(order)) ?? throw new IOException(Gone);
        var open = new List<string>();
        foreach (var (key, path) in order.Task.Data.Zip(order.Paths))
        {
            if (download.Identities.TryGetValue(key, out string? wanted) && PlaceIdentity.Of(path)?.Matches(wanted) != true)
            {
                open.Add(PlaceIdentity.Of(StagedOf(path))?.Matches(wanted) == true ? path : throw new IOException(Gone));
            }
        }

        string[] aside = [.. open.Select(Replace).OfType<string>()];
        int former = CopyMark.Find(order, order.Task.FormerUnits)?.Generation ?? 0;
        int generation = Math.Max(Math.Max(order.Task.Generation, download.Generation), former + 1);
        (download with { Generation = generation }).Write(CopyMark.PathOf(order));
        return new() { SetAside = aside };
    }

    /// <summary>Returns the new place of the earlier files, or null if there were none.</summary>
    private string? Replace(string path)
    {
        string? aside = null;
        if (Directory.Exists(path) && !Directory.EnumerateFileSystemEntries(path).Any())
        {
            Directory.Delete(path);
        }
        else if (Path.Exists(path))
        {
            string name = FileTools.AsidePrefix + now.UtcDateTime.ToString("yyyyMMdd'T'HHmmss.fff'Z'", CultureInfo.InvariantCulture);
            aside = Path.Combine(FileTools.SideOf(path), name);
            Directory.Move(path, aside);
        }

        Directory.Move(StagedOf(path), path);
        Durable.Sync(FileTools.SideOf(path));
        Durable.Sync(Path.GetDirectoryName(path)!);
        return aside;
    }
}
