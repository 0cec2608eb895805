using Coreutil.Fleet.Agent.Inspection;
using static Coreutil.Tests.Fleet.Inspection.WorkloadBench;

namespace Coreutil.Tests.Fleet.Inspection;

// What a backup would freeze. The files are those of cgroups(7), in a temporary directory.
public sealed class FreezerGroupsTests : IAsyncDisposable
{
    private readonly WorkloadBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData("0::/system.slice/a.service/main", "/v2/system.slice/a.service")]
    [InlineData("2:freezer:/a.service\n0::/a.service", "/v2/a.service")]
    [InlineData("3:cpu:/a.service\n2:freezer:/a.service\n0::/", "/freezer/a.service")]
    public async Task The_whole_group_of_the_unit_is_frozen(string membership, string group)
    {
        await _bench.StartAsync();

        Assert.Equal(group, await FindAsync(_bench.Pid, membership));
    }

    [Fact]
    public async Task A_container_is_frozen_and_not_its_client()
    {
        await _bench.StartAsync(InContainer);
        await _bench.StartDockerAsync(pid: 7);

        Assert.Equal("/v2/a.service/libpod-c0ffee", await FindAsync(7, "0::/a.service/libpod-c0ffee/container"));
    }

    [Theory]
    [InlineData("/bin/app", "has no cgroup that can be frozen")]
    [InlineData(InContainer, "cannot be paused: Docker does not answer")]
    public async Task A_running_unit_without_a_known_group_of_its_own_fails_the_backup(string command, string reason)
    {
        await _bench.StartAsync(command);

        Assert.Matches(reason, (await Assert.ThrowsAsync<IOException>(() => FindAsync(_bench.Pid, "0::/data.service"))).Message);
    }

    private Task<string?> FindAsync(int pid, string membership)
    {
        File.WriteAllText($"{Directory.CreateDirectory($"{_bench.Root}/{pid}")}/cgroup", membership);
        File.WriteAllText($"{Directory.CreateDirectory($"{_bench.Root}/self")}/mountinfo", """
            30 25 0:26 / /v2 rw - cgroup2 cgroup2 rw
            31 25 0:27 / /cpu rw - cgroup cgroup rw,cpu
            32 25 0:28 / /freezer rw - cgroup cgroup rw,freezer
            """);
        return new FreezerGroups(_bench.Workloads, _bench.Root).FindAsync(Unit, Cancel).Soon();
    }
}
