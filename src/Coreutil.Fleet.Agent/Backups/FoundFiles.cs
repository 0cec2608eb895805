using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Backups;

/// <summary>
/// Tells the engine which new copies had files before their first start here, as after a move by hand. The first look is kept on the
/// disk, because any later one would find the unit's own files.
/// </summary>
public sealed class FoundFiles(IDataWorker worker, string directory)
{
    private Dictionary<RecordedCopy, bool> _hadFiles = [];

    /// <summary>The answers by their names. No unit's name has a comma.</summary>
    public IEnumerable<KeyValuePair<string, SupplyNote>> Notes =>
        from copy in _hadFiles.Keys
        where _hadFiles[copy]
        let note = new SupplyNote(Hash: "", "has found files", IsFinal: false) { Found = copy }
        select KeyValuePair.Create($"{copy.Unit},{UnitText.HashOf(copy.Data)}", note);

    /// <summary>Call it before the units of the assignment are loaded.</summary>
    /// <param name="hasWriter">True if a loaded unit names the data, so that the files may be its own.</param>
    public async Task FollowAsync(IEnumerable<RecordedCopy> copies, Func<string, bool> hasWriter, CancellationToken cancel)
    {
        var answers = new Dictionary<RecordedCopy, bool>();
        foreach (var copy in copies)
        {
            // A look that fails counts as "no files", because the unit starts all the same.
            answers[copy] = _hadFiles.TryAdd(copy, false) ? await LookAsync(copy, hasWriter(copy.Data), cancel) : _hadFiles[copy];
        }

        _hadFiles = answers;
    }

    private async Task<bool> LookAsync(RecordedCopy copy, bool hasWriter, CancellationToken cancel)
    {
        string path = Path.Combine(directory, $"{UnitText.HashOf(copy.Data)}.first");
        if (SmallFile.TryReadText(path)?.Split(' ') is [var stamp, var answer] && stamp == $"{copy.Stamp}")
        {
            return answer == bool.TrueString;
        }

        bool hasFiles = !hasWriter && await worker.LookAsync(DataPlace.Parse(copy.Data), cancel) is { HasFiles: true };
        Directory.CreateDirectory(directory);
        AtomicFile.WriteAllText(path, $"{copy.Stamp} {hasFiles}");
        return hasFiles;
    }
}
