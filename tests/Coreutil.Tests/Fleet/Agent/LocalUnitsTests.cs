using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Tests.Shared.Fleet;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Agent;

// A new fleetd finds the units of its predecessor and starts none of them again.
public sealed class LocalUnitsTests : IDisposable
{
    private const string Unit = "a.service";
    private readonly string _directory = Directory.CreateTempSubdirectory("units").FullName;
    private readonly MemoryUnitManager _manager = new(TimeProvider.System);

    private string Record => Path.Combine(_directory, "launched");

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_unit_that_was_launched_and_has_ended_counts_as_launched_in_the_next_process()
    {
        await _manager.LoadAsync(Unit, FakeMachine.Text, Cancel);
        await _manager.LoadAsync("b.service", FakeMachine.Text, Cancel);
        var units = NewUnits();
        await units.ReadAsync(Cancel);
        Assert.False(units.Current[Unit].IsLaunched);
        units.Set(Unit, units.Current[Unit] with { IsLaunched = true });

        foreach (var process in (LocalUnits[])[units, NewUnits()])
        {
            await process.ReadAsync(Cancel);
            Assert.Equal((true, false), (process.Current[Unit].IsLaunched, process.Current["b.service"].IsLaunched));
        }

        units.Set(Unit, units.Current[Unit] with { IsLaunched = false });
        var next = NewUnits();
        await next.ReadAsync(Cancel);
        Assert.False(next.Current[Unit].IsLaunched);
    }

    [Fact]
    public void The_record_is_complete_after_an_old_boot_a_removed_file_and_a_stop()
    {
        string[] names = ["a", "b", "c", "d"];
        File.WriteAllText(Record, "another boot\nd");
        var record = new LaunchRecord(Record);
        Assert.Equal(("a", "ab"), (Set("a", true), Set("b", true)));

        File.Delete(Record);
        Assert.Equal(("abc", "ac", "acd"), (Set("c", true), Set("b", false), Set("d", true)));

        string Set(string unit, bool isLaunched)
        {
            record.Set(unit, isLaunched);
            return string.Concat(names.Where(new LaunchRecord(Record).Contains));
        }
    }

    [Fact]
    public void The_next_process_reads_the_last_interruption_of_a_unit()
    {
        var record = new LaunchRecord(Record);
        record.Set("a", isLaunched: true);

        record.Set(new Dictionary<string, Interruption> { ["a"] = new(["b", "c"]) });
        record.Set(new Dictionary<string, Interruption> { ["a"] = new(["c"]) });

        Assert.Equal("c", Assert.Single(new LaunchRecord(Record).InterruptionOf("a")!.WaitsFor));
    }

    // Units of upstream fleet or of an older release, without a record of their start.
    [Theory]
    [InlineData("active", true)]
    [InlineData("activating", true)]
    [InlineData("failed", true)]
    [InlineData("inactive", false)]
    [InlineData("deactivating", false)] // a killed fleetd had requested the stop
    public async Task A_unit_without_a_record_counts_as_launched_if_its_state_shows_a_start(string state, bool isLaunched)
    {
        await _manager.LoadAsync(Unit, FakeMachine.Text, Cancel);
        _manager.Become(Unit, state, "");
        var units = NewUnits();
        await units.ReadAsync(Cancel);
        Assert.Equal(isLaunched, units.Current[Unit].IsLaunched);

        // After the first read the result is remembered. It does not follow the state of the unit.
        _manager.Become(Unit, isLaunched ? "inactive" : "active", "");
        await units.ReadAsync(Cancel);
        Assert.Equal(isLaunched, units.Current[Unit].IsLaunched);
    }

