using System.Globalization;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Names the files of a superseded copy that have changed since the snapshot from which its unit was restored.</summary>
internal static class NewerFileList
{
    private const string Name = "newer-files";
    private const int MostNamed = 5;

    /// <summary>Lists them in a file beside the data. The result has a warning with the first ones, if there are any.</summary>
    public static async Task<DataResult> WriteAsync(string[] paths, DateTimeOffset since, FileTools files)
    {
        var newer = new List<string>();
        string stamp = since.ToString("O", CultureInfo.InvariantCulture);
        await files.FindAsync([.. paths, "-type", "f", "-newerct", stamp, "-print0"], newer.Add);
        if (newer.Count == 0)
        {
            return new();
        }

        newer.Sort(StringComparer.Ordinal);
        string list = Path.Combine(await files.CreateSideAsync(paths[0]), Name);
        AtomicFile.Write(list, Encoding.Latin1.GetBytes(string.Concat(newer.Select(path => $"{path}\n"))));
        string names = string.Join(", ", newer.Take(MostNamed).Select(FileTools.TextOf));
        string rest = newer.Count > MostNamed ? $" and {newer.Count - MostNamed} more" : "";
        return new() { Warnings = [PlainText.Of($"has files that changed after {since:u}: {names}{rest}. {list} lists them there")] };
    }
}
