using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>What the export of an image gives.</summary>
/// <param name="Sums">Of the configuration, and then of the layers from the bottom.</param>
internal sealed record ExportSummary(string[] Sums, string[] Volumes);

/// <summary>
/// Remembers the checksums that only an export tells: those of an image in containerd's store, and those of the layers of an old Docker.
/// Each key is a hash of the content, so no entry can become wrong.
/// </summary>
internal sealed class ExportCache(AppletContext context)
{
    private const int MostEntries = 200;

    private string? Folder => context.Variable("XDG_CACHE_HOME") ?? (context.Variable("HOME") is { } home ? $"{home}/.cache" : null);

    private string FileName => $"{Folder}/fleetctl/exports";

    public ExportSummary? Find(string key) => ReadLines().Select(line => line.Split(' ')).LastOrDefault(words => words[0] == key) switch
    {
        [_, var sums, .. var volumes] => new(sums.Split(','), [.. volumes.Select(Uri.UnescapeDataString)]),
        _ => null,
    };

    public void Add(string key, ExportSummary export)
    {
        string line = string.Join(' ', [key, string.Join(',', export.Sums), .. export.Volumes.Select(Uri.EscapeDataString)]);
        try
        {
            if (Folder is not null)
            {
                Directory.CreateDirectory(Path.GetDirectoryName(FileName)!);
                string text = string.Join('\n', [.. ReadLines().TakeLast(MostEntries - 1), line, ""]);
                AtomicFile.WriteAllText(FileName, text, Durability.OldOrNew);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The next command exports the image again.
        }
    }

    /// <summary>A line without its end may lack layers.</summary>
    private string[] ReadLines()
    {
        try
        {
            return Folder is null ? [] : File.ReadAllText(FileName).Split('\n')[..^1];
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
