using System.Globalization;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Repositories;

namespace Coreutil.Fleet.Backups.Work;

/// <param name="Bytes">The sum of the lengths of the regular files.</param>
/// <param name="Allocated">The room that a copy takes.</param>
internal readonly record struct Tally(long Files, long Bytes, long Allocated);

/// <summary>Works on trees with GNU's programs, because these keep all attributes, and take names that are not UTF-8.</summary>
internal sealed class FileTools(TimeProvider time, CancellationToken cancel)
{
    private const int BlockSize = 512;
    private const int MostLinks = 40;

    /// <summary>Returns the directory for the scratch files and earlier copies of some data. It is on the same disk.</summary>
    public static string SideOf(string path) => Path.Combine(Path.GetDirectoryName(path)!, ".fleet-data", Path.GetFileName(path));

    /// <summary>Returns why a restore cannot rename the path, or null.</summary>
    public static string? WhyFixed(string path)
    {
        var points = MountEntry.Read().Select(entry => entry.Point);
        return points.FirstOrDefault(point => $"{point}/".StartsWith($"{path}/", StringComparison.Ordinal)) is { } mount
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

    /// <summary>The result outlasts a rename and a reboot, but not a deletion. It is null if the path does not exist.</summary>
    public async Task<string?> IdentifyAsync(string path)
    {
        if (!Path.Exists(path))
        {
            return null;
        }

        // An overlay numbers its directories anew at each mount, so the inode counts only on a file system without times of birth.
        string[] words = (await RunAsync("stat", "-c", "%i %.9W", path)).Split(' ');
        var (inode, birth) = (words[0], words[1]);
        return birth.StartsWith('0') ? inode : birth;
    }

    public async Task<Tally> CountAsync(string path)
    {
        var sum = default(Tally);
        await new Tool("find", time).RunAsync([path, "-ignore_readdir_race", "-printf", @"%y %s %b\n"], Add, cancel);
        return sum;

        void Add(string line)
        {
            string[] words = line.Split(' ');
            int files = words[0] == "f" ? 1 : 0;
            long bytes = files * long.Parse(words[1], CultureInfo.InvariantCulture);
            long blocks = long.Parse(words[2], CultureInfo.InvariantCulture);
            sum = new(sum.Files + files, sum.Bytes + bytes, sum.Allocated + (BlockSize * blocks));
        }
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
            await new Tool("find", time).RunAsync(arguments, Note, cancel);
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
    public async Task MoveAsync(string from, string to, long bytes)
    {
        if ((await RunAsync("stat", "-c", "%d", from, Path.GetDirectoryName(to)!)).Split('\n').Distinct().Count() > 1)
        {
            Room.Require(to, bytes);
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

            // Only root can empty a read-only directory.
            if (!Environment.IsPrivilegedProcess)
            {
                await RunAsync("chmod", ["-R", "u+rwX", .. present]);
            }

            await RunAsync("rm", ["-rf", "--one-file-system", .. present]);
        }
    }

    private Tool WritingTo(string program, string path) =>
        new(program, time) { Guard = _ => Room.FindDanger(Path.GetDirectoryName(path)!) };

    private async Task RequireOwnAsync(string path)
    {
        string owner = await RunAsync("stat", "-c", "%u", path);
        if (owner != "0" && owner != $"{LibC.GetUser()}")
        {
            throw new IOException($"{path} belongs to the user {owner}, so fleet does not trust it: check it, and give it to root");
        }
    }

    private Task<string> RunAsync(string program, params string[] arguments) => new Tool(program, time).RunAsync(arguments, cancel);
}
