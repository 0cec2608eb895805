using Coreutil.Core.Net;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>With private ports, <c>Port=</c> needs a machine that can filter. Without them, it is open on a public address.</summary>
internal sealed class OpenPortRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var services = outcome.Changed.Where(job => job.Requirements.Service.EndpointPort is not null).DistinctBy(job => job.Service);
        return services.Select(job => Judge(job, outcome)).OfType<Violation>();
    }

    private static Violation? Judge(Job job, Outcome outcome)
    {
        var (wanted, proposal) = (outcome.MachinesFor(job), outcome.Proposal);
        if (wanted is [var first, ..] && wanted.All(machine => machine.RefusesPorts))
        {
            string text = $"{job.Service}: no machine can keep its Port= private: Machine({first.Id}): {first.FilterObstacle}";
            return new(job.Service, text, job.Name) { Weight = proposal.IsDeployment ? Weight.IfNew : Weight.Warning };
        }

        bool isMeantPrivate = job.Application.Site.Password is not null || wanted.Any(machine => machine.HasPrivatePorts);
        if (isMeantPrivate && UnitPort.FindPublished(job) is { } published)
        {
            return new(job.Service, published, job.Name) { Weight = Weight.Warning };
        }

        if (proposal.IsDeployment && wanted.FirstOrDefault(IsExposed) is { } exposed)
        {
            string text = $"{job.Service}: its Port= is open on the public address {exposed.PublicIp}, with a container even behind ufw: "
                + "close it with 'coreutil setup --private-ports'";
            return new(job.Service, text, job.Name) { Weight = Weight.Warning };
        }

        if (wanted.Any(machine => machine.HasPrivatePorts) && UnitPort.FindGap(job) is { } gap)
        {
            return new(job.Service, gap, job.Name) { Weight = Weight.Warning };
        }

        return null;
    }

    /// <summary>A machine without a roster cannot have the option, so nothing would end its warning.</summary>
    private static bool IsExposed(MachineState machine) =>
        machine is { HasPrivatePorts: false, PortFilter: not null } && PublicAddress.Is(machine.PublicIp);
}
