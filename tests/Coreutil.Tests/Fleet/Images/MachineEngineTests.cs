using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;

namespace Coreutil.Tests.Fleet.Images;

// docs/reference/container-files.md: each machine uses one engine. Plain files stand for the programs and the socket.
public sealed class MachineEngineTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("engine-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("docker socket podman", null, ContainerEngine.Docker)]
    [InlineData("docker podman", null, ContainerEngine.Podman)]
    [InlineData("docker", null, null)]
    [InlineData("docker socket podman", "podman", ContainerEngine.Podman)]
    [InlineData("docker socket podman", "none", null)]
    public void Docker_is_chosen_if_it_runs_unless_the_setting_says_otherwise(string files, string? setting, ContainerEngine? expected)
    {
        Install(files);

        Assert.Equal(expected, Create(setting).Find()?.Engine);
    }

    [Fact]
    public void A_docker_that_only_calls_Podman_is_Podman()
    {
        Install("socket podman");
        File.WriteAllText($"{_root}/docker", "#!/bin/sh\nexec podman \"$@\"\n");

        Assert.Equal(ContainerEngine.Podman, Create().Use().Engine);
    }

    [Fact]
    public void The_first_use_makes_the_choice_last_while_Docker_is_stopped()
    {
        Install("docker socket podman");
        Create().Use();

        File.Delete($"{_root}/socket");

        Assert.Equal($"{_root}/docker -H unix://{_root}/socket", string.Join(' ', Create().Use().Command));
        Assert.Equal(ContainerEngine.Podman, Create("podman").Use().Engine);
    }

    [Fact]
    public async Task A_program_that_cannot_start_is_a_failure_of_the_engine()
    {
        Install("podman");

        await Assert.ThrowsAsync<EngineException>(() => Create().Use().RunAsync(["ps"], TestContext.Current.CancellationToken));
    }

    [Theory]
    [InlineData("")]
    [InlineData("Docjer\n")]
    public void A_damaged_record_of_the_choice_is_written_again(string record)
    {
        Install("docker socket");
        File.WriteAllText($"{_root}/container-engine", record);

        Create().Use();

        Assert.Equal("Docker\n", File.ReadAllText($"{_root}/container-engine"));
    }

    [Fact]
    public void The_other_engine_does_not_step_in_for_the_one_that_was_used_last()
    {
        Install("docker socket podman");
        Create().Use();
        Create("podman").Use();

        File.Delete($"{_root}/podman");

        Assert.Throws<EngineException>(() => Create().Use());
    }

    [Fact]
    public async Task A_cancelled_call_ends_its_program_and_is_no_failure_of_the_engine()
    {
        using var stop = new CancellationTokenSource();
        var call = new EngineClient(ContainerEngine.Docker, ["sleep"]).RunAsync(["600"], stop.Token);

        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call.Soon());
    }

    private void Install(string files) => Array.ForEach(files.Split(' '), name => File.WriteAllText($"{_root}/{name}", ""));

    private MachineEngine Create(string? setting = null) =>
        new(new() { StateDirectory = _root, DockerEndpoint = new($"unix://{_root}/socket"), ContainerEngine = setting })
        {
            LocateProgram = Locate,
        };

    private EngineClient? Locate(EngineClient client)
    {
        string path = $"{_root}/{client.Command[0]}";
        return File.Exists(path) ? client with { Command = client.Command.SetItem(0, path) } : null;
    }
}
