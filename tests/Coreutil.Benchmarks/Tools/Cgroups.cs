namespace Coreutil.Benchmarks.Tools;

internal static class Cgroups
{
    /// <summary>Returns the groups with this name at the top of all hierarchies.</summary>
    public static string[] Named(string name) =>
    [
        .. Directory.GetDirectories("/sys/fs/cgroup").Append("/sys/fs/cgroup")
            .Where(hierarchy => new DirectoryInfo(hierarchy).LinkTarget is null && File.Exists($"{hierarchy}/cgroup.procs"))
            .Select(hierarchy => $"{hierarchy}/{name}")
            .Where(Directory.Exists),
    ];

    /// <summary>Removes a group with all below it, when their processes have ended.</summary>
    public static void Remove(string path)
    {
        Array.ForEach(Directory.GetDirectories(path), Remove);
        SpinWait.SpinUntil(() => File.ReadAllText($"{path}/cgroup.procs").Length == 0, Bench.Patience);
        Directory.Delete(path);
    }
}
