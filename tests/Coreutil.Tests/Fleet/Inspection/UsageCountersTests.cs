using Coreutil.Core.Linux;
using Coreutil.Fleet.Agent.Inspection;

namespace Coreutil.Tests.Fleet.Inspection;

// The files are those of proc(5) and cgroups(7). Process 1 has the child 2. Together they have 0.2 seconds and 3 KiB.
public sealed class UsageCountersTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("usage").FullName;

    public UsageCountersTests()
    {
        Write("self/mountinfo", $"""
            30 25 0:26 / {_root}/v2 rw shared:4 - cgroup2 cgroup2 rw,nsdelegate
            31 25 0:27 /outer {_root}/cpu rw - cgroup cgroup rw,cpu,cpuacct
            32 25 0:28 / {_root}/memory rw - cgroup cgroup rw,memory
            """);
        Write("1/stat", "1 (a) b) S 0 1 1 0 -1 0 9 9 9 9 1 2 3 4 20 0");
        Write("1/smaps_rollup", "Rss:  50 kB\nPss:   1 kB\n");
        Write("1/task/1/children", "2 3 ");
        Write("2/stat", "2 (c) S 1 1 1 0 -1 0 9 9 9 9 10 0 0 0 20 0");
        Write("2/status", "VmRSS:\t 2 kB\n");
        Write("v2/libpod-c0ffee.scope/cpu.stat", "usage_usec 5000000\nuser_usec 1\n");
        Write("v2/libpod-c0ffee.scope/memory.current", "900\n");
        Write("v2/libpod-c0ffee.scope/memory.stat", "active_file 7\ninactive_file 100\n");
        Write("v2/a.service/cpu.stat", "usage_usec 6000000\n");
        Write("v2/a.service/sub/cgroup.procs", "2\n");
        Write("cpu/docker/c0ffee/cpuacct.usage", "7000000000\n");
        Write("memory/docker/c0ffee/memory.usage_in_bytes", "500\n");
        Write("memory/docker/c0ffee/memory.stat", "inactive_file 1\ntotal_inactive_file 200\n");
        Write("memory/memory.usage_in_bytes", "99999\n");
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("0::/libpod-c0ffee.scope/container", "", "c0ffee", 5, 800)]
    [InlineData("3:cpu,cpuacct:/outer/docker/c0ffee\n2:memory:/docker/c0ffee\n0::/", "", "c0ffee", 7, 300)]
    [InlineData("2:memory:/\n0::/a.service", "", "a.service", 6, 2048)]
    [InlineData("2:memory:/\n0::/", "", "a.service", 0.2, 3072)]
    [InlineData("0::/a.service", "0::/a.service", "a.service", 0.2, 3072)]
    public void A_counter_comes_from_a_cgroup_that_holds_nothing_else_or_from_the_processes(
        string membership, string ofFleetd, string mark, double seconds, long bytes)
    {
        Write("1/cgroup", membership);
        Write($"{Environment.ProcessId}/cgroup", ofFleetd);

        var counters = new UsageCounters(UsageCounters.FindOwnGroups(new ControlGroupMounts(_root), 1, mark), [1], _root);

        Assert.Equal((seconds, bytes), (counters.ReadCpuSeconds(), counters.ReadMemory()));
    }

    private void Write(string file, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName($"{_root}/{file}")!);
        File.WriteAllText($"{_root}/{file}", text);
    }
}
