using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Fleetctl.Containers;

// docs/reference/container-files.md: what fleetctl makes of a file and its directory.
public sealed class ContainerFileTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("container-").FullName;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public void Each_relative_path_is_shipped_as_it_is_to_a_place_of_its_own()
    {
        Directory.CreateDirectory($"{_root}/my conf");

        var file = Convert("Volume=./my conf:/conf:ro\nVolume=../a.zip:/a.zip:ro\nEnvironmentFile=/etc/web .settings");

        Assert.Equal(
            ["\"./my conf\" dir=.mounts/1", "\"../a.zip\" dir=.mounts/2 format=file", "\"./.settings\" dir=.mounts/3 format=file"],
            file.Values("X-Fleet", "Fetch"));
        Assert.Equal(
            ["${FETCH_DIRECTORY}/.mounts/1:/conf:ro", "${FETCH_DIRECTORY}/.mounts/2/a.zip:/a.zip:ro"],
            file.Values(ContainerSection.Stored, "Volume"));
        Assert.Equal("/etc/web ${FETCH_DIRECTORY}/.mounts/3/.settings", file.Value(ContainerSection.Stored, "EnvironmentFile"));
    }

    [Fact]
    public void A_network_keeps_its_options_under_the_name_of_Quadlet()
    {
        File.WriteAllText($"{_root}/back.network", "[Unit]\nDescription=ours\n[Network]\nDriver=bridge\n");

        Assert.Equal("systemd-back:alias=a", Convert("Network=back.network:alias=a").Value(ContainerSection.Stored, "Network"));
    }

    [Theory]
    [InlineData("[Volume]\nDevice=/dev/sdb\n", "data.volume:2: Device= is not supported")]
    [InlineData("[Volume]\nDriver=nfs\n", "data.volume:2: Driver= is not supported")]
    [InlineData("[Volume\n", "data.volume:1: ")]
    public void A_volume_that_fleet_would_create_differently_is_refused(string text, string reason)
    {
        File.WriteAllText($"{_root}/data.volume", text);

        var refusal = Assert.Throws<FleetApiException>(() => Convert("Volume=data.volume:/data"));

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_dependency_is_dropped_only_if_it_means_the_file_of_a_volume()
    {
        File.WriteAllText($"{_root}/data.volume", "");

        Assert.Equal("unlock-volume.service", Convert("[Unit]\nAfter=data-volume.service unlock-volume.service").Value("Unit", "After"));
    }

    [Fact]
    public void A_run_takes_neither_the_name_nor_the_clients_of_the_server()
    {
        var server = Convert("ContainerName=web\nNetwork=back\nPublishPort=80:80\nVolume=data:/data");

        Assert.Equal(["Image", "Network", "Volume"], ContainerFile.ForRun(server).Options.Select(option => option.Name));
    }

    [Fact]
    public void Another_command_keeps_the_inputs_of_the_server_but_not_its_checks_and_its_clean_up()
    {
        var server = Convert("""
            Exec=serve
            Notify=healthy
            HealthRetries=2
            [Service]
            Environment=A=1
            Restart=always
            RuntimeDirectory=web
            ExecStartPost=/bin/announce
            ExecStop=/bin/withdraw
            ExecStopPost=/bin/clean
            """);

        var run = OtherCommand.Apply("web.service", server, "echo $A 1%");

        Assert.Equal(
            ["Image=web", "Environment=A=1", "Exec=echo $$A 1%%", "HealthCmd=none"],
            run.Options.Select(option => $"{option.Name}={option.Value}"));
    }

    [Fact]
    public async Task A_container_beside_a_service_of_the_same_name_is_refused()
    {
        File.WriteAllText($"{_root}/web.container", "");
        File.WriteAllText($"{_root}/web.service", "");

        await Assert.ThrowsAsync<FleetApiException>(
            () => ContainerPaths.ResolveAsync(new FakeFleetApi(), $"{_root}/web.container", Cancel));
    }

    [Theory]
    [InlineData("[Service]\nExecStart=/bin/web\n", "web@1.container", "web@1.container")]
    [InlineData($"[{ContainerSection.Stored}]\nImage=web\n", "web@1.container", "web@1.service")]
    [InlineData($"[{ContainerSection.Stored}]\nImage=web\n", "*.container", "*.container")]
    public async Task The_ending_stays_a_part_of_a_pattern_and_of_an_ordinary_instance(string template, string word, string expected)
    {
        var api = new FakeFleetApi();
        api.Add("web@.service", "inactive", template);

        Assert.Equal($"{_root}/{expected}", await ContainerPaths.ResolveAsync(api, $"{_root}/{word}", Cancel));
    }

    [Theory]
    [InlineData("web.container", "Network=back", "web systemd-web")]
    [InlineData("web.container", "Network=back\nContainerName=front\nNetworkAlias=web", "web front")]
    [InlineData("web.container", "Network=host", "")]
    [InlineData("web@.container", "Network=back", "web")]
    [InlineData("web@1.container", "Network=back", "web")]
    public void A_container_has_the_names_of_its_file_on_a_named_network(string name, string lines, string aliases) =>
        Assert.Equal(aliases, string.Join(' ', Convert(lines, name).Values(ContainerSection.Stored, "NetworkAlias")));

    [Theory]
    [InlineData("Volume=old:/a\nVolume=\nVolume=new:/a", ContainerSection.Stored, "Volume", "new:/a")]
    [InlineData("Volume=data.volume:/a:ro", ContainerSection.Stored, "Volume", "systemd-data:/a:ro")]
    [InlineData("Volume=%S/web:/a", ContainerSection.Stored, "Volume", "%S/web:/a")]
    [InlineData("EnvironmentFile=\"/etc/my web\"", ContainerSection.Stored, "EnvironmentFile", "\"/etc/my web\"")]
    [InlineData("[Service]\nEnvironmentFile=-/etc/web", "Service", "EnvironmentFile", "-/etc/web")]
    [InlineData("[Unit]\nAfter=db.container\nAfter=back.network", "Unit", "After", "db.service")]
    public void A_line_keeps_the_meaning_that_it_has_in_Quadlet(string lines, string section, string key, string expected) =>
        Assert.Equal(expected, Assert.Single(Convert(lines).ListValues(section, key)));

    [Fact]
    public void A_dependency_on_a_service_beside_the_file_stays()
    {
        File.WriteAllText($"{_root}/db.service", "");

        Assert.Equal("db.service", Convert("[Unit]\nRequires=db.service").Value("Unit", "Requires"));
    }

    [Fact]
    public void The_last_name_in_the_file_of_a_volume_counts()
    {
        File.WriteAllText($"{_root}/data.volume", "[Volume]\nDriver=local\nVolumeName=old\nVolumeName=new\n");

        Assert.Equal("new:/a", Convert("Volume=data.volume:/a").Value(ContainerSection.Stored, "Volume"));
    }

    [Fact]
    public void Another_command_keeps_the_image_the_secrets_and_the_machine_but_no_port()
    {
        var server = Convert("[X-Fleet-Image]\nDigest=a\n[Service]\nType=notify\n[X-Fleet]\nPort=80\nCredential=k\nMachineOf=db.service");

        var run = OtherCommand.Apply("web.service", server, "sh -c 'a b'");

        Assert.Equal(["Image", "Digest", "Credential", "MachineOf", "Exec", "HealthCmd"], run.Options.Select(option => option.Name));
        Assert.Equal(["sh", "-c", "a b"], ContainerSection.Of("web.service", run)!.All("Exec"));
    }

    [Theory]
    [InlineData("Service", "migrate")]
    [InlineData(ContainerSection.Stored, " ")]
    [InlineData(ContainerSection.Stored, "echo 'a")]
    public void Another_command_is_refused_where_the_server_would_run_instead(string section, string command) =>
        Assert.Throws<FleetApiException>(() => OtherCommand.Apply("web.service", new([new(section, "User", "app")]), command));

    [Theory]
    [InlineData("web.container", "web.service", "web.container")]
    [InlineData("web.container web.service", "web.service", "web.service")]
    [InlineData("web.container", "web.timer", "web.timer")]
    public void A_container_stands_only_for_a_service_without_a_file(string present, string unit, string expected)
    {
        Array.ForEach(present.Split(' '), name => File.WriteAllText($"{_root}/{name}", ""));

        Assert.Equal($"{_root}/{expected}", ContainerPaths.FileOf($"{_root}/{unit}"));
    }

    [Theory]
    [InlineData("web@.service", "web.service")]
    [InlineData("web.container.service", "web.container")]
    public async Task The_file_of_a_container_gives_way_only_to_a_unit_of_its_whole_name(string stored, string expected)
    {
        var api = new FakeFleetApi();
        api.Add(stored, "inactive", "[Service]\nExecStart=/bin/web\n");
        File.WriteAllText($"{_root}/web.container", "");

        Assert.Equal($"{_root}/{expected}", await ContainerPaths.ResolveAsync(api, $"{_root}/web.container", Cancel));
    }

    [Fact]
    public void The_unreadable_file_of_a_volume_does_not_count_as_missing()
    {
        using var locked = File.Open($"{_root}/data.volume", FileMode.Create, FileAccess.Write, FileShare.None);
        locked.SetLength(1L << 30);

        Assert.Throws<FleetApiException>(() => Convert("Volume=data.volume:/a"));
    }

    private UnitFile Convert(string lines, string name = "web.container")
    {
        string text = $"[Container]\nImage=web\n{lines}\n";
        File.WriteAllText($"{_root}/{name}", text);
        return ContainerFile.Convert($"{_root}/{name}", text);
    }
}
