using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>In a cluster with private ports, a <c>Port=</c> is closed from its first moment.</summary>
internal sealed class OpenPortRule : IAdmissionRule
{
    private const string ToOpen = "open the ports of the cluster with 'coreutil setup --private-ports=false', or that option of a node";

    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var services = outcome.Changed.Where(job => job.Requirements.Service.EndpointPort is not null).DistinctBy(job => job.Service);
        return services.SelectMany(job => Judge(job, outcome));
    }

    private static IEnumerable<Violation> Judge(Job job, Outcome outcome)
    {
        var wanted = outcome.MachinesFor(job);
        if (wanted is [var first, ..] && wanted.All(machine => machine.RefusesPorts))
        {
            string cause = $"no machine can keep its Port= private: Machine({first.Id}): {first.FilterObstacle}";
            yield return new(job.Service, $"{job.Service}: {cause}. Or {ToOpen}", job.Name);
        }

        bool isFiltered = wanted.Any(machine => machine.HasPrivatePorts);
        if (isFiltered && UnitPort.FindGap(job) is { } gap)
        {
            yield return Violation.OfChangedFile(job, $"{gap}. Or {ToOpen}");
        }

        if ((isFiltered || job.Application.Site.Password is not null) && UnitPort.FindPublished(job) is { } published)
        {
            yield return new($"{job.Service} published", published, job.Name) { Weight = Weight.Note };
        }
    }
}
