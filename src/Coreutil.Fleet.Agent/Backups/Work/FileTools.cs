using System.Globalization;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Repositories;

namespace Coreutil.Fleet.Backups.Work;

/// <param name="Bytes">The sum of the lengths of the regular files.</param>
/// <param name="Allocated">The room that a copy takes.</param>
/// <param name="Linked">The part of the bytes that further hard links repeat.</param>
internal readonly record struct Tally(long Files, long Bytes, long Allocated, long Linked);

/// <summary>Works on trees with GNU's programs, because these keep all attributes, and take names that are not UTF-8.</summary>
internal sealed class FileTools(TimeProvider time, CancellationToken cancel)
{
    /// <summary>Begins the name of each earlier copy in <see cref="SideOf"/>.</summary>
    public const string AsidePrefix = "old-";

    public const string SideName = ".fleet-data";
    private const int BlockSize = 512;
    private const int MostLinks = 40;

    private static readonly TimeSpan _statDeadline = TimeSpan.FromMinutes(10);

    /// <summary>Enough for a copy of many terabytes.</summary>
    private static readonly TimeSpan _treeDeadline = TimeSpan.FromDays(7);

    /// <summary>Returns the directory for the scratch files and earlier copies of some data. It is on the same disk.</summary>
    public static string SideOf(string path) => Path.Combine(Path.GetDirectoryName(path)!, SideName, Path.GetFileName(path));

    /// <summary>Returns the earlier copies that restores and moves have set aside.</summary>
    public static string[] ListAside(string path) =>
        Directory.Exists(SideOf(path)) ? [.. Directory.GetFileSystemEntries(SideOf(path), $"{AsidePrefix}*").Order()] : [];

    /// <summary>True also for the directory itself.</summary>
    public static bool IsIn(string path, string directory) => $"{path}/".StartsWith($"{directory.TrimEnd('/')}/", StringComparison.Ordinal);

    /// <summary>The link to a disk that is not mounted counts as missing.</summary>
    public static bool Exists(string? path) => Path.Exists(path) && Path.Exists(File.ResolveLinkTarget(path, true)?.FullName ?? path);

    /// <summary>
    /// False for a missing path, for the top of an empty disk, and for a tree of empty directories. A unit manager creates such a tree
    /// before each start, for <c>StateDirectory=db db/wal</c>.
    /// </summary>
    public static bool HasFiles(string path) => Directory.Exists(path)
        ? new DirectoryInfo(path).EnumerateFileSystemInfos().Any(entry => entry.Name != "lost+found" && IsOrHasFile(entry))
        : File.Exists(path);

    /// <summary>Returns why the disk of the first path cannot take further bytes, or null.</summary>
    public static string? FindLackOfRoom(string[] paths, long bytes)
    {
        string? lack = Room.FindLack(SideOf(paths[0]), bytes);
        string aside = string.Join(' ', paths.SelectMany(ListAside));
        return lack is null || aside.Length == 0 ? lack : $"{lack}, as by deleting the files that were set aside in {aside}";
    }

    public static MountEntry? MountOf(string path) =>
        MountEntry.Read().Where(mount => mount.Contains(path)).OrderBy(mount => mount.Point.Length).LastOrDefault();

    /// <summary>Returns why a restore cannot rename the path, or null.</summary>
    public static string? WhyFixed(string path)
    {
        var points = MountEntry.Read().Select(entry => entry.Point);
        return points.FirstOrDefault(point => IsIn(point, path)) is { } mount
            ? $"{mount} is a mount point, so a restore cannot replace it: mount the disk above the data"
            : null;
    }

    /// <summary>restic would save only the link that <c>DynamicUser=</c> makes. Another user's link could lead root anywhere.</summary>
    public async Task<string> ResolveAsync(string path, int links = 0)
    {
        if (Path.GetDirectoryName(path) is not { } parent)
        {
            return path;
        }

        string directory = await ResolveAsync(parent, links);
        string whole = Path.Combine(directory, Path.GetFileName(path));
        if (new FileInfo(whole).LinkTarget is not { } target)
        {
            return whole;
        }

        await RequireOwnAsync(whole);
        return links < MostLinks
            ? await ResolveAsync(Path.TrimEndingDirectorySeparator(Path.GetFullPath(target, directory)), links + 1)
            : throw new IOException($"the link {whole} is part of a loop");
    }

