using System.Collections.Concurrent;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Backups;

/// <summary>
/// Keeps a strict unit from starting empty where it had files, as after a disk was not mounted. It notes each directory when its unit
/// comes up or goes down. An empty one has vanished if it is not the noted directory, or if it had files at the unit's end. So a program
/// may empty its own directory. A note counts only for its <see cref="RecordedCopy.Stamp"/>, which a user's choice renews.
/// </summary>
public sealed class VanishGuard(IDataWorker worker, string directory)
{
    private const string Running = "running";
    private const string Filled = "filled";

    private readonly DataLooks _looks = new(worker);

    // For each copy: whether its unit was up at the last note.
    private readonly ConcurrentDictionary<RecordedCopy, bool> _noted = [];
    private volatile ILookup<string, RecordedCopy> _copies = Array.Empty<RecordedCopy>().ToLookup(copy => copy.Unit);

    /// <summary>Takes the copies from the machine's assignment.</summary>
    public void Follow(IEnumerable<RecordedCopy> copies) => _copies = copies.ToLookup(copy => copy.Unit);

    /// <summary>Returns the first copy of a unit whose files have vanished, or null.</summary>
    public async Task<RecordedCopy?> FindVanishedAsync(string unit, CancellationToken cancel)
    {
        foreach (var copy in _copies[unit].Where(copy => File.Exists(PathOf(copy.Data))))
        {
            if (await _looks.LookAsync(copy.Data, cancel) is { } sight && HasVanished(copy, sight))
            {
                return copy;
            }
        }

        return null;
    }

    /// <summary>Call it before the state is published, so that a user's next step after a stop finds the note.</summary>
    public async Task ObserveAsync(string unit, bool isUp, CancellationToken cancel)
    {
        foreach (var copy in _copies[unit].Where(copy => !_noted.TryGetValue(copy, out bool wasUp) || wasUp != isUp))
        {
            _noted[copy] = isUp;
            await NoteAsync(copy, isUp, cancel);
        }
    }

    /// <summary>The assignment has no copies of an unloaded unit any more.</summary>
    public async Task ObserveUnloadAsync(string unit, CancellationToken cancel)
    {
        foreach (var copy in _noted.Keys.Where(copy => copy.Unit == unit))
        {
            if (_noted.TryRemove(copy, out bool wasUp) && wasUp && ReadNote(copy) is not null)
            {
                await NoteAsync(copy, isUp: false, cancel);
            }
        }
    }

    /// <summary>A restore may rightly bring an empty directory.</summary>
    public void Forget(string data)
    {
        if (File.Exists(PathOf(data)))
        {
            File.Delete(PathOf(data));
        }
    }

    private async Task NoteAsync(RecordedCopy copy, bool isUp, CancellationToken cancel)
    {
        if (await worker.LookAsync(DataPlace.Parse(copy.Data), cancel) is not { } sight || HasVanished(copy, sight, isUp))
        {
            return;
        }

        if (isUp && sight.Identity is null)
        {
            // systemd makes a state directory only after it has reported the start, so the next look must try again.
            _noted.TryRemove(copy, out _);
        }
        else if (isUp || sight.HasFiles)
        {
            Directory.CreateDirectory(directory);
            AtomicFile.WriteAllText(PathOf(copy.Data), $"{copy.Stamp} {sight.Identity} {(isUp ? Running : Filled)}");
        }
        else
        {
            Forget(copy.Data);
        }
    }

    private bool HasVanished(RecordedCopy copy, PlaceSight sight, bool isUp = false)
    {
        if (sight.HasFiles || ReadNote(copy) is not ({ Length: > 0 } identity, var hadFiles))
        {
            return false;
        }

        return sight.Identity != identity || (hadFiles && !isUp);
    }

    private (string Identity, bool HadFiles)? ReadNote(RecordedCopy copy) =>
        SmallFile.TryReadText(PathOf(copy.Data))?.Split(' ') is [var stamp, var identity, var state] && stamp == $"{copy.Stamp}"
            ? (identity, state == Filled)
            : null;

    private string PathOf(string data) => Path.Combine(directory, $"{UnitText.HashOf(data)}.seen");
}
