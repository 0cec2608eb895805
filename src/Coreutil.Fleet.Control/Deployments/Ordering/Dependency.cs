using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments.Ordering;

[Flags]
internal enum DependencyKinds
{
    None = 0,
    After = 1,
    Wants = 2,

    /// <summary>Also <c>Requisite=</c>, <c>BindsTo=</c> and <c>PartOf=</c>.</summary>
    Requires = 4,
    MachineOf = 8,
    Connect = 16,

    /// <summary>From a timer, socket or path to its service.</summary>
    Trigger = 32,

    /// <summary>The unit needs the other one on its own machine.</summary>
    Tie = Requires | MachineOf,

    /// <summary>The unit cannot work without the other one.</summary>
    Essential = Tie | Connect | Trigger,
    All = Essential | After | Wants,
}

/// <summary>A reference in a unit file to a unit that it needs. That unit may be missing, or belong to the host.</summary>
/// <param name="Unit">The name of a template stands for its instances.</param>
internal readonly record struct Dependency(string Unit, DependencyKinds Kind)
{
    /// <summary>Returns the dependencies of these kinds. A new setting that makes one unit need another gets a line here.</summary>
    public static List<Dependency> Of(Job job, DependencyKinds kinds)
    {
        var found = new List<Dependency>();
        if ((kinds & (DependencyKinds.After | DependencyKinds.Wants)) != 0)
        {
            var file = new UnitFile(UnitText.Read(job.Unit.Text));
            Add(DependencyKinds.After, Dependents.ReadNames(job.Name, file, "After"));
            Add(DependencyKinds.Wants, Dependents.ReadNames(job.Name, file, "Wants"));
        }

        Add(DependencyKinds.Requires, job.Requirements.Needs);
        Add(DependencyKinds.MachineOf, job.Requirements.Peers);
        Add(DependencyKinds.Connect, job.Application.Connections.Select(connection => $"{connection.Service}.service"));
        Add(DependencyKinds.Connect, job.Application.Connections.Select(connection => $"{connection.Service}@.service"));
        Add(DependencyKinds.Trigger, job.Requirements.Triggered is { } service ? [service] : []);
        return found;

        void Add(DependencyKinds kind, IEnumerable<string> units)
        {
            if (kinds.HasFlag(kind))
            {
                found.AddRange(units.Select(unit => new Dependency(unit, kind)));
            }
        }
    }

    public static IEnumerable<string> UnitsOf(Job job, DependencyKinds kinds) => Of(job, kinds).Select(dependency => dependency.Unit);
}
