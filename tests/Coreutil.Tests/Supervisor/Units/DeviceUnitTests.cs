using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Mounts;
using Coreutil.Supervisor.Units;

namespace Coreutil.Tests.Supervisor.Units;

// systemd.device(5). The test uses a file below /dev/shm instead of a device.
public sealed class DeviceUnitTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new();
    private readonly string _path = $"/dev/shm/coreutil{Guid.NewGuid():N}";

    private string Unit => $"dev-shm-{Path.GetFileName(_path)}.device";

    public async ValueTask InitializeAsync()
    {
        Assert.SkipUnless(Directory.Exists("/dev/shm"), "this machine has no /dev/shm");
        _host.Write("a.service", $"[Unit]\nBindsTo={Unit}\nAfter={Unit}\n[Service]\nExecStart=/a\n");
        await _host.BootAsync();
    }

    public async ValueTask DisposeAsync()
    {
        File.Delete(_path);
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_service_starts_and_stops_with_its_device()
    {
        File.WriteAllText(_path, "");
        await _host.DoAsync("start", "a.service");
        Assert.Equal("active/plugged active/running", await _host.StatesAsync(Unit, "a.service"));

        File.Delete(_path);
        await LookAsync();

        Assert.Equal("inactive/dead deactivating/stop-sigterm", await _host.StatesAsync(Unit, "a.service"));
    }

    [Fact]
    public async Task A_start_waits_for_a_device_as_long_as_for_a_service()
    {
        Assert.SkipUnless(MountTable.IsWritable("/sys"), "/sys is read-only, so this machine gets no new devices");
        for (int attempt = 0; attempt < 2; attempt++)
        {
            await _host.DoAsync("start", "a.service");
            var job = await _host.AskAsync(supervisor => supervisor.Units.JobOf("a.service"));
            await _host.PassAsync(TimeSpan.FromSeconds(89));
            Assert.False(job!.Completion.IsCompleted);

            await _host.PassAsync(TimeSpan.FromSeconds(1));

            Assert.Equal(JobResult.Dependency, await job.Completion.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
        }

        await _host.DoAsync("start", "a.service");
        File.WriteAllText(_path, "");
        await LookAsync();
        Assert.Equal("active/running", await _host.StatesAsync("a.service"));
        _host.AssertNothingIsAwaited();
    }

    /// <summary>Checks the devices, as the supervisor does every two seconds.</summary>
    private async Task LookAsync()
    {
        await _host.AskAsync(supervisor =>
        {
            Assert.IsType<DeviceUnit>(supervisor.Units.Find(Unit)).Look();
            return true;
        });
        await _host.StatesAsync(Unit);
    }
}
