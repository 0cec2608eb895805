using Coreutil.Fleet.Machines;

namespace Coreutil.Tests.Fleet.Machines;

public sealed class WatchdogRestartsTests : IDisposable
{
    private readonly string _run = Directory.CreateTempSubdirectory("run").FullName;

    public void Dispose() => Directory.Delete(_run, recursive: true);

    [Fact]
    public void A_mark_names_the_daemon_and_has_the_time_of_its_restart()
    {
        var time = new DateTimeOffset(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);
        Assert.Empty(WatchdogRestarts.Read(_run));

        File.WriteAllText($"{_run}/fleetd.watchdog", "");
        File.SetLastWriteTimeUtc($"{_run}/fleetd.watchdog", time.UtcDateTime);

        Assert.Equal(new("fleetd", time), Assert.Single(WatchdogRestarts.Read(_run)));
    }
}
