using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Releases;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A line that the previous release would refuse, or ignore with harm, waits until all machines know it.</summary>
internal sealed class NewSettingRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome) =>
        from machine in outcome.Proposal.Before.Machines.Values.DistinctBy(machine => machine.CoreutilVersion)
        from job in outcome.Changed
        let lack = DescribeLack(job, machine.CoreutilVersion)
        where lack is not null
        let text = $"{job.Service}: Machine({machine.Id}) runs {machine.CoreutilVersion}, which {lack}"
        select new Violation(job.Service, text, job.Name) { Weight = Weight.IfNewUnlessRollback };

    private static string? DescribeLack(Job job, string version)
    {
        if (job.Requirements.Service.DeclinesCheck && PreviousRelease.RefusesCheckNone(version))
        {
            return "cannot scale a unit with Check=none: "
                + "leave the line out until all machines are upgraded, because no route is checked before that";
        }

        bool hasNewLine = job.Application is { HasSiblings: true } or { PrivatePorts.IsEmpty: false };
        return hasNewLine && PreviousRelease.IgnoresSiblingsAndPrivatePorts(version)
            ? "would ignore Siblings= and PrivatePorts=: upgrade it first"
            : null;
    }
}
