using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>
/// Finds a process of a fleet unit or of our daemons that still runs a library or program which an update has replaced. needrestart leaves
/// those alone, so only a reboot brings them the update. Not thread-safe.
/// </summary>
/// <param name="listUnits">Returns the names of the fleet units, or null while they are unknown.</param>
/// <param name="root">The directory that has proc and usr.</param>
public sealed class ReplacedLibraries(Func<IEnumerable<string>?> listUnits, TimeProvider time, string root = "")
{
    private const string Deleted = " (deleted)";

    /// <summary>A search reads a file of each process, so it runs only after one of these has changed, and rarely otherwise.</summary>
    private static readonly string[] _signsOfUpdate =
    [
        "/var/lib/dpkg/status", "/etc/ld.so.cache", "/usr/bin", "/usr/sbin", "/opt/bin", "/usr/lib64", "/usr/lib/x86_64-linux-gnu",
        "/usr/lib/aarch64-linux-gnu",
    ];

    /// <summary>
    /// Elsewhere programs delete their own files, such as a library that they have unpacked, which no reboot would change.
    /// </summary>
    private static readonly string[] _installed = ["/usr/", "/lib/", "/lib64/", "/bin/", "/sbin/", "/opt/bin/"];

    private static readonly string[] _daemons = ["etcd.service", "fleet.service", "confd.service"];
    private static readonly TimeSpan _longestPause = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(1);

    private Task _look = Task.CompletedTask;
    private DateTime[] _signs = [];
    private long _searchedAt;

    // The directory in /proc of one such process.
    private volatile string? _witness;

    /// <summary>Returns the last finding if the look takes long, because a process on a hung disk blocks the readers of its maps.</summary>
    public async Task<bool> AreInUseAsync(CancellationToken cancel)
    {
        if (_look.IsCompleted)
        {
            await _look;
            _look = Task.Run(Look, cancel);
        }

        await Waiting.AnyAsync(time, _patience, cancel, _look);
        return _witness is not null;
    }

    private static bool RunsReplacedFile(string process) =>
        (SmallFile.TryReadText($"{process}/maps") ?? "").Split('\n').Any(IsReplacedCode);

    /// <summary>A line has the addresses, the rights, the offset, the device, the inode and the path (proc_pid_maps(5)).</summary>
    private static bool IsReplacedCode(string line) =>
        line.EndsWith(Deleted, StringComparison.Ordinal)
        && line.Split(' ', 6, StringSplitOptions.RemoveEmptyEntries) is [_, [_, _, 'x', _], _, _, _, var path]
        && _installed.Any(directory => path.StartsWith(directory, StringComparison.Ordinal));

    private static bool BelongsTo(string process, HashSet<string> units) =>
        (SmallFile.TryReadText($"{process}/cgroup") ?? "").Split('/', '\n').Any(units.Contains);

    private void Look()
    {
        if (listUnits() is not { } units || (_witness is { } known && RunsReplacedFile(known)))
        {
            return;
        }

        var signs = Array.ConvertAll(_signsOfUpdate, path => File.GetLastWriteTimeUtc(root + path));
        if (_witness is null && signs.SequenceEqual(_signs) && time.GetElapsedTime(_searchedAt) < _longestPause)
        {
            return;
        }

        (_signs, _searchedAt) = (signs, time.GetTimestamp());
        HashSet<string> ours = [.. units, .. _daemons];
        var processes = Directory.GetDirectories($"{root}/proc").Where(path => char.IsAsciiDigit(Path.GetFileName(path)[0]));
        _witness = processes.FirstOrDefault(process => BelongsTo(process, ours) && RunsReplacedFile(process));
    }
}
