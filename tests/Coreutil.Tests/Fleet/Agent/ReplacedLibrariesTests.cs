using Coreutil.Fleet.Agent.Inspection;

namespace Coreutil.Tests.Fleet.Agent;

// docs/reference/failover.md, "Reboots". RentedServerTests replaces a real library.
public sealed class ReplacedLibrariesTests : IDisposable
{
    private const string OldLibc = "r-xp 00026000 fe:00 77     /usr/lib/libc.so.6 (deleted)";

    private readonly string _root = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly SteppedTime _time = new();
    private readonly ReplacedLibraries _libraries;

    public ReplacedLibrariesTests()
    {
        Directory.CreateDirectory($"{_root}/proc/self");
        _libraries = new(() => ["web@1.service"], _time, _root);
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("system-web.slice/web@1.service", OldLibc, true)]
    [InlineData("web@1.service/payload", OldLibc, true)]
    [InlineData("etcd.service", "r-xp 00000000 fe:00 78     /opt/bin/coreutil (deleted)", true)]
    [InlineData("cron.service", OldLibc, false)]
    [InlineData("web@1.service", "r-xp 00026000 fe:00 77     /usr/lib/libc.so.6", false)]
    [InlineData("web@1.service", "r--p 00000000 fe:00 79     /usr/lib/locale/locale-archive (deleted)", false)]
    [InlineData("web@1.service", "r-xp 00000000 fe:00 80     /tmp/jna1.so (deleted)", false)]
    [InlineData("web@1.service", "r-xp 00000000 fe:00 81     /var/lib/fleet/docker-attach (deleted)", false)]
    public async Task Only_replaced_code_of_the_system_in_our_units_counts(string group, string mapping, bool isInUse)
    {
        Run(group, mapping);

        Assert.Equal(isInUse, await LookAsync());
    }

    [Fact]
    public async Task A_search_follows_each_update_and_the_finding_ends_with_its_process()
    {
        Assert.False(await LookAsync());
        Run("web@1.service", OldLibc);
        Assert.False(await LookAsync());

        Directory.CreateDirectory($"{_root}/usr/bin");
        Assert.True(await LookAsync());

        Directory.Delete($"{_root}/proc/7", recursive: true);
        Assert.False(await LookAsync());

        Run("web@1.service", OldLibc);
        _time.Advance(TimeSpan.FromMinutes(10));
        Assert.True(await LookAsync());
    }

    private Task<bool> LookAsync() => _libraries.AreInUseAsync(TestContext.Current.CancellationToken);

    private void Run(string group, string mapping)
    {
        Directory.CreateDirectory($"{_root}/proc/7");
        File.WriteAllText($"{_root}/proc/7/cgroup", $"0::/system.slice/{group}\n");
        File.WriteAllText($"{_root}/proc/7/maps", $"7f00-7f10 {mapping}\n");
    }
}
