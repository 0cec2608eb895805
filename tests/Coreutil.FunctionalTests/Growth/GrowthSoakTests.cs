using System.Globalization;

namespace Coreutil.FunctionalTests.Growth;

/// <summary>Everyday work leaves nothing behind that grows without a bound.</summary>
public sealed class GrowthSoakTests(ITestOutputHelper output) : IDisposable
{
    /// <summary>An unused upload stays for an hour, and its unpacked copy for a month, so the soak returns to earlier versions.</summary>
    private const int Versions = 10;

    private const long LogSegmentKb = 16 << 10;
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(3);
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Unitd_frees_the_connections_of_readers_that_leave_a_quiet_journal()
    {
        await using var machine = await SoakMachine.StartAsync(_directory);
        await machine.FleetctlAsync("start", Write("web.service", "[Service]\nExecStart=/bin/sleep infinity\n"));
        await machine.InterruptLogsAsync("web.service");
        int before = machine.SupervisorDescriptors;

        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => machine.InterruptLogsAsync("web.service")));

        await UntilAsync(machine, () => Task.FromResult(machine.SupervisorDescriptors <= before + 1), "unitd keeps the descriptors");
    }

    [Theory]
    [InlineData("7M")]
    [InlineData("large")]
    public async Task Unitd_refuses_a_journal_limit_that_cannot_hold_one_unit(string size)
    {
        var refused = await Published.RunAsync(Published.Binary, ["unitd", "--state-dir", _directory.Path, "--journal-limit", size]);

        Assert.Equal(2, refused.ExitCode);
        Assert.Contains($"{size} is no size of at least 8M", refused.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_second_half_of_many_deployments_runs_firings_uploads_and_interrupted_logs_adds_nothing()
    {
        int rounds = TestSetting.Of("COREUTIL_GROWTH_ROUNDS", 0);
        Assert.SkipWhen(rounds == 0, "./build.sh soak --target growth runs this test");
        await using var machine = await SoakMachine.StartAsync(_directory);
        Directory.CreateDirectory(_directory["app"]);
        Write("firings", "");
        Write("web.service", "[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nFetch=./app\n");
        Write("job.service", "[Service]\nExecStart=/bin/sh -c 'seq 100; echo hello'\n");
        Write("tick.service", $"[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStart=/bin/sh -c 'echo >>{_directory["firings"]}'\n");
        Write("tick.timer", "[Timer]\nOnCalendar=*:*:*\nAccuracySec=10ms\n");
        await machine.FleetctlAsync("load", _directory["tick.service"]);

        var middle = await WorkAsync(machine, first: 0, end: rounds / 2);
        var last = await WorkAsync(machine, first: rounds / 2, end: rounds);

        // The margins are for pooled connections and threads, and for the moment at which a log segment or the heap is cleared.
        Assert.Multiple(
            () => Assert.InRange(last.Descriptors, 0, middle.Descriptors + 20),
            () => Assert.InRange(last.Threads, 0, middle.Threads + 10),
            () => Assert.InRange(last.Keys, 0, middle.Keys + 10),
            () => Assert.InRange(last.ExpiringKeys, 0, middle.ExpiringKeys + 10),
            () => Assert.InRange(last.JournalKb, 0, SoakMachine.JournalLimitKb * 105 / 100),
            () => Assert.InRange(last.DiskKb, 0, middle.DiskKb + LogSegmentKb),
            () => Assert.InRange(last.PrivateKb, 0, middle.PrivateKb * 115 / 100));
    }

    private static Task UntilAsync(SoakMachine machine, Func<Task<bool>> isReached, string failure) =>
        machine.Fleet.Process.UntilAsync(isReached, _limit, failure);

    private async Task<Footprint> WorkAsync(SoakMachine machine, int first, int end)
    {
        await machine.FleetctlAsync("start", _directory["tick.timer"]);
        for (int round = first; round < end; round++)
        {
            Write("app/version", (round % Versions).ToString(CultureInfo.InvariantCulture));
            var deploying = machine.FleetctlAsync("deploy", "--wait", "0s", _directory["web.service"]);
            Assert.Contains("hello", await machine.FleetctlAsync("run", _directory["job.service"]), StringComparison.Ordinal);
            await machine.InterruptLogsAsync("tick.service");
            await deploying;
            await UntilAsync(machine, () => Task.FromResult(new FileInfo(_directory["firings"]).Length > round), "the timer does not fire");
        }

        // The directory itself, and a directory with one state for each of the three units.
        await machine.FleetctlAsync("stop", "tick.timer");
        await UntilAsync(machine, async () => (await machine.ListAsync("states")).Length <= 7, "the runs leave their directories");
        await UntilAsync(machine, async () => (await machine.ListAsync("x-departed")).Length == 1, "the departures do not expire");
        var footprint = await machine.MeasureAsync();
        output.WriteLine($"after {end} rounds: {footprint}");
        var counts = (await machine.ListAsync("")).CountBy(node => $"{node.GetProperty("key")}".Split('/').ElementAtOrDefault(3) ?? "");
        output.WriteLine(string.Join(", ", counts.Where(keys => keys.Value > 5).Select(keys => $"{keys.Key} {keys.Value}")));
        return footprint;
    }

    private string Write(string name, string text)
    {
        File.WriteAllText(_directory[name], text);
        return _directory[name];
    }
}
