using Coreutil.Fleet.Containers;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Containers;

// Finds the container of a unit that uses Podman. The flags are those of "podman run --help" of 4.3 and 5.4.
public sealed class PodmanUnitTests : IDisposable
{
    private static readonly ContainerReference _inPodman = new(ContainerEngine.Podman, "app");
    private static readonly ContainerReference _inDocker = new(ContainerEngine.Docker, "app");
    private readonly string _directory = Directory.CreateTempSubdirectory("shim").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("/usr/bin/podman run --name app image")]
    [InlineData("/usr/bin/podman container run --replace --name=%p image")]
    [InlineData("/usr/bin/podman start app")]
    [InlineData("/usr/bin/podman start --sig-proxy -a app")]
    [InlineData("podman --syslog --log-level debug run --rmi --no-hosts --env-host --tls-verify --name app image")]
    [InlineData("podman run --sdnotify conmon --cgroups split --cidfile /run/id -c 512 --name app image")]
    [InlineData("podman run --name app --rootfs /srv/app program --root /x")]
    [InlineData("podman run --cidfile=%t/%n.ctr-id --cgroups=no-conmon --rm --sdnotify=conmon -d --replace --name app image")]
    [InlineData("/bin/sh -c 'podman pull image && exec podman run --replace --name app image'")]
    [InlineData("podman run --name app image\nUser=core\nUser=root")]
    public void A_command_of_Podman_names_its_container(string command) => Assert.Equal(_inPodman, Find(command));

    [Fact]
    public void Podman_allows_a_name_of_one_character() => Assert.Equal("x", Find("podman run --name x image")?.Name);

    // fleetd's Podman would not find such a container, so the unit would never be healthy.
    [Theory]
    [InlineData("podman run --name app image\nUser=core")]
    [InlineData("podman run --name app image\nEnvironment=CONTAINERS_STORAGE_CONF=/etc/other.conf")]
    [InlineData("env CONTAINER_HOST=unix:///other.sock sh -c 'podman run --name app image'")]
    [InlineData("sudo --user=core podman run --name app image")]
    [InlineData("podman --root /srv/store run --name app image")]
    [InlineData("podman run --root=/srv/store --name app image")]
    [InlineData("podman --remote run --name app image")]
    [InlineData("podman -c other start app")]
    public void A_container_in_another_store_is_not_followed(string command) => Assert.Null(Find(command));

    [Fact]
    public void Sudo_selects_the_store_of_root() =>
        Assert.Equal(Environment.IsPrivilegedProcess ? _inPodman : null, Find("sudo podman run --name app image\nUser=core"));

    [Theory]
    [InlineData("#!/bin/sh\n[ -e /quiet ] || \\\necho notice >&2\nexec /usr/bin/podman \"$@\"\n", true)]
    [InlineData("#!/bin/sh\n# not podman \"$@\"\nexec /opt/docker \"$@\"\n", false)]
    public void A_script_named_docker_belongs_to_the_engine_that_it_calls(string script, bool isPodman)
    {
        File.WriteAllText($"{_directory}/docker", script);

        Assert.Equal(isPodman ? _inPodman : _inDocker, Find($"{_directory}/docker run --replace --name app image"));
    }

    [Fact]
    public void A_link_named_docker_belongs_to_Podman_unless_it_uses_another_store()
    {
        File.WriteAllText($"{_directory}/podman", "");
        File.CreateSymbolicLink($"{_directory}/docker", "podman");

        Assert.Equal(_inPodman, Find($"{_directory}/docker run --name app image"));
        Assert.Equal(_inDocker, Find($"{_directory}/docker run --name app image\nUser=core"));
    }

    private static ContainerReference? Find(string command)
    {
        var parsed = Assert.IsType<UnitFileResult.Parsed>(UnitFileParser.Parse($"[Service]\nExecStart={command}\n"));
        return UnitContainer.Find("app.service", parsed.File, new() { HostName = "host" });
    }
}
