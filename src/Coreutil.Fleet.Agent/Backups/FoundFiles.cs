using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Backups;

/// <summary>
/// Tells the engine which new copies had files before their first start here, as after a move by hand. The first look is kept on the
/// disk, because any later one would find the unit's own files.
/// </summary>
public sealed class FoundFiles(IDataWorker worker, string directory)
{
    private readonly DataLooks _looks = new(worker);
    private Dictionary<RecordedCopy, Task<bool>> _hadFiles = [];

    /// <summary>The answers by their names. No unit's name has a comma.</summary>
    public IEnumerable<KeyValuePair<string, SupplyNote>> Notes =>
        from copy in _hadFiles.Keys
        where _hadFiles[copy] is { IsCompletedSuccessfully: true, Result: true }
        let note = new SupplyNote(Hash: "", "has found files", IsFinal: false) { Found = copy }
        select KeyValuePair.Create($"{copy.Unit},{UnitText.HashOf(copy.Data)}", note);

    /// <summary>Begins the looks at new copies. It throws the failure of an earlier look once.</summary>
    /// <param name="hasWriter">True if a loaded unit names the data, so that the files may be its own.</param>
    public async Task FollowAsync(IEnumerable<RecordedCopy> copies, Func<string, bool> hasWriter, CancellationToken cancel)
    {
        _hadFiles = copies.Distinct()
            .ToDictionary(copy => copy, copy => _hadFiles.GetValueOrDefault(copy) ?? LookAsync(copy, hasWriter(copy.Data), cancel));
        if (_hadFiles.FirstOrDefault(look => look.Value.IsFaulted) is ({ } failed, var failure))
        {
            // A look that fails counts as "no files", because the unit starts all the same.
            _hadFiles[failed] = Task.FromResult(false);
            await failure;
        }
    }

    /// <summary>Ends with the looks at a unit's data. The unit must not be loaded before.</summary>
    public Task WaitAsync(string unit, IEnumerable<NamedData> data)
    {
        var looks =
            from look in _hadFiles
            where look.Key.Unit == unit || data.Any(one => one.Place.Overlaps(DataPlace.Parse(look.Key.Data)))
            select look.Value;
        return Task.WhenAll(looks).EndAsync();
    }

    private async Task<bool> LookAsync(RecordedCopy copy, bool hasWriter, CancellationToken cancel)
    {
        string path = Path.Combine(directory, $"{UnitText.HashOf(copy.Data)}.first");
        if (SmallFile.TryReadText(path)?.Split(' ') is [var stamp, var answer] && stamp == $"{copy.Stamp}")
        {
            return answer == bool.TrueString;
        }

        bool hasFiles = !hasWriter && await _looks.LookAsync(copy.Data, cancel) is { HasFiles: true };
        Directory.CreateDirectory(directory);
        AtomicFile.WriteAllText(path, $"{copy.Stamp} {hasFiles}");
        return hasFiles;
    }
}
