using System.Diagnostics;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Tests.Fleet.Images;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Quadlets;

// docs/reference/container-files.md: fleet removes its own containers, and deletes only a disposable volume.
public sealed class EngineCleanupTests : IDisposable
{
    private readonly string _calls = Path.GetTempFileName();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => File.Delete(_calls);

    [Theory]
    [InlineData("")]
    [InlineData("ImageVolumes=same-image")]
    [InlineData("ImageVolumes=keep")]
    public void No_command_of_a_unit_with_lasting_volumes_deletes_one(string setting)
    {
        var file = EngineCommands.Stored($"[X-Fleet]\n{setting}");

        Assert.DoesNotMatch("--volumes|--rm", EngineCommands.Load(file, ContainerEngine.Docker));
        Assert.DoesNotMatch("--volumes|--rm", EngineCommands.Load(file, ContainerEngine.Podman));
    }

    // Docker puts a slash before a name, and Podman does not.
    [Theory]
    [InlineData("/db", "stop db\nrm --force db\n")]
    [InlineData("db", "stop db\nrm --force db\n")]
    [InlineData("/other", "")]
    public async Task A_container_whose_ID_begins_with_the_name_of_another_one_is_not_removed(string foundName, string calls)
    {
        string loaded = EngineCommands.Load(EngineCommands.Stored("ContainerName=db"), ContainerEngine.Docker);
        string[] script = EngineCommands.ArgumentsOf(loaded, "ExecStopPost")[..^1];
        string engine = $"if [ $1 = container ]; then echo {foundName}; else echo \"$*\" >>'{_calls}'; fi";

        using var shell = Process.Start("/bin/sh", [.. script, "/bin/sh", "-c", engine, "engine"]);
        await shell.WaitForExitAsync(Cancel);

        Assert.Equal(calls, await File.ReadAllTextAsync(_calls, Cancel));
    }

    [Fact]
    public async Task An_orphan_is_removed_without_its_volumes()
    {
        var time = new SteppedTime();
        var images = new MachineImages(null!, null!, new(time), "", null!) { MachineId = "m1", Volumes = null!, Damage = null! };
        var care = new EngineCare(images, "m1", time, NullLogger.Instance);
        var engine = Engine($"ps) echo {PinnedImage.OwnPrefix}db:1 orphan; echo own-copy foreign");

        await care.PassAsync(engine, Cancel);
        time.Advance(TimeSpan.FromMinutes(1));
        await care.PassAsync(engine, Cancel);

        string[] calls = await File.ReadAllLinesAsync(_calls, Cancel);
        Assert.Equal(["stop orphan", "rm orphan"], calls.Where(call => !call.Contains("--format", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_trial_removes_its_own_container_also_after_a_failure(int codeOfInspect)
    {
        var failure = await Record.ExceptionAsync(() => TryAsync($"container) exit {codeOfInspect}"));

        Assert.Equal(codeOfInspect == 0, failure is null);
        Assert.Matches(@"(?s)\Acreate --name=(fleet-trial-\w+) .*\nrm --volumes \1\n\z", await File.ReadAllTextAsync(_calls, Cancel));
    }

    [Fact]
    public async Task An_image_that_is_not_unpacked_fails_its_trial()
    {
        var failure = await Assert.ThrowsAsync<EngineException>(() => TryAsync("create) echo no space left >&2; exit 1"));

        Assert.Matches("^cannot unpack .*no space left", failure.Message);
    }

    [Fact]
    public async Task Only_the_old_images_and_networks_of_fleet_go_and_none_by_force()
    {
        using var engine = new FakeEngine();
        engine.Tag($"{PinnedImage.OwnPrefix}db:1", "own");
        engine.Tag("localhost/db:1", "foreign");
        engine.Answer($"network ls --filter=label={MachineImages.OwnLabel} ", "echo own");
        engine.Answer("rmi", "fail the image is in use");
        var care = new EngineCare(engine.Images, "m1", engine.Time, NullLogger.Instance);

        await care.PassAsync(engine.Client, Cancel);
        engine.Time.Advance(TimeSpan.FromDays(7));
        await care.PassAsync(engine.Client, Cancel);

        Assert.Equal([$"rmi {PinnedImage.OwnPrefix}db:1"], engine.CallsOf("rmi"));
        Assert.Equal(["network rm own"], engine.CallsOf("network rm"));
    }

    private Task<ProvidedImage> TryAsync(string answer) => new ImageTrial(Engine(answer), "m1").RunAsync(
        new(ImageName.Parse("web")!), new("id", "amd64", default, [], []), new(HasListCheck: false, IsReadOnly: false), Cancel);

    /// <param name="answer">A branch of the shell's <c>case</c> over the engine's command.</param>
    private EngineClient Engine(string answer) =>
        new(ContainerEngine.Docker, ["sh", "-c", $"echo \"$0 $*\" >>{_calls}; case $0 in {answer};; esac"]);
}
