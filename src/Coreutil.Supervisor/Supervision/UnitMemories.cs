using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Supervisor.State;
using Coreutil.Supervisor.Units;

namespace Coreutil.Supervisor.Supervision;

/// <summary>
/// The files from which the next supervisor restores the units, after a crash and after an upgrade. There is one file for each unit. It is written whenever the unit
/// has changed.
/// </summary>
/// <param name="directory">The directory of the files.</param>
/// <param name="boot">This run of the machine.</param>
/// <param name="remember">Returns what to save of a unit. Returns null if the unit's file is to be deleted.</param>
/// <param name="log">Gets a line for each file that cannot be written or read.</param>
internal sealed class UnitMemories(string directory, string boot, Func<SupervisedUnit, UnitMemory?> remember, Action<string> log)
{
    private const string Suffix = ".json";

    private readonly Dictionary<string, byte[]> _written = new(StringComparer.Ordinal);
    private readonly HashSet<SupervisedUnit> _changed = [];
    private readonly HashSet<SupervisedUnit> _unsaved = [];

    /// <summary>Marks units that have changed.</summary>
    public void Note(IEnumerable<SupervisedUnit> units) => _changed.UnionWith(units);

    /// <summary>Marks the units again that could not be written.</summary>
    public void NoteUnsaved() => _changed.UnionWith(_unsaved);

    /// <summary>Writes the marked units. Returns false if some unit could not be written yet, for example because the disk is full.</summary>
    public bool TryWrite()
    {
        foreach (var unit in _changed)
        {
            try
            {
                Write(unit);
                if (_unsaved.Remove(unit) && _unsaved.Count == 0)
                {
                    log("the states of all units are written again");
                }
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                if (_unsaved.Count == 0)
                {
                    log($"cannot write the state of {unit.Name}: {failure.Message}. The unit keeps running, but unitd would lose track of it after a crash. Free some disk space");
                }

                _unsaved.Add(unit);
            }
        }

        _changed.Clear();
        return _unsaved.Count == 0;
    }

    /// <summary>Deletes the file of a unit that is gone.</summary>
    public void Forget(SupervisedUnit unit)
    {
        _changed.Remove(unit);
        _unsaved.Remove(unit);
        Delete(unit.Name);
    }

    /// <summary>Removes the job from the file of a unit. The rest stays as it was written last.</summary>
    public void ForgetJob(string unit)
    {
        try
        {
            if (Read(PathOf(unit)) is { } saved)
            {
                AtomicFile.WriteForThisBoot(PathOf(unit), Serialize(saved.Unit with { Job = null }));
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            log($"cannot write the state of {unit}: {failure.Message}");
        }
    }

    /// <summary>Returns the units that another supervisor saved in this boot. The memory is null if the file cannot be read. Files of other boots are deleted.</summary>
    public (string Name, UnitMemory? Memory)[] ReadAll()
    {
        var units = new List<(string, UnitMemory?)>();
        foreach (string path in Directory.GetFiles(directory, $"*{Suffix}").Order(StringComparer.Ordinal))
        {
            string name = Path.GetFileName(path)[..^Suffix.Length];
            var saved = Read(path);
            if (saved is null || saved.Boot == boot)
            {
                units.Add((name, saved?.Unit));
            }

            if (saved?.Boot == boot)
            {
                _written[name] = [];
            }
            else
            {
                File.Delete(path);
            }
        }

        return [.. units];
    }

    private SavedUnit? Read(string path)
    {
        try
        {
            return JsonSerializer.Deserialize(File.ReadAllBytes(path), UnitMemoryJson.Default.SavedUnit) is { Unit: not null } saved ? saved : null;
        }
        catch (JsonException unreadable)
        {
            log($"cannot read the state in {path}: {unreadable.Message}");
            return null;
        }
    }

    private void Write(SupervisedUnit unit)
    {
        if (remember(unit) is not { } memory)
        {
            Delete(unit.Name);
            return;
        }

        byte[] bytes = Serialize(memory);
        if (!_written.TryGetValue(unit.Name, out byte[]? before) || !bytes.AsSpan().SequenceEqual(before))
        {
            AtomicFile.WriteForThisBoot(PathOf(unit.Name), bytes);
            _written[unit.Name] = bytes;
        }
    }

    private byte[] Serialize(UnitMemory memory) => JsonSerializer.SerializeToUtf8Bytes(new SavedUnit(boot, memory), UnitMemoryJson.Default.SavedUnit);

    private void Delete(string unit)
    {
        if (_written.Remove(unit))
        {
            File.Delete(PathOf(unit));
        }
    }

    private string PathOf(string unit) => Path.Combine(directory, $"{unit}{Suffix}");
}