    /// <summary>Creates <see cref="SideOf"/>. Only its owner can enter it, because the IDs of dynamic users are reused.</summary>
    public async Task<string> CreateSideAsync(string path)
    {
        string side = SideOf(path);
        Disk.CreatePublic(Path.GetDirectoryName(path)!);
        await RequireOwnAsync(Directory.CreateDirectory(Path.GetDirectoryName(side)!, Disk.Private).FullName);
        return Directory.CreateDirectory(side).FullName;
    }

    public async Task<Tally> CountAsync(string path)
    {
        var sum = default(Tally);
        var linked = new HashSet<string>();
        await FindAsync([path, "-printf", @"%y %s %b %n %D:%i\0"], Add);
        return sum;

        void Add(string line)
        {
            string[] words = line.Split(' ');
            int files = words[0] == "f" ? 1 : 0;
            long bytes = files * long.Parse(words[1], CultureInfo.InvariantCulture);
            long room = BlockSize * long.Parse(words[2], CultureInfo.InvariantCulture);
            bool isRepeated = files == 1 && words[3] != "1" && !linked.Add(words[4]);
            sum = sum with { Files = sum.Files + files, Bytes = sum.Bytes + bytes };
            sum = isRepeated ? sum with { Linked = sum.Linked + bytes } : sum with { Allocated = sum.Allocated + room };
        }
    }

    /// <summary>Runs find on a tree whose entries may vanish meanwhile.</summary>
    /// <param name="onRecord">Gets each piece of the output before a NUL. One character stands for one byte, so any name is exact.</param>
    public async Task FindAsync(string[] arguments, Action<string> onRecord)
    {
        bool hasFailed = false;
        try
        {
            await new Tool("find", _treeDeadline, time) { NoteError = IsFailure }.StreamAsync(arguments, ReadAsync, cancel);
        }
        catch (ToolException failure) when (failure.ExitCode == 1 && !hasFailed)
        {
            // All that still exists was listed.
        }

        bool IsFailure(string line) => hasFailed |= !line.EndsWith("No such file or directory", StringComparison.Ordinal);

        async Task ReadAsync(StreamReader output, CancellationToken stop)
        {
            byte[] buffer = new byte[32 << 10];
            string rest = "";
            while (await output.BaseStream.ReadAsync(buffer, stop) is > 0 and var length)
            {
                string[] records = (rest + Encoding.Latin1.GetString(buffer, 0, length)).Split('\0');
                Array.ForEach(records[..^1], onRecord);
                rest = records[^1];
            }
        }
    }

