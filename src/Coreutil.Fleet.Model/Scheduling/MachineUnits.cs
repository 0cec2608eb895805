using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// The units of a registered machine, as <see cref="Placement.UnitsOn"/> defines them. It shows <see cref="Placement"/> only the units
/// that concern a job, which gives the same answer as all of them. Each change of the scheduled jobs needs a new object.
/// </summary>
public sealed class MachineUnits
{
    private readonly UnitIndex _placed;
    private readonly IReadOnlyList<Job> _allGlobals;
    private readonly UnitIndex _globals;
    private ImmutableArray<Job>? _all;
    private Resources? _resources;

    public MachineUnits(MachineState machine, UnitIndex placed, IReadOnlyList<Job> globals)
    {
        (Machine, _placed, _allGlobals) = (machine, placed, globals);
        _globals = FitGlobals(absent: null);
        Count = placed.Jobs.Count + _globals.Jobs.Count;
    }

    public MachineState Machine { get; }

    public int Count { get; }

    public ImmutableArray<Job> All => _all ??= [.. _placed.Jobs, .. _globals.Jobs];

    public Resources Resources =>
        _resources ??= _globals.Jobs.Aggregate(_placed.Resources, (sum, job) => sum.Plus(job.Requirements.Resources));

    /// <inheritdoc cref="Board.PressureOn"/>
    public double PressureWith(Resources needs)
    {
        var sum = Resources.Plus(needs);

        // A machine that reports no size counts as full.
        return Machine is { Memory: > 0, Cpus: > 0 } ? Math.Max(sum.Memory / Machine.Memory, sum.Cpus / Machine.Cpus) : 1;
    }

    public bool Has(string name) => _placed.Has(name) || _globals.Has(name);

    /// <inheritdoc cref="UnitIndex.Around"/>
    public IEnumerable<Job> Around(Job job) => _placed.Around(job).Concat(_globals.Around(job));

    /// <summary>Returns the units that need this one, directly or through others.</summary>
    public IEnumerable<Job> DependentsOf(string name)
    {
        var names = Dependents.Of(
            name, needed => _placed.DependentsOf(needed).Concat(_globals.DependentsOf(needed)).Select(job => job.Name));
        return _placed.InOrder(names).Concat(_globals.InOrder(names));
    }

    /// <inheritdoc cref="Placement.FindObstacle"/>
    public string? FindObstacle(Job job) => Placement.FindMismatch(job, Machine, Around(job)) ?? FindShortage(job, job.Name, _globals);

    /// <summary>Returns why the job would lack memory if it arrived now. The global units that it keeps away then count too.</summary>
    public string? FindShortageOnArrival(Job job) => FindShortage(job, job.Name, FitGlobals(absent: job.Name));

    /// <summary>Returns each global unit that fits beside the units before it.</summary>
    /// <param name="absent">A scheduled job that does not count, or null.</param>
    private UnitIndex FitGlobals(string? absent)
    {
        var fitting = new UnitIndex();
        foreach (var job in _allGlobals)
        {
            var neighbours = _placed.Around(job).Where(other => other.Name != absent).Concat(fitting.Around(job));
            if ((Placement.FindMismatch(job, Machine, neighbours) ?? FindShortage(job, absent ?? job.Name, fitting)) is null)
            {
                fitting.Add(job);
            }
        }

        return fitting;
    }

    private string? FindShortage(Job job, string absent, UnitIndex globals) =>
        Placement.FindShortage(job, Machine, _placed.ReservedBeside(absent) + globals.ReservedBeside(job.Name));
}
