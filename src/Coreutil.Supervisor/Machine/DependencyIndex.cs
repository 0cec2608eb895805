using System.Collections.Immutable;
using Coreutil.Units;

namespace Coreutil.Supervisor.Machine;

/// <summary>
/// Finds the units whose files name a given unit. With this index, a change costs time for the dependent units only, not for all loaded units.
/// </summary>
public sealed class DependencyIndex
{
    private readonly Dictionary<string, UnitDependencies> _known = new(StringComparer.Ordinal);
    private readonly Mentions _referring = new();
    private readonly Mentions _rivals = new();
    private readonly Mentions _ordered = new();

    /// <summary>Called when a unit was loaded, or when its files were read again.</summary>
    public void Set(string unit, UnitDependencies dependencies)
    {
        Remove(unit);
        _known[unit] = dependencies;
        foreach (var (index, names) in Entries(dependencies))
        {
            index.Add(unit, names);
        }
    }

    public void Remove(string unit)
    {
        if (!_known.Remove(unit, out var dependencies))
        {
            return;
        }

        foreach (var (index, names) in Entries(dependencies))
        {
            index.Remove(unit, names);
        }
    }

    /// <summary>Returns the units whose requirements, followers or triggers name <paramref name="unit"/> (<see cref="UnitDependencies.Referred"/>).</summary>
    public IReadOnlyCollection<string> ReferringTo(string unit) => _referring.Of(unit);

    /// <summary>Returns the units whose Conflicts= names <paramref name="unit"/>.</summary>
    public IReadOnlyCollection<string> RivalsOf(string unit) => _rivals.Of(unit);

    /// <summary>Returns the units whose After= or Before= names <paramref name="unit"/>.</summary>
    public IReadOnlyCollection<string> OrderedBy(string unit) => _ordered.Of(unit);

    /// <summary>Returns all units that name <paramref name="unit"/> in any list, with their dependencies.</summary>
    public IncomingDependencies IncomingOf(string unit, Func<string, bool> counts) =>
        new(unit, [.. Naming(unit).Where(counts).Order(StringComparer.Ordinal).Select(name => (name, _known[name]))]);

    public IEnumerable<string> Naming(string unit) => ReferringTo(unit).Union(RivalsOf(unit)).Union(OrderedBy(unit));

    private IEnumerable<(Mentions Index, IEnumerable<string> Names)> Entries(UnitDependencies dependencies) =>
        [(_referring, dependencies.Referred), (_rivals, dependencies.Conflicts), (_ordered, dependencies.After.Concat(dependencies.Before))];
}

/// <summary>The dependencies of other units on one unit. For example, RequiredBy= is the reverse of Requires=.</summary>
public sealed class IncomingDependencies(string unit, ImmutableArray<(string Name, UnitDependencies Dependencies)> naming)
{
    /// <summary>Returns the names of the units that have this unit in the given list.</summary>
    public IEnumerable<string> By(Func<UnitDependencies, ImmutableArray<string>> list) => naming.Where(other => list(other.Dependencies).Contains(unit)).Select(other => other.Name);
}
