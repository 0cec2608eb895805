using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// Users that exist only for a service (DynamicUser=). A user ID stays with its name as long as a process runs under it or a directory of the service exists.
/// The IDs are kept in files, so that the next unitd does not give them to another service.
/// </summary>
/// <param name="directory">The directory with one file for each ID. Its lines are the name of the user, and then the directories of its services.</param>
/// <param name="users">The users of the host.</param>
public sealed class DynamicUsers(string directory, UserDatabase users)
{
    /// <summary>systemd's range of IDs for such users.</summary>
    private static readonly (uint First, uint Count) _range = (61184, 4336);

    private Dictionary<string, Entry>? _entries;

    private Dictionary<string, Entry> Entries => _entries ??= ReadAll();

    /// <summary>Returns the host's user with this name, or creates one. The same name gets the same ID, unless another name has it.</summary>
    /// <param name="name">The name of the user.</param>
    /// <param name="directories">The directories that belong to the user, even while the service is down.</param>
    /// <exception cref="IOException">All IDs are in use, or the ID cannot be saved.</exception>
    public UserEntry FindOrMake(string name, ImmutableArray<string> directories)
    {
        if (users.TryFindUser(name) is { } known)
        {
            return known;
        }

        if (!Entries.TryGetValue(name, out var entry) || directories.Except(entry.Directories).Any())
        {
            // Another service may have the same user, and other directories.
            entry = new(entry?.Id ?? FindFree(name), [.. directories.Union(entry?.Directories ?? [])]);
            Directory.CreateDirectory(directory);
            AtomicFile.Write(FileOf(entry.Id), Encoding.UTF8.GetBytes(string.Join('\n', [name, .. entry.Directories])));
            Entries[name] = entry;
        }

        return new(name, entry.Id, entry.Id, "/", "/usr/sbin/nologin");
    }

    /// <summary>Frees the ID of a service that is down, unless something still belongs to it.</summary>
    public void Release(string name)
    {
        if (Entries.TryGetValue(name, out var entry) && !entry.Directories.Any(Directory.Exists) && !ReadRunning().Contains(entry.Id))
        {
            Entries.Remove(name);
            File.Delete(FileOf(entry.Id));
        }
    }

    private uint FindFree(string name)
    {
        HashSet<uint> taken = [.. users.Ids, .. Entries.Values.Select(entry => entry.Id), .. ReadRunning()];
        uint start = BinaryPrimitives.ReadUInt32LittleEndian(LibC.Sha256(Encoding.UTF8.GetBytes(name))) % _range.Count;
        uint free = Enumerable.Range((int)start, (int)_range.Count).Select(number => _range.First + ((uint)number % _range.Count)).FirstOrDefault(id => !taken.Contains(id));
        return free != 0 ? free : throw new IOException($"no number is free for the user {name}: {_range.Count} are taken, see {directory}");
    }

    /// <summary>Reads the IDs that another unitd has given. IDs to which nothing belongs any more are free.</summary>
    private Dictionary<string, Entry> ReadAll()
    {
        var entries = new Dictionary<string, Entry>(StringComparer.Ordinal);
        string[] files = Directory.Exists(directory) ? Directory.GetFiles(directory) : [];
        var running = files.Length > 0 ? ReadRunning() : [];
        foreach (string file in files)
        {
            string[] lines = File.ReadAllText(file).Split('\n');
            if (uint.TryParse(Path.GetFileName(file), NumberStyles.None, CultureInfo.InvariantCulture, out uint id) && (lines.Skip(1).Any(Directory.Exists) || running.Contains(id)))
            {
                entries[lines[0]] = new(id, [.. lines.Skip(1)]);
            }
            else
            {
                File.Delete(file);
            }
        }

        return entries;
    }

    /// <summary>Returns the user IDs of all processes, from the "Uid:" lines of /proc/PID/status.</summary>
    private static HashSet<uint> ReadRunning() =>
    [
        .. Directory.EnumerateDirectories("/proc").Where(path => char.IsAsciiDigit(Path.GetFileName(path)[0]))
            .SelectMany(path => SmallFile.TryReadText($"{path}/status")?.Split('\n') ?? []).Where(line => line.StartsWith("Uid:", StringComparison.Ordinal))
            .SelectMany(line => line.Split('\t').Skip(1)).Select(id => uint.Parse(id, CultureInfo.InvariantCulture)),
    ];

    private string FileOf(uint id) => Path.Combine(directory, id.ToString(CultureInfo.InvariantCulture));

    private sealed record Entry(uint Id, ImmutableArray<string> Directories);
}