    /// <summary>Turns a record of <see cref="FindAsync"/> into a text. Bytes that are not UTF-8 become U+FFFD.</summary>
    public static string TextOf(string record) => Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(record));

    /// <summary>Returns the symbolic links of a tree, by their relative paths.</summary>
    public async Task<(string Name, string Target)[]> ListLinksAsync(string path)
    {
        var records = new List<string>();
        await FindAsync([path, "-type", "l", "-printf", @"%P\0%l\0"], record => records.Add(TextOf(record)));
        return [.. records.Chunk(2).Select(pair => (pair[0], pair[1]))];
    }

    /// <summary>Runs a command in a directory, with names from <see cref="FindAsync"/> as its last arguments.</summary>
    /// <param name="written">A path on the disk that must not fill up.</param>
    public Task RunForAsync(List<string> names, string directory, string written, params string[] command)
    {
        var tool = WritingTo("xargs", written) with { Directory = directory, Input = Encoding.Latin1.GetBytes(string.Join('\0', names)) };
        return names.Count == 0 ? Task.CompletedTask : tool.RunAsync(["-0", .. command, "--"], cancel);
    }

    /// <summary>Returns an entry that has changed since the time, or null. It ignores the stamps of a clock that was ahead.</summary>
    public async Task<string?> FindChangedAsync(string[] paths, DateTimeOffset since)
    {
        string[] span = ["-newerct", Stamp(since), "!", "-newerct", Stamp(time.GetUtcNow().AddMinutes(1))];
        return await RunAsync("find", [.. paths, "-type", "f,d", .. span, "-print", "-quit"]) is [_, ..] changed ? changed : null;

        static string Stamp(DateTimeOffset moment) => moment.ToString("O", CultureInfo.InvariantCulture);
    }

    /// <summary>True if a file was born before the time, or may be. Hidden files do not count, because <c>rm *</c> spares them.</summary>
    public async Task<bool> HasOlderFileAsync(string[] paths, DateTimeOffset moment)
    {
        double limit = (moment - DateTimeOffset.UnixEpoch).TotalSeconds;
        string[] arguments = [.. paths, "-type", "f", "!", "-name", ".*", "-exec", "stat", "-c", "%.9W", "{}", "+"];
        bool isFound = false;
        try
        {
            await new Tool("find", _treeDeadline, time).RunAsync(arguments, Note, cancel);
        }
        catch (ToolException)
        {
            // The running unit has deleted a file meanwhile. The others were listed.
        }

        return isFound;

        void Note(string birth) => isFound |= !double.TryParse(birth, CultureInfo.InvariantCulture, out double born) || born <= limit;
    }

    public Task CopyAsync(string from, string to) => WritingTo("cp", to).RunAsync(["-aT", "--reflink=auto", from, to], cancel);

    /// <summary>Renames a tree, or copies it to another disk.</summary>
    public async Task MoveAsync(string from, string to)
    {
        if ((await StatAsync("-c", "%d", from, Path.GetDirectoryName(to)!)).Split('\n').Distinct().Count() > 1)
        {
            Room.Require(to, (await CountAsync(from)).Allocated);
        }

        await WritingTo("mv", to).RunAsync(["-T", from, to], cancel);
    }

    /// <summary>Removes entries of <see cref="SideOf"/>.</summary>
    public async Task RemoveBesideAsync(string path, params string[] names)
    {
        string side = SideOf(path);
        if (names.Select(name => Path.Combine(side, name)).Where(Path.Exists).ToArray() is [_, ..] present)
        {
            await RequireOwnAsync(Path.GetDirectoryName(side)!);
            await RemoveAsync(present);
        }
    }

    public async Task RemoveAsync(params string[] paths)
    {
        // Only root can empty a read-only directory.
        if (!Environment.IsPrivilegedProcess)
        {
            await RunAsync("chmod", ["-R", "u+rwX", .. paths]);
        }

        await RunAsync("rm", ["-rf", "--one-file-system", .. paths]);
    }

    public Task<string> RunAsync(string program, params string[] arguments) =>
        new Tool(program, _treeDeadline, time).RunAsync(arguments, cancel);

    /// <summary>A link counts as a file, and so does a directory that cannot be listed.</summary>
    private static bool IsOrHasFile(FileSystemInfo entry)
    {
        try
        {
            return entry is not DirectoryInfo { LinkTarget: null } directory || directory.EnumerateFileSystemInfos().Any(IsOrHasFile);
        }
        catch (Exception unlisted) when (Disk.IsFailure(unlisted))
        {
            return true;
        }
    }

    private Task<string> StatAsync(params string[] arguments) => new Tool("stat", _statDeadline, time).RunAsync(arguments, cancel);

    private Tool WritingTo(string program, string path) =>
        new(program, _treeDeadline, time) { Guard = _ => Room.FindDanger(Path.GetDirectoryName(path)!) };

    private async Task RequireOwnAsync(string path)
    {
        string owner = await StatAsync("-c", "%u", path);
        if (owner != "0" && owner != $"{LibC.GetUser()}")
        {
            throw new IOException($"{path} belongs to the user {owner}, so fleet does not trust it: check it, and give it to root");
        }
    }
}
