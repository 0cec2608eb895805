using Coreutil.Supervisor.Jobs;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Units;

namespace Coreutil.Tests.Supervisor.Jobs;

public sealed class UnitTableTests
{
    private readonly Dictionary<string, UnitDefinition> _files = [];
    private readonly List<string> _taken = [];
    private readonly List<string> _refusals = [];
    private readonly JobQueue _jobs;
    private readonly UnitTable _units;

    public UnitTableTests()
    {
        var index = new DependencyIndex();
        _jobs = new(index, _ => { }, _ => { }, _ => { }, (_, _, _) => { });
        _units = new(
            index,
            _jobs,
            _files.GetValueOrDefault,
            (_, definition) => definition is null ? null : new PassiveUnit(definition, TimeProvider.System),
            unit => _taken.Add(unit.Name))
        {
            OnRefused = (name, reason) => _refusals.Add($"{name}: {reason}"),
        };
    }

    [Fact]
    public void A_refused_job_that_nobody_waits_for_is_reported()
    {
        Write("a", new() { Requires = ["b"] });

        _units.EnqueueAll(["a"], JobKind.Start);

        Assert.Equal(["a: Failed to enqueue start job, ignoring: Unit b not found."], _refusals);
    }

    [Fact]
    public void A_unit_is_loaded_when_it_is_requested()
    {
        Write("a", new());

        Assert.Null(_units.Look("a"));
        Assert.Same(_units.Find("a"), _units.Find("a"));
        Assert.NotNull(_units.Look("a"));
        Assert.Null(_units.Find("b"));
        Assert.Equal(["a"], _taken);
    }

    // As in systemd, the reference may lead over any number of other units.
    [Fact]
    public void An_inactive_unit_is_in_memory_while_an_active_one_refers_to_it()
    {
        Write("a", new() { Wants = ["b"] });
        Write("b", new() { PartOf = ["c"] });
        Write("c", new());
        _units.Find("b");
        _units.Find("c");
        var up = _units.Find("a")!;
        up.TryStart();
        Assert.Equal(["a", "b", "c"], _units.InMemory.Select(unit => unit.Name));
        Assert.Empty(_units.Unreferenced([_units.Find("b")!]));

        up.Stop(isRestart: false);

        Assert.Empty(_units.InMemory);
        Assert.Equal(["a", "b", "c"], _units.Unreferenced([up]).Select(unit => unit.Name).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void A_unit_with_a_job_is_in_memory()
    {
        Write("a", new());
        var unit = _units.Find("a")!;
        Assert.False(_units.IsInMemory(unit));

        _jobs.Add(unit, JobKind.Start);

        Assert.True(_units.IsInMemory(unit));
    }

    [Fact]
    public void A_new_unit_with_the_name_of_a_dropped_one_is_another_unit()
    {
        Write("a", new() { Wants = ["b"] });
        Write("b", new());
        var first = _units.Find("a")!;
        _units.Drop(first);

        Assert.NotSame(first, _units.Find("a"));
        Assert.False(_units.Has(first));
        Assert.Equal(["a"], _units.ReferringTo(_units.Find("b")!).Select(unit => unit.Name));
    }

    private void Write(string name, UnitDependencies dependencies) => _files[name] = new() { Name = name, Description = name, Dependencies = dependencies };
}
