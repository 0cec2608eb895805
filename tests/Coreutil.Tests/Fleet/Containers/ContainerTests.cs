using System.Text;
using System.Text.Json;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Registry;
using Docker.DotNet.Models;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Containers;

// How the state of a container is read from Docker, stored and displayed. The responses were recorded from dockerd 20.10 and shortened.
public sealed class ContainerTests
{
    private static readonly Container _app = new("app-1", "running", "healthy", 3, [new("0.0.0.0", 32768, 8080, "tcp"), new("::", 32768, 8080, "tcp")]);

    [Theory]
    [InlineData(
        """{"Name":"/app-1","RestartCount":0,"State":{"Status":"running","Health":{"Status":"unhealthy","FailingStreak":2}},"NetworkSettings":{"Ports":{"8080/tcp":[{"HostIp":"0.0.0.0","HostPort":"32769"},{"HostIp":"::","HostPort":"32769"}],"1338/udp":[{"HostIp":"0.0.0.0","HostPort":"32768"}]}}}""",
        "app-1 running (unhealthy), restarts 0, ports 0.0.0.0:32768->1338/udp 0.0.0.0:32769->8080/tcp [::]:32769->8080/tcp")]
    [InlineData( // started with --network host, and stopped after two restarts by its restart policy
        """{"Name":"/app-1","RestartCount":2,"State":{"Status":"exited","ExitCode":2},"NetworkSettings":{"Ports":{}}}""", "app-1 exited, restarts 2")]
    [InlineData( // exposed but not published, with a health check that the image disables
        """{"Name":"/app-1","State":{"Status":"running","Health":{"Status":"none"}},"NetworkSettings":{"Ports":{"8080/tcp":null}}}""", "app-1 running, restarts 0")]
    [InlineData( // Podman 4.3, before it has cleaned up
        """{"State":{"Status":"stopped","Health":{"Status":""}},"NetworkSettings":{"Ports":{"81/tcp":[{"HostIp":"","HostPort":"353"}]}}}""",
        "app-1 exited, restarts 0, ports 0.0.0.0:353->81/tcp")]
    [InlineData("""{"Name":"/app-1"}""", "app-1 , restarts 0")]
    public void A_response_of_Docker_is_parsed(string answer, string shown)
    {
        var response = JsonSerializer.Deserialize<ContainerInspectResponse>(answer, DockerJson.Options)!;

        Assert.Equal(shown, InspectedContainer.Read("app-1", response).ToString());
    }

    [Fact]
    public async Task Without_Docker_the_missing_socket_is_reported()
    {
        using var docker = new MachineContainers(new("unix:///nowhere/docker.sock"), new SteppedTime(), NullLogger.Instance);

        Assert.Equal(
            "Docker: app-1: not known, Docker does not answer on unix:///nowhere/docker.sock: there is no such socket",
            await docker.DescribeAsync(new(ContainerEngine.Docker, "app-1"), TestContext.Current.CancellationToken));
    }

    [Fact]
    public void An_unchanged_container_compares_equal_after_a_new_read()
    {
        Assert.Equal(_app, _app with { Ports = [.. _app.Ports.ToArray()] });
        Assert.NotEqual(_app, _app with { Ports = [] });
        Assert.NotEqual(_app, _app with { Health = "unhealthy" });
    }

    [Fact]
    public void A_state_contains_its_container_and_has_the_upstream_format_without_one()
    {
        var state = new PublishedState("app@1.service", "m1", new("loaded", "active", "running"), "hash") { Container = _app };

        Assert.Equal(state, RegistryJson.ReadState("app@1.service", "m1", RegistryJson.WriteState(state)));
        Assert.DoesNotContain("x-", RegistryJson.WriteState(state with { Container = null }), StringComparison.Ordinal);
    }

    // Another release of coreutil may write further members. An invalid container makes the whole state unreadable, like any other invalid member.
    [Theory]
    [InlineData("""{"x-container":{"name":"a","status":"running","restarts":0,"ports":[],"later":1}}""", "a running, restarts 0")]
    [InlineData("{}", null)]
    public void A_member_of_a_later_release_is_ignored(string json, string? shown)
    {
        using var document = JsonDocument.Parse(Encoding.UTF8.GetBytes(json));

        Assert.Equal(shown, ContainerJson.Read(document.RootElement)?.ToString());
    }

    [Theory]
    [InlineData( // the output of systemctl, with lines of the journal
        "● a.service - A\n     Loaded: loaded\n     Active: active (running)\n     CGroup: /a\n             └─1 docker\n\nNov 25 vm docker[1]: x\n",
        "● a.service - A\n     Loaded: loaded\n     Active: active (running)\n     CGroup: /a\n             └─1 docker\n     Docker: app up\n\nNov 25 vm docker[1]: x\n")]
    [InlineData("● a.service\n   Active: inactive (dead)\n", "● a.service\n   Active: inactive (dead)\n   Docker: app up\n")] // an older systemd
    public void The_container_is_the_last_line_of_the_header(string status, string expected)
    {
        Assert.Equal(expected, ContainerLine.Insert(status, "Docker: app up"));
    }

    [Fact]
    public void The_volumes_of_the_image_are_a_part_of_the_published_state()
    {
        var container = InspectedContainer.Read("db", new() { Mounts = [new() { Name = "own" }, new() { Name = "fleet-volume_db" }] });
        using var state = new MemoryStream();
        using (var json = new Utf8JsonWriter(state))
        {
            json.WriteStartObject();
            ContainerJson.Write(json, container);
            json.WriteEndObject();
        }

        var read = ContainerJson.Read(JsonElement.Parse(state.ToArray()))!;

        Assert.Equal("fleet-volume_db", Assert.Single(read.ImageVolumes));
        Assert.NotEqual(container with { ImageVolumes = [] }, read);
    }
}
