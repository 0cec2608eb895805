using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Releases;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary><c>Check=none</c> waits until all machines know it.</summary>
internal sealed class DeclinedCheckRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var older = outcome.Proposal.Before.Machines.Values.Where(one => PreviousRelease.RefusesCheckNone(one.CoreutilVersion));
        return
            from job in outcome.Changed
            where job.Requirements.Service.DeclinesCheck
            from machine in older.Take(1)
            let text = $"{job.Service}: Machine({machine.Id}) runs {machine.CoreutilVersion}, which cannot scale a unit with Check=none: "
                + "leave the line out until all machines are upgraded, because no route is checked before that"
            select new Violation(job.Service, text, job.Name) { Weight = Weight.IfNewUnlessRollback };
    }
}
