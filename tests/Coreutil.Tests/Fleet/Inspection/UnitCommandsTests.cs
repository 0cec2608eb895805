using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Inspection;
using Coreutil.Units;
using static Coreutil.Tests.Fleet.Inspection.WorkloadBench;

namespace Coreutil.Tests.Fleet.Inspection;

// Where a command of fleetctl exec runs. It must never get the rights of the unit manager or of an engine's client.
public sealed class UnitCommandsTests : IAsyncDisposable
{
    private readonly WorkloadBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task A_command_gets_the_environment_of_the_main_process_but_cannot_speak_for_it()
    {
        await _bench.StartAsync();
        _bench.Machine.Manager.Variables["BOTH"] = "of unit";
        _bench.Machine.Manager.Variables["CONFIGURED"] = "1";

        var entry = await PrepareAsync(new(["id"], Term: "vt100"));

        Assert.Equal(_bench.Pid, entry.Process);
        Assert.Equal(["BOTH=of=process", "CONFIGURED=1", "TERM=vt100"], entry.Environment.Select(one => $"{one.Key}={one.Value}").Order());
    }

    [Fact]
    public async Task A_container_is_entered_through_its_engine_with_only_the_asked_options()
    {
        await _bench.StartAsync(InContainer);
        await _bench.StartDockerAsync(_bench.Pid);
        string client = $"docker -H {_bench.DockerSocket} exec --interactive";

        var plain = await PrepareAsync(new(["id"]));
        var shell = await PrepareAsync(new(["sh"], new(24, 80), "vt100"), user: "ann");

        Assert.Equal(($"{client} c0ffee id", null), (string.Join(' ', plain.Command), plain.Process));
        Assert.Equal($"{client} --tty --env=TERM=vt100 --user=ann c0ffee sh", string.Join(' ', shell.Command));
    }

    [Theory]
    [InlineData(InContainer, "its container app does not run")]
    [InlineData("/bin/docker run image", "cannot find its container")]
    public async Task The_client_of_an_engine_does_not_stand_in_for_its_container(string command, string reason)
    {
        await _bench.StartAsync(command, name: "docker");
        await _bench.StartDockerAsync(pid: 0);

        Assert.Matches(reason, await RefuseAsync());
    }

    [Fact]
    public async Task A_detached_container_counts_only_while_its_unit_is_started()
    {
        await _bench.StartAsync(InContainer);
        await _bench.StartDockerAsync(_bench.Pid);
        _bench.Machine.Manager.ProcessIds = [];
        Assert.IsType<Workload.InContainer>(await _bench.Workloads.FindAsync(Unit, Cancel));

        _bench.Machine.Units.SetLaunched(Unit, isLaunched: false);

        Assert.Matches("no running process", await RefuseAsync());
    }

    [Fact]
    public async Task A_user_is_refused_and_not_ignored_outside_a_container()
    {
        await _bench.StartAsync();

        Assert.Matches("only a container takes --user", await RefuseAsync(user: "ann"));
    }

    [Theory]
    [InlineData("(app)")]
    [InlineData("systemd-executor")]
    public async Task A_process_that_is_still_a_part_of_the_unit_manager_is_not_entered(string name)
    {
        await _bench.StartAsync(name: name);

        var refusal = RefuseAsync();
        await _bench.Machine.Time.PassUntilAsync(refusal, TimeSpan.FromSeconds(10));

        Assert.Matches("has not begun yet", await refusal);
    }

    private Task<EnterRequest> PrepareAsync(ExecRequest request, string? user = null)
    {
        var commands = new UnitCommands(_bench.Workloads, _bench.Machine.Manager, _bench.Containers, _bench.Machine.Time);
        return commands.PrepareAsync(Unit, request, user, Cancel).Soon();
    }

    private async Task<string> RefuseAsync(string? user = null) =>
        (await Assert.ThrowsAsync<IOException>(() => PrepareAsync(new(["id"]), user))).Message;
}
