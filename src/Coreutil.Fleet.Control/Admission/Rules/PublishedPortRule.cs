using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A published port names its address, because the engines otherwise open it to everybody, past each firewall.</summary>
internal sealed class PublishedPortRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome) => outcome.Changed.SelectMany(job => Judge(job, outcome.Proposal));

    private static IEnumerable<Violation> Judge(Job job, Proposal proposal)
    {
        foreach (var (line, ports) in job.Application.Container?.BarePorts ?? [])
        {
            yield return Refuse(job, "PublishPort=", line, ports);
        }

        // The units of upstream fleet publish their ports so. Only an instance tells which port a %i means.
        bool isOfUpstream = !proposal.IsDeployment && job.Application.Container is null;
        foreach (string ports in isOfUpstream || UnitName.IsTemplate(job.Name) ? [] : UnitPort.FindBareFlags(job))
        {
            yield return Refuse(job, "-p ", ports, ports);
        }
    }

    private static Violation Refuse(Job job, string setting, string written, string ports) => Violation.OfChangedFile(
        job,
        $"{job.Service}: {setting}{written} is open to everybody, also behind a firewall: "
        + $"write {setting}127.0.0.1:{ports} for this machine alone, or {setting}0.0.0.0:{ports} if you mean it");
}
