using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Containers;
using Coreutil.Tests.Shared.Fleet;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Inspection;

// docs/reference/ingress.md, "From a container": a unit without a container keeps its blocked Connect= until it has ended.
public sealed class WorkloadEndTests : IDisposable
{
    private const string Name = "a.service";

    private readonly string _directory = Directory.CreateTempSubdirectory("workloads").FullName;
    private readonly MachineContainers _containers = new(new("unix:///nowhere/docker.sock"), new SteppedTime(), NullLogger.Instance);
    private readonly MemoryUnitManager _manager = new(new SteppedTime());
    private readonly LocalUnits _units;
    private readonly Workloads _workloads;

    public WorkloadEndTests()
    {
        _units = new(_manager, new($"{_directory}/launched", "boot"), new() { HostName = "n1", MachineId = "a" });
        _workloads = new(_manager, _units, _containers);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _containers.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData("Type=oneshot", "inactive", "dead", true)]
    [InlineData("Type=oneshot", "failed", "failed", true)]
    [InlineData("Type=oneshot\nRemainAfterExit=yes", "active", "exited", true)]
    [InlineData("Type=oneshot\nRestart=on-failure", "activating", "auto-restart", false)]
    [InlineData("Restart=no", "inactive", "dead", true)]
    [InlineData("Restart=always", "activating", "auto-restart", false)]
    [InlineData("Restart=always", "failed", "failed", false)]
    public async Task A_finished_job_has_ended_and_a_crashing_unit_has_not(string settings, string active, string sub, bool hasEnded)
    {
        await LaunchAsync(settings);

        _manager.Become(Name, active, sub);

        Assert.Equal(hasEnded, await _workloads.HasEndedAsync(Name, Cancel));
    }

    [Fact]
    public async Task A_service_that_has_failed_at_its_stop_has_ended()
    {
        await LaunchAsync("Restart=always");
        _manager.Become(Name, "failed", "failed");

        _units.Interrupt([Name]);

        Assert.True(await _workloads.HasEndedAsync(Name, Cancel));
    }

    private async Task LaunchAsync(string settings)
    {
        string text = $"[Service]\nExecStart=/bin/true\n{settings}\n";
        await _manager.LoadAsync(Name, text, Cancel);
        _units.Add(Name, text);
        await _units.LaunchAsync(Name, Cancel);
    }
}
