using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Supplies;

namespace Coreutil.Fleet.Backups;

/// <summary>
/// Extends the <see cref="VanishGuard"/> to the starts of the unit manager, as for <c>Restart=</c> or a timer. Each loaded strict service
/// runs <see cref="FindVanished"/> before its own commands, so this works without fleetd too.
/// <para>
/// Each unit has a folder with a file for each guarded directory. A refusal leaves a mark there, from which fleetd learns that the unit
/// waits for its data. All of it can be made again, so nothing waits for the disk.
/// </para>
/// </summary>
/// <param name="program">The path of this program.</param>
public sealed class StartGuard(string directory, string program)
{
    private const string Extension = ".guard";
    private const string HeldName = "held";
    private const string StartedName = "started";

    private HashSet<string> _units = [];
    private HashSet<RecordedCopy>? _copies;

    public static string DirectoryIn(string stateDirectory) => Path.GetFullPath(Path.Combine(stateDirectory, "data", "guards"));

    /// <summary>Runs before a start. Returns why that must fail, or null.</summary>
    public static string? FindVanished(string folder)
    {
        string? path = ListGuards(folder).Select(ReadVanished).FirstOrDefault(one => one is not null);
        try
        {
            SetHeld(folder, isHeld: path is not null);
            File.WriteAllBytes(Path.Combine(folder, StartedName), []);
        }
        catch (Exception failure) when (Disk.IsFailure(failure))
        {
            // The verdict also holds on a disk that is full or read-only.
        }

        return path is null ? null : $"{path} had files, but is now missing or another, empty directory: see 'fleetctl status'";
    }

    /// <summary>Returns the command that the loaded file of the unit runs first. Such files outlast an upgrade, so it must stay.</summary>
    public string CommandOf(string unit) => $"+@{LoadedText.Quote(program)} coreutil data-task --thaw {LoadedText.Quote(FolderOf(unit))}";

    public void CreateFolder(string unit) => Directory.CreateDirectory(FolderOf(unit));

    /// <summary>Removes the guards of other copies, and the folders of other units. Only the agent's loop calls it.</summary>
    public void RemoveAllExcept(HashSet<string> units, HashSet<RecordedCopy> copies)
    {
        if (_copies?.SetEquals(copies) == true && _units.SetEquals(units))
        {
            return;
        }

        var wanted = copies.Select(PathOf).ToHashSet(StringComparer.Ordinal);
        foreach (string folder in ListFolders(directory))
        {
            if (units.Contains(Path.GetFileName(folder)))
            {
                Array.ForEach([.. ListGuards(folder).Except(wanted)], File.Delete);
            }
            else
            {
                Directory.Delete(folder, recursive: true);
            }
        }

        (_units, _copies) = (units, copies);
    }

    public void Arm(RecordedCopy copy, string identity, string path)
    {
        string text = $"{identity}\n{path}";
        if (SmallFile.TryReadText(PathOf(copy)) != text)
        {
            CreateFolder(copy.Unit);
            AtomicFile.WriteForThisBoot(PathOf(copy), Encoding.UTF8.GetBytes(text));
        }
    }

    public void Disarm(string data)
    {
        foreach (string folder in ListFolders(directory))
        {
            Array.ForEach(Directory.GetFiles(folder, $"{UnitText.HashOf(data)}-*{Extension}"), File.Delete);
        }
    }

    /// <summary>True if the last start of the unit was refused.</summary>
    public bool IsHeld(string unit) => File.Exists(Path.Combine(FolderOf(unit), HeldName));

    /// <summary>True if the unit was started since the last call. A short run may begin and end between two looks at its state.</summary>
    public bool TakeStart(string unit)
    {
        string mark = Path.Combine(FolderOf(unit), StartedName);
        if (!File.Exists(mark))
        {
            return false;
        }

        File.Delete(mark);
        return true;
    }

    public void Release(string unit) => SetHeld(FolderOf(unit), isHeld: false);

    private static string[] ListGuards(string folder) => Directory.Exists(folder) ? Directory.GetFiles(folder, $"*{Extension}") : [];

    /// <summary>The same directory may be empty, because only a user's start knows that no program has run since it had files.</summary>
    private static string? ReadVanished(string guard)
    {
        if (SmallFile.TryReadText(guard)?.Split('\n', 2) is not [var identity, ['/', ..] path])
        {
            return null;
        }

        bool isThere = FileTools.Exists(path) && (FileTools.HasFiles(path) || PlaceIdentity.Of(path)?.Matches(identity) == true);
        return isThere ? null : path;
    }

    private static void SetHeld(string folder, bool isHeld)
    {
        string mark = Path.Combine(folder, HeldName);
        if (isHeld)
        {
            File.WriteAllBytes(mark, []);
        }
        else if (File.Exists(mark))
        {
            File.Delete(mark);
        }
    }

    private static string[] ListFolders(string directory) => Directory.Exists(directory) ? Directory.GetDirectories(directory) : [];

    private string FolderOf(string unit) => Path.Combine(directory, unit);

    private string PathOf(RecordedCopy copy) => Path.Combine(FolderOf(copy.Unit), $"{UnitText.HashOf(copy.Data)}-{copy.Stamp}{Extension}");
}
