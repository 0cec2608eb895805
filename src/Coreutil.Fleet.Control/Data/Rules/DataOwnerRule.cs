using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>
/// Data keeps its owner when no unit names it any more. The owner's own file without <c>--app</c> is refused. Any other permanent unit gets
/// a note, because that is the way to hand data over.
/// </summary>
internal sealed class DataOwnerRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome) =>
        from job in outcome.Changed
        where outcome.Proposal.MayStart(job) && outcome.Proposal.FindPreviewOf(job) is null
        from claim in DataClaim.Of(job)
        where claim.Data is not null && !outcome.HasUsed(job, claim)
        from record in outcome.Proposal.Before.Data.Overlapping(claim.Data!)
        where IsLeft(record, job, outcome) && !outcome.FindSharing(job, claim).Any(use => use.Job.App == record.Owner)
        select Describe(job, claim, record);

    /// <summary>The prefix of an application can give a volume the name that a destroyed unit has used for other data.</summary>
    private static bool IsLeft(DataRecord record, Job job, Outcome outcome)
    {
        if (record.Owner is not null && record.Owner != job.App)
        {
            return true;
        }

        bool hasLiving = record.Uses.Any(use => outcome.Proposal.Before.Jobs.ContainsKey(use.Unit));
        return record.Kind == DataKind.Volume && job.App is not null && !hasLiving && record.Uses.Any(use => use.Unit.Length > 0);
    }

    private static Violation Describe(Job job, DataClaim claim, DataRecord record)
    {
        string key = $"{job.Name} {claim.Place}";
        if (record.Owner is not { } app || app == job.App)
        {
            string user = record.Uses.First(use => use.Unit.Length > 0).Unit;
            return new(key, $"{job.Name}: {claim} has the data of the destroyed {user}, and the unit will use it") { Weight = Weight.Note };
        }

        string cause = $"{job.Name}: {claim} has the data of the application {app}";
        if (job.App is null && record.Uses.Any(use => Instance.ServiceOf(use.Unit) == $"{app}-{job.Service}"))
        {
            return new(key, $"{cause}: add --app {app}, or give the file another name to take the data over", job.Name);
        }

        return new(key, $"{cause}, and the unit will use it") { Weight = Weight.Note };
    }
}
