using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Finds the units that <c>MachineOf=</c> or <c>MachineID=</c> keeps on one machine, also through other units.</summary>
/// <param name="units">They are read at the first question.</param>
public sealed class TiedUnits(IEnumerable<Job> units)
{
    private readonly Dictionary<string, string> _groups = new(StringComparer.Ordinal);

    /// <summary>Links each unit with its peers and its fixed machine, in both directions.</summary>
    private ILookup<string, string> Links => field ??= (
        from job in units
        from other in job.Requirements.Peers.Append(job.Requirements.MachineId).OfType<string>()
        from link in ((string From, string To)[])[(job.Name, other), (other, job.Name)]
        select link).ToLookup(link => link.From, link => link.To);

    public bool AreTied(Job one, Job other) => GroupOf(one.Name) == GroupOf(other.Name);

    private string GroupOf(string unit)
    {
        if (!_groups.ContainsKey(unit))
        {
            foreach (string member in Dependents.Of(unit, name => Links[name]).Add(unit))
            {
                _groups[member] = unit;
            }
        }

        return _groups[unit];
    }
}
