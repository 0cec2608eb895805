using System.Collections.Immutable;
using System.Globalization;
using Coreutil.CloudInit;
using Coreutil.Core.Linux;
using Coreutil.Tests.Supervisor;

namespace Coreutil.Tests.CloudInit;

public sealed class MachineSetupTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("image").FullName;
    private readonly List<string> _programs = [];
    private readonly StringWriter _log = new(CultureInfo.InvariantCulture);
    private int _exitCode;

    public void Dispose()
    {
        Directory.Delete(_root, recursive: true);
        _log.Dispose();
    }

    // On many systems /var/run is a link to /run. In an image it must lead to the /run of the image.
    [Fact]
    public async Task Links_of_an_image_lead_to_files_of_the_image()
    {
        Directory.CreateDirectory(_root + "/var");
        File.CreateSymbolicLink(_root + "/var/run", "/../run/./now");
        File.CreateSymbolicLink(_root + "/etc", "var/run/../etc");

        Assert.True(await ApplyAsync(new() { Files = [new() { Path = "/var/run/a", Content = [1] }, new() { Path = "/etc/b" }] }));

        Assert.Equal([1], await File.ReadAllBytesAsync(_root + "/run/now/a", TestContext.Current.CancellationToken));
        Assert.True(File.Exists(_root + "/run/etc/b"));
    }

    [Fact]
    public async Task A_link_of_an_image_copies_no_file_of_the_host()
    {
        Directory.CreateDirectory(_root + "/etc/coreos");
        File.CreateSymbolicLink(_root + "/etc/coreos/update.conf", "/etc/passwd");

        Assert.True(await ApplyAsync(CloudConfigs.Read("coreos: {update: {group: beta}}").Config));

        Assert.Equal("GROUP=beta\n", await File.ReadAllTextAsync(_root + "/etc/coreos/update.conf", TestContext.Current.CancellationToken));
    }

    [Theory]
    [InlineData("enable: true", true)]
    [InlineData("command: start", false)]
    public async Task The_settings_of_etcd_survive_a_boot_that_starts_it(string fleet, bool isLasting)
    {
        Assert.True(await ApplyAsync(CloudConfigs.Read($"coreos: {{etcd: {{name: n}}, units: [{{name: fleet.service, {fleet}}}]}}").Config));

        Assert.Equal(isLasting, File.Exists(_root + "/etc/systemd/system/etcd.service.d/19-cloudinit.conf"));
    }

    [Fact]
    public async Task A_later_text_replaces_the_settings_that_survive_a_boot()
    {
        Assert.True(await ApplyAsync(CloudConfigs.Read("coreos: {fleet: {metadata: a=b}, units: [{name: fleet.socket, enable: true}]}").Config));
        Assert.True(await ApplyAsync(CloudConfigs.Read("coreos: {fleet: {verbosity: 1}}").Config));

        Assert.Equal(
            "[Service]\nEnvironment=\"FLEET_VERBOSITY=1\"\n",
            await File.ReadAllTextAsync(_root + "/etc/systemd/system/fleet.service.d/19-cloudinit.conf", TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task A_link_at_the_place_of_a_file_is_replaced()
    {
        File.CreateSymbolicLink(_root + "/a", "/elsewhere");

        Assert.True(await ApplyAsync(new() { Files = [new() { Path = "/a" }] }));

        Assert.Null(new FileInfo(_root + "/a").LinkTarget);
    }

    [Fact]
    public async Task Links_in_a_circle_are_an_error_of_their_file_only()
    {
        File.CreateSymbolicLink(_root + "/a", "/a");

        Assert.False(await ApplyAsync(new() { Files = [new() { Path = "/a/x" }, new() { Path = "/b" }] }));

        Assert.True(File.Exists(_root + "/b"));
        Assert.Contains("file /a/x: /a: too many levels of symbolic links", _log.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_unit_of_an_image_is_enabled_there_and_not_started()
    {
        Assert.True(await ApplyAsync(new() { Units = [new() { Name = "a.service", Content = "x", IsEnabled = true, Command = "start", DropIns = [("1.conf", "y")] }] }));

        Assert.Equal($"systemctl --root={_root}/ enable --force a.service", Assert.Single(_programs));
        Assert.Equal("x", await File.ReadAllTextAsync(_root + "/etc/systemd/system/a.service", TestContext.Current.CancellationToken));
        Assert.Equal("y", await File.ReadAllTextAsync(_root + "/etc/systemd/system/a.service.d/1.conf", TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task A_unit_stays_masked_until_a_later_configuration_uses_it()
    {
        string file = _root + "/run/systemd/system/a.service";

        await ApplyAsync(new() { Units = [new() { Name = "a.service", IsRuntime = true, IsMasked = true }] });
        Assert.Equal("/dev/null", new FileInfo(file).LinkTarget);

        await ApplyAsync(new() { Units = [new() { Name = "a.service", IsRuntime = true }] });
        Assert.Null(new FileInfo(file).LinkTarget);
    }

    [Fact]
    public async Task An_optional_unit_is_changed_only_if_it_is_installed()
    {
        var config = new CloudConfig { Units = [new() { Name = "a.service", IsOptional = true, IsEnabled = true }] };
        await ApplyAsync(config);
        Assert.Empty(_programs);

        Directory.CreateDirectory(_root + "/usr/lib/systemd/system");
        await File.WriteAllTextAsync(_root + "/usr/lib/systemd/system/a.service", "", TestContext.Current.CancellationToken);
        await ApplyAsync(config);
        Assert.Single(_programs);
    }

    [Fact]
    public async Task A_user_that_cannot_be_created_is_reported_and_the_host_still_gets_its_name()
    {
        _exitCode = 9;

        Assert.False(await ApplyAsync(new() { Hostname = "n1", Users = [new() { Name = "ann" }], ManagesHosts = true }));

        Assert.Contains("user ann: useradd ended with exit code 9", _log.ToString(), StringComparison.Ordinal);
        Assert.Equal("127.0.0.1 localhost\n::1 localhost\n127.0.0.1 n1\n", await File.ReadAllTextAsync(_root + "/etc/hosts", TestContext.Current.CancellationToken));
    }

    [Theory]
    [InlineData("ann", true)]
    [InlineData("ann:staff", true)]
    [InlineData("bob", false)]
    [InlineData("ann:none", false)]
    public async Task A_file_belongs_to_a_user_and_perhaps_to_another_group(string owner, bool isKnown)
    {
        HostileServiceTests.SkipUnlessRoot();
        Directory.CreateDirectory(_root + "/etc");
        await File.WriteAllTextAsync(_root + "/etc/passwd", "ann:x:65534:65533::/home/ann:/bin/sh\n", TestContext.Current.CancellationToken);
        await File.WriteAllTextAsync(_root + "/etc/group", "staff:x:50:\n", TestContext.Current.CancellationToken);

        Assert.Equal(isKnown, await ApplyAsync(new() { Files = [new() { Path = "/a", Owner = FileOwner.Parse(owner) }] }));

        Assert.Equal(isKnown, File.Exists(_root + "/a"));
        if (isKnown)
        {
            using var held = HeldPath.OpenItself(_root + "/a");
            Assert.Equal(65534u, held.User);
        }
    }

    // Every user of the machine can read the command lines of all processes.
    [Fact]
    public async Task The_hash_of_a_password_is_on_no_command_line()
    {
        Directory.CreateDirectory(_root + "/etc");
        await File.WriteAllTextAsync(_root + "/etc/passwd", "ann:x:1000:1000::/home/ann:/bin/sh\n", TestContext.Current.CancellationToken);

        Assert.True(await ApplyAsync(new() { Users = [new() { Name = "ann", PasswordHash = "$6$secret" }] }));

        Assert.Equal($"chpasswd --root {_root}/ --encrypted", Assert.Single(_programs));
    }

    private Task<bool> ApplyAsync(CloudConfig config)
    {
        var setup = new MachineSetup(new RootedPath(_root), RunAsync, ["systemctl"], _log.WriteLine);
        return setup.ApplyAsync(config, ImmutableSortedDictionary<string, string>.Empty, TestContext.Current.CancellationToken);
    }

    private Task<int> RunAsync(string program, IReadOnlyList<string> arguments, string input, CancellationToken cancel)
    {
        _programs.Add($"{program} {string.Join(' ', arguments)}");
        return Task.FromResult(_exitCode);
    }
}
