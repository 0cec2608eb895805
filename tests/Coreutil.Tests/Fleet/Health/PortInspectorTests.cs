using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Health;
using Coreutil.Tests.Fleet.Inspection;
using static Coreutil.Tests.Fleet.Inspection.WorkloadBench;

namespace Coreutil.Tests.Fleet.Health;

// docs/reference/ingress.md, "Checks" and "Stops".
public sealed class PortInspectorTests : IAsyncDisposable
{
    private const int SignalStop = 19;
    private readonly WorkloadBench _bench = new();

    private PortInspector Inspector => new(_bench.Machine.Manager, _bench.Containers);

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_program_that_a_signal_has_stopped_is_suspended(bool isInContainer)
    {
        await _bench.StartAsync();
        await _bench.StartDockerAsync(_bench.Pid);
        var port = new ProgramPort(Unit, isInContainer ? new(ContainerEngine.Docker, "app") : null, 1);
        Assert.False((await Inspector.ReadAsync(port, Cancel))?.IsSuspended);

        LibC.Kill(_bench.Pid, SignalStop);
        await Eventually.IsTrueAsync(() => File.ReadAllText($"/proc/{_bench.Pid}/stat").Split(' ')[2] == "T", "the program goes on");

        Assert.True((await Inspector.ReadAsync(port, Cancel))?.IsSuspended);
    }

    [Fact]
    public async Task Without_its_engine_nothing_is_known_about_a_container() =>
        Assert.Null(await Inspector.ReadAsync(new(Unit, new(ContainerEngine.Docker, "app"), 1), Cancel));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Without_the_registry_a_stop_waits_only_if_the_port_has_a_client(bool hasClient)
    {
        var machine = _bench.Machine;
        using var program = new TcpListener(IPAddress.Loopback, 0);
        program.Start();
        int port = ((IPEndPoint)program.LocalEndpoint).Port;
        using var client = hasClient ? new TcpClient("127.0.0.1", port) : null;
        var unit = machine.Units.Recognise(Unit, $"[X-Fleet]\nPort={port}\nRoute=http://a.test\nAnnounceDelaySec=0\nDrainTimeoutSec=1\n");
        await machine.Health.ObserveAsync(unit, new(Unit, FakeMachine.Id, new("loaded", "active", "running"), unit.Hash), Cancel);
        var drains = new RequestDrains(machine.Registry, machine.Health, Inspector, FakeMachine.Id, machine.Time, machine.Log);

        await machine.Time.PassUntilAsync(drains.WaitAsync([new(Unit, unit)], Cancel), TimeSpan.FromMilliseconds(500));

        Assert.Equal(hasClient ? 1 : 0, machine.Log.Count("with requests under way"));
    }
}
