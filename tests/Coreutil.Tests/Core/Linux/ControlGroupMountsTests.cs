using Coreutil.Core.Linux;

namespace Coreutil.Tests.Core.Linux;

// cgroups(7). A container sees only the part of the hierarchy below /box.
public sealed class ControlGroupMountsTests : IDisposable
{
    private readonly string _proc = Directory.CreateTempSubdirectory("proc-").FullName;

    public void Dispose() => Directory.Delete(_proc, recursive: true);

    [Theory]
    [InlineData("0::/box/web", "/my groups/web")]
    [InlineData("0::/box", "/my groups")]
    [InlineData("0::/box2/web", null)]
    [InlineData("1:memory:/box/web", null)]
    public void A_group_has_a_directory_only_below_a_mount_of_its_hierarchy(string group, string? directory)
    {
        Directory.CreateDirectory($"{_proc}/self");
        Directory.CreateDirectory($"{_proc}/7");
        File.WriteAllText($"{_proc}/self/mountinfo", @"30 20 0:26 /box /my\040groups rw shared:4 - cgroup2 cgroup2 rw");
        File.WriteAllText($"{_proc}/7/cgroup", group);

        Assert.Equal(directory, new ControlGroupMounts(_proc).GroupsOf(7).SingleOrDefault()?.Directory);
    }

    [Fact]
    public void A_group_that_has_vanished_has_no_processes() => Assert.Empty(new ControlGroup("", $"{_proc}/gone").ReadProcesses());

    // A link to nothing is listed and cannot be read, like the file of a group that was removed in between.
    [Fact]
    public void A_subgroup_that_vanishes_during_the_read_hides_no_other_process()
    {
        Directory.CreateDirectory($"{_proc}/gone");
        File.CreateSymbolicLink($"{_proc}/gone/cgroup.procs", $"{_proc}/nothing");
        File.WriteAllText($"{_proc}/cgroup.procs", "7\n");

        Assert.Equal([7], new ControlGroup("", _proc).ReadProcesses());
    }
}
