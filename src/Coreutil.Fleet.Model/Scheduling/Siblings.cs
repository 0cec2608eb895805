using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Finds the addresses for <c>Siblings=</c>. An instance counts while it has a machine, whether it runs there or not.</summary>
public static class Siblings
{
    /// <summary>Returns <see cref="Assignment.Siblings"/> for a machine with these units.</summary>
    /// <param name="all">The units of the cluster, sorted by name.</param>
    public static ImmutableArray<Sibling> Of(IEnumerable<Job> units, IEnumerable<Job> all, RegistrySnapshot snapshot)
    {
        var services = units.Where(job => job.Application.HasSiblings).Select(job => job.Service).ToHashSet(StringComparer.Ordinal);
        return
        [
            .. from job in services.Count == 0 ? [] : all
               where job is { TargetMachine: not null, IsExtra: false } && services.Contains(job.Service)
               let address = snapshot.HostOf(job.TargetMachine!).PublicIp
               where address.Length > 0 && !address.Any(char.IsWhiteSpace)
               select new Sibling(job.Name, address),
        ];
    }
}