    [Fact]
    public async Task A_text_that_was_changed_outside_fleetd_is_another_unit_file()
    {
        await _manager.LoadAsync(Unit, FakeMachine.Text, Cancel);
        var units = NewUnits();
        string before = (await units.ReadAsync(Cancel))[Unit].Hash;
        await _manager.LoadAsync(Unit, "[Service]\nExecStart=/usr/bin/docker run --name app image\n", Cancel);
        var after = (await units.ReadAsync(Cancel))[Unit];

        Assert.NotEqual(before, after.Hash);
        Assert.Equal("app", after.Container?.Name);
    }

    [Fact]
    public async Task A_unit_that_no_longer_exists_is_removed()
    {
        await _manager.LoadAsync(Unit, FakeMachine.Text, Cancel);
        var units = NewUnits();
        await units.ReadAsync(Cancel);
        await _manager.UnloadAsync(Unit, Cancel);

        Assert.Empty(await units.ReadAsync(Cancel));
        Assert.Empty(units.Current);
    }

    [Fact]
    public void After_a_reboot_no_unit_counts_as_launched()
    {
        new LaunchRecord(Record).Set(Unit, isLaunched: true);
        Assert.True(new LaunchRecord(Record).Contains(Unit));

        File.WriteAllText(Record, $"another boot\n{Unit}");
        Assert.False(new LaunchRecord(Record).Contains(Unit));
    }

    // The unit is still active when fleetd ends, because its stop waits for other units.
    [Fact]
    public async Task The_next_process_owes_an_interrupted_unit_its_start_once_the_awaited_unit_has_started()
    {
        var units = NewUnits();
        foreach (string name in (string[])[Unit, "b.service"])
        {
            await _manager.LoadAsync(name, FakeMachine.Text, Cancel);
            await units.ReadAsync(Cancel);
            await units.LaunchAsync(name, Cancel);
        }

        units.Interrupt([Unit]);
        units.Interrupt(["b.service"], waitFor: Unit);
        var next = NewUnits();
        await next.ReadAsync(Cancel);
        Assert.Equal([true, false], next.Current.Values.Select(unit => unit.NeedsStart));

        await next.LaunchAsync(Unit, Cancel);
        Assert.Equal([false, true], (await NewUnits().ReadAsync(Cancel)).Values.Select(unit => unit.NeedsStart));
    }

    [Fact]
    public async Task A_command_is_recorded_before_its_start_unless_the_start_is_refused()
    {
        await _manager.LoadAsync(Unit, "[Service]\nType=oneshot\nExecStart=/migrate\n", Cancel);
        var units = NewUnits();
        await units.ReadAsync(Cancel);
        _manager.Failures[$"Start {Unit}"] = "a unit it needs is missing";
        await Assert.ThrowsAsync<IOException>(() => units.LaunchAsync(Unit, Cancel));
        Assert.True((await NewUnits().ReadAsync(Cancel))[Unit].NeedsStart);

        // fleetd is killed before it gets the answer of the unit manager.
        _manager.Failures.Clear();
        _manager.Pauses[$"Start {Unit}"] = new TaskCompletionSource().Task;
        _ = units.LaunchAsync(Unit, Cancel);
        Assert.False((await NewUnits().ReadAsync(Cancel))[Unit].NeedsStart);
    }

    // The agent unloads each of its units that has no order.
    [Theory]
    [InlineData(ProxyUnit.Heading)]
    [InlineData("# fleetd runs this unit for Backup=.\n")]
    public async Task The_helpers_of_fleetd_are_no_units_of_the_agent(string heading)
    {
        await _manager.LoadAsync(Unit, heading + FakeMachine.Text, Cancel);

        Assert.Empty(await NewUnits().ReadAsync(Cancel));
    }

    [Fact]
    public void The_state_of_a_unit_with_a_container_does_not_depend_on_its_manager_alone() =>
        Assert.False(NewUnits().Recognise(Unit, "[Service]\nExecStart=/bin/docker run --name app image\n").IsPlain);

    private LocalUnits NewUnits() => new(_manager, new(Record), new SpecifierContext { HostName = "host" });
}
