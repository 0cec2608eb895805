using System.Collections.Concurrent;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Backups;

/// <summary>
/// Keeps a strict unit from starting empty where it had files, as after a disk was not mounted. It notes each directory when its unit
/// comes up or goes down. An empty one has vanished if it is not the noted directory, or if it had files when a user stopped its only
/// unit. So programs may empty their own directory. A note counts only for its <see cref="RecordedCopy.Stamp"/>, which a user's choice
/// renews.
/// </summary>
public sealed class VanishGuard(IDataWorker worker, string directory)
{
    private const string Running = "running";
    private const string Filled = "filled";

    private readonly DataLooks _looks = new(worker);

    // For each copy: the phase of its unit at the last note.
    private readonly ConcurrentDictionary<RecordedCopy, Phase> _noted = [];
    private volatile ILookup<string, RecordedCopy> _copies = Array.Empty<RecordedCopy>().ToLookup(copy => copy.Unit);

    private enum Phase
    {
        Up,

        /// <summary>It has ended by itself or with its machine, and may start again without a command.</summary>
        Ended,

        Stopped,
    }

    /// <summary>Guards the starts that fleetd does not order. Null in a simulation.</summary>
    public StartGuard? Starts { get; init; }

    public Func<string, bool> IsStoppedByUser { get; init; } = _ => true;

    /// <summary>True if another unit names the data, and so may rightly empty it.</summary>
    public Func<RecordedCopy, bool> IsShared { get; init; } = _ => false;

    /// <summary>Takes the copies from the machine's assignment.</summary>
    public void Follow(IEnumerable<RecordedCopy> copies) => _copies = copies.ToLookup(copy => copy.Unit);

    /// <summary>Returns the first copy of a unit whose files have vanished, or null.</summary>
    public async Task<RecordedCopy?> FindVanishedAsync(string unit, CancellationToken cancel)
    {
        foreach (var copy in _copies[unit].Where(copy => File.Exists(PathOf(copy.Data))))
        {
            if (await _looks.LookAsync(copy.Data, cancel) is not { } sight)
            {
                continue;
            }

            Arm(copy, sight);
            if (HasVanished(copy, sight))
            {
                return copy;
            }
        }

        return null;
    }

    /// <summary>Call it before the state is published, so that a user's next step after a stop finds the note.</summary>
    public async Task ObserveAsync(string unit, bool isUp, CancellationToken cancel)
    {
        bool hasRun = !isUp && _copies.Contains(unit) && Starts?.TakeStart(unit) == true;
        foreach (var copy in _copies[unit])
        {
            var phase = isUp ? Phase.Up : PhaseAfterEnd(unit);
            if (hasRun || !_noted.TryGetValue(copy, out var last) || last != phase)
            {
                _noted[copy] = phase;
                await NoteAsync(copy, phase, cancel);
            }
        }
    }

    /// <summary>The assignment has no copies of an unloaded unit any more.</summary>
    public async Task ObserveUnloadAsync(string unit, CancellationToken cancel)
    {
        foreach (var copy in _noted.Keys.Where(copy => copy.Unit == unit))
        {
            if (_noted.TryRemove(copy, out var last) && last != Phase.Stopped && ReadNote(copy) is not null)
            {
                await NoteAsync(copy, PhaseAfterEnd(unit), cancel);
            }
        }

        // The files that this unit has left in the directory of a stopped one must stay again.
        foreach (var (copy, phase) in _noted)
        {
            if (phase == Phase.Stopped && ReadNote(copy) is (_, HadFiles: false) && !IsShared(copy))
            {
                await NoteAsync(copy, phase, cancel);
            }
        }
    }

    /// <summary>
    /// Lets a unit empty the directories of stopped ones, as a run does that drains a queue. Call it before the unit is loaded or started,
    /// because it may be gone again when their owner starts. Files that have vanished already are still missed.
    /// </summary>
    /// <param name="places">All that the unit names.</param>
    public async Task ShareAsync(string unit, DataPlace[] places, CancellationToken cancel)
    {
        var around = places.SelectMany(place => place.Parents.Prepend(place)).Select(place => place.Key);
        var watched = _copies.SelectMany(copies => copies).Select(copy => copy.Data);
        var inside = watched.Where(data => places.Any(DataPlace.Parse(data).Overlaps));
        foreach (string data in around.Union(inside).Except(_copies[unit].Select(copy => copy.Data)))
        {
            if (SmallFile.TryReadText(PathOf(data))?.Split(' ') is [var stamp, var identity, Filled]
                && await _looks.LookAsync(data, cancel) is { HasFiles: true })
            {
                WriteNote(data, $"{stamp} {identity} {Running}");
            }
        }
    }

    /// <summary>A restore may rightly bring an empty directory.</summary>
    public void Forget(string data)
    {
        Starts?.Disarm(data);
        if (File.Exists(PathOf(data)))
        {
            File.Delete(PathOf(data));
            Durable.SyncNames(directory);
        }
    }

    private Phase PhaseAfterEnd(string unit) => IsStoppedByUser(unit) ? Phase.Stopped : Phase.Ended;

    private async Task NoteAsync(RecordedCopy copy, Phase phase, CancellationToken cancel)
    {
        if (await worker.LookAsync(DataPlace.Parse(copy.Data), cancel) is not { } sight)
        {
            return;
        }

        if (HasVanished(copy, sight, isUp: phase == Phase.Up))
        {
            Arm(copy, sight);
        }
        else if (phase == Phase.Up && sight.Identity is null)
        {
            // systemd makes a state directory only after it has reported the start, so the next look must try again.
            _noted.TryRemove(copy, out _);
        }
        else if (phase == Phase.Up || sight.HasFiles)
        {
            bool mustKeepFiles = phase == Phase.Stopped && !IsShared(copy);
            WriteNote(copy.Data, $"{copy.Stamp} {sight.Identity} {(mustKeepFiles ? Filled : Running)}");
            Arm(copy, sight);
        }
        else
        {
            Forget(copy.Data);
        }
    }

    /// <summary>Each run of a timer's service would otherwise wait twice for the disk.</summary>
    private void WriteNote(string data, string note)
    {
        if (SmallFile.TryReadText(PathOf(data)) != note)
        {
            Directory.CreateDirectory(directory);
            AtomicFile.WriteAllText(PathOf(data), note);
        }
    }

    private void Arm(RecordedCopy copy, PlaceSight sight)
    {
        if (sight.Path is { } path && ReadNote(copy) is ({ Length: > 0 } identity, _) && _copies[copy.Unit].Contains(copy))
        {
            Starts?.Arm(copy, identity, path);
        }
    }

    private bool HasVanished(RecordedCopy copy, PlaceSight sight, bool isUp = false)
    {
        if (sight.HasFiles || ReadNote(copy) is not ({ Length: > 0 } identity, var hadFiles))
        {
            return false;
        }

        return sight.Identity?.Matches(identity) != true || (hadFiles && !isUp && !IsShared(copy));
    }

    private (string Identity, bool HadFiles)? ReadNote(RecordedCopy copy) =>
        SmallFile.TryReadText(PathOf(copy.Data))?.Split(' ') is [var stamp, var identity, var state] && stamp == $"{copy.Stamp}"
            ? (identity, state == Filled)
            : null;

    private string PathOf(string data) => Path.Combine(directory, $"{UnitText.HashOf(data)}.seen");
}
