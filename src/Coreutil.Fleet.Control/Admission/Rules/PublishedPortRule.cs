using Coreutil.Fleet.Admission.Proposals;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A <c>PublishPort=</c> names its address, because the engines otherwise open it to everybody, past each firewall.</summary>
internal sealed class PublishedPortRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome) =>
        from job in outcome.Changed
        from bare in job.Application.Container?.BarePorts ?? []
        let text = $"{job.Service}: PublishPort={bare.Line} is open to everybody, also behind a firewall: "
            + $"write PublishPort=127.0.0.1:{bare.Ports} for this machine alone, or PublishPort=0.0.0.0:{bare.Ports} if you mean it"
        select ChangedFile.Refuse(job, text);
}
