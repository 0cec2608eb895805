using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/faults.md, "A power cut".
public sealed class RunSyncTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();
    private readonly TaskCompletionSource _disk = new();
    private readonly List<string> _synced = [];

    public RunSyncTests() => _fleet.Vault.Sync = places =>
    {
        _synced.Add(string.Join(' ', places.AsEnumerable()));
        return _disk.Task;
    };

    private UnitRun? Run => _fleet.Registry.Jobs["migrate.service"].Runs.Last;

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("StateDirectory=db\nReadWritePaths=/srv/files /run/lock", "state:db path:/srv/files")]
    [InlineData("", "path:/ path:/var/lib")]
    public void A_job_succeeds_only_when_its_data_is_on_the_disk_and_holds_up_no_other_unit(string settings, string places)
    {
        StartJob(settings);
        _fleet.Type($"start {_fleet.Write("web.service", ScriptedFleet.Text("web", "MachineOf=migrate.service"))}");
        Assert.Equal(RunResult.Running, Run!.Result);

        _fleet.Do(_disk.SetResult);
        _fleet.Pass(3);

        Assert.Equal(RunResult.Succeeded, Run.Result);
        Assert.Equal([places], _synced);
    }

    [Fact]
    public void A_disk_that_fails_fails_the_job()
    {
        StartJob("");

        _fleet.Do(() => _disk.SetException(new IOException("cannot write / to the disk")));
        _fleet.Pass(3);

        Assert.Equal((RunResult.Failed, "its data is not safe: cannot write / to the disk"), (Run!.Result, Run.Note));
    }

    [Fact]
    public void A_stop_does_not_wait_for_ever_and_claims_no_success()
    {
        StartJob("");

        _fleet.Type("stop --no-block migrate");
        _fleet.Pass(40);

        Assert.Equal((RunResult.Unknown, "it was stopped before its data had reached the disk"), (Run!.Result, Run.Note));
    }

    private void StartJob(string settings)
    {
        _fleet.Start(ScriptedFleet.Text("dump", "Once=true", $"Type=oneshot\n{settings}\n"), "migrate");
        _fleet.Pass(20);
    }
}
