namespace Coreutil.FunctionalTests;

/// <summary>A cgroup without swap, in which the kernel kills above a limit.</summary>
internal sealed class MemoryCgroup : IDisposable
{
    public MemoryCgroup(long bytes)
    {
        bool isUnified = File.Exists("/sys/fs/cgroup/cgroup.controllers");
        Directory = $"/sys/fs/cgroup/{(isUnified ? "" : "memory/")}coreutil-soak-{Guid.NewGuid():N}";
        System.IO.Directory.CreateDirectory(Directory);
        File.WriteAllText($"{Directory}/{(isUnified ? "memory.max" : "memory.limit_in_bytes")}", $"{bytes}");
        string swap = $"{Directory}/{(isUnified ? "memory.swap.max" : "memory.swappiness")}";
        if (File.Exists(swap))
        {
            File.WriteAllText(swap, "0");
        }
    }

    public string Directory { get; }

    public void Dispose()
    {
        string[] inner = System.IO.Directory.GetDirectories(Directory, "*", SearchOption.AllDirectories);
        Array.ForEach([.. inner.OrderDescending(), Directory], System.IO.Directory.Delete);
    }
}
