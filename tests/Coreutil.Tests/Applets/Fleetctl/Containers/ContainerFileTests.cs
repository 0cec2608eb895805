using Coreutil.Applets.Fleetctl.Containers;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs.Quadlets;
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

    private UnitFile Convert(string lines)
    {
        string text = $"[Container]\nImage=web\n{lines}\n";
        File.WriteAllText($"{_root}/web.container", text);
        return ContainerFile.Convert($"{_root}/web.container", text);
    }
}
