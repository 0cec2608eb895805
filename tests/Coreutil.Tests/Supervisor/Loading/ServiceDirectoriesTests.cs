using Coreutil.Supervisor.Machine;

namespace Coreutil.Tests.Supervisor.Loading;

// systemd.exec(5), RuntimeDirectory= and RuntimeDirectoryPreserve=. The test creates the directories in place of the executor.
public sealed class ServiceDirectoriesTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new();
    private readonly string _name = $"coreutil-{Guid.NewGuid():N}";

    public async ValueTask InitializeAsync()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can write below /run");
        await _host.BootAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (string root in (string[])["/run", "/var/lib"])
        {
            if (Directory.Exists($"{root}/{_name}"))
            {
                Directory.Delete($"{root}/{_name}", recursive: true);
            }
        }

        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData("no", false, false)]
    [InlineData("restart", true, false)]
    [InlineData("yes", true, true)]
    public async Task Runtime_directories_are_removed_with_the_service_unless_preserved(string preserve, bool isThereAfterRestart, bool isThereAfterStop)
    {
        _host.Write("a.service", $"[Service]\nExecStart=/a\nRestart=on-failure\nRestartSec=1\nRuntimeDirectory={_name}/one {_name}/two\nStateDirectory={_name}\nRuntimeDirectoryPreserve={preserve}\n");
        await _host.DoAsync("start", "a.service");

        Make();
        await _host.DoAsync("restart", "a.service");
        await _host.DieAsync("/a", Signals.Terminate);
        Assert.Equal(isThereAfterRestart, IsThere());

        // If the service ends by itself, this no longer counts as a restart.
        Make();
        await _host.ExitAsync("/a");
        Assert.Equal(isThereAfterStop, IsThere());
        await _host.DoAsync("start", "a.service");

        Make();
        await _host.ExitAsync("/a", 1);
        Assert.Equal("activating/auto-restart", await _host.StatesAsync("a.service"));
        Assert.Equal(isThereAfterRestart, IsThere());
        await _host.PassAsync(TimeSpan.FromSeconds(1));

        Make();
        await _host.DoAsync("stop", "a.service");
        await _host.DieAsync("/a", Signals.Terminate);
        Assert.Equal("inactive/dead", await _host.StatesAsync("a.service"));
        Assert.Equal(isThereAfterStop, IsThere());
        Assert.True(File.Exists($"/var/lib/{_name}/file"));
    }

    // StateDirectory=NAME:LINK once created a directory with a colon in its name.
    [Fact]
    public async Task A_directory_can_have_additional_names()
    {
        _host.Write("a.service", $"[Service]\nExecStart=/a\nStateDirectory={_name}:second {_name}:{_name}/third ../up:x {_name}:/abs\nConfigurationDirectory={_name}:no\n");
        await _host.DoAsync("start", "a.service");

        var spec = _host.Children.Find("/a").Spec;
        Assert.Equal([$"/var/lib/{_name}", $"/etc/{_name}"], spec.Directories.Select(directory => directory.Path));
        Assert.Equal([("/var/lib/second", $"/var/lib/{_name}"), ($"/var/lib/{_name}/third", $"/var/lib/{_name}")], spec.Links.Select(link => (link.Path, link.Target)));
        Assert.Contains($"STATE_DIRECTORY=/var/lib/{_name}", spec.Environment);
    }

    private void Make()
    {
        foreach (string directory in (string[])[$"/run/{_name}/one", $"/run/{_name}/two", $"/var/lib/{_name}"])
        {
            Directory.CreateDirectory(directory);
            File.WriteAllText($"{directory}/file", "");
        }
    }

    /// <summary>Both directories exist with their files, or neither exists.</summary>
    private bool IsThere()
    {
        bool isThere = File.Exists($"/run/{_name}/one/file");
        Assert.Equal((isThere, isThere, isThere), (Directory.Exists($"/run/{_name}/one"), Directory.Exists($"/run/{_name}/two"), File.Exists($"/run/{_name}/two/file")));
        return isThere;
    }
}
