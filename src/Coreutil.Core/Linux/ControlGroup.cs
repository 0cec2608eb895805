using System.Globalization;

namespace Coreutil.Core.Linux;

/// <summary>The cgroup of a process in one hierarchy (cgroups(7)).</summary>
/// <param name="Controllers">As in /proc/PID/cgroup, such as <c>cpu,cpuacct</c>. Empty for cgroup v2.</param>
/// <param name="Directory">Where this process sees the group.</param>
public sealed record ControlGroup(string Controllers, string Directory)
{
    public string ProcessesFile => Path.Combine(Directory, "cgroup.procs");

    public string? Read(string file) => SmallFile.TryReadText(Path.Combine(Directory, file));

    /// <summary>Returns the processes of the group and of its subgroups, or none if the group has vanished.</summary>
    public int[] ReadProcesses()
    {
        try
        {
            var files = System.IO.Directory.EnumerateFiles(Directory, "cgroup.procs", SearchOption.AllDirectories);
            var lines = files.SelectMany(file => SmallFile.TryReadText(file)?.Split('\n', StringSplitOptions.RemoveEmptyEntries) ?? []);
            return [.. lines.Select(line => int.Parse(line, CultureInfo.InvariantCulture))];
        }
        catch (IOException)
        {
            return [];
        }
    }
}
