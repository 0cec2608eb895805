using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>
/// One deployment cannot lead a port of <c>Connect=</c> to another service. A machine opens the ports of the new file while the old one
/// still runs, so it would wait for ever. A service that leaves with the deployment may only be getting another name.
/// </summary>
internal sealed class ReusedPortRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome) =>
        from job in outcome.Changed
        let present = outcome.Proposal.Before.Jobs.GetValueOrDefault(job.Name)
        where outcome.Proposal.IsDeployment && present is { TargetState: TargetState.Launched }
        from wanted in job.Application.Connections
        from held in present.Application.Connections
        where held.Listener == wanted.Listener && held.Service != wanted.Service
        where outcome.Units.Keys.Any(name => UnitName.Prefix(name) == held.Service)
        let text = $"{job.Service}: Connect={wanted} needs a port that leads to {held.Service} until the unit is replaced: "
            + "choose another one, by --set if need be"
        select new Violation(text, text, job.Name) { Weight = Weight.IfNewUnlessRollback };
}
