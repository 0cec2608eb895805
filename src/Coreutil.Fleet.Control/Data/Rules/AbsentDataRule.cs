using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>
/// A deployment says before its first step that a unit cannot reach data that it newly names, or no longer waits for. It also
/// names a job that runs again without its data. Other commands leave a strict unit waiting, so fleetctl asks after them.
/// </summary>
internal sealed class AbsentDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        var units = outcome.Changed.Where(job => NamesNewData(job, outcome) || StopsWaiting(job, outcome)).ToLookup(job => job.Name);
        var jobs = outcome.Changed.Where(job => RunsAgainOnData(job, outcome)).Select(job => job.Name).ToHashSet();
        if (proposal.Kind != ProposalKind.Deployment || units.Count + jobs.Count == 0)
        {
            yield break;
        }

        var notices = DataForecast.Of(ClusterState.Of(proposal.Before) with { Jobs = proposal.UnitsAfter });
        foreach (var notice in notices)
        {
            bool isJobWithoutData = jobs.Contains(notice.Unit) && !notice.IsWaiting;
            if (!units.Contains(notice.Unit) && !isJobWithoutData)
            {
                continue;
            }

            // No command can choose a copy that does not exist yet, so the advice follows at the end of the deployment.
            var weight = notice.IsWaiting && units[notice.Unit].Any(job => NamesNewData(job, outcome)) ? Weight.Always : Weight.Note;
            yield return new(notice.Unit, $"{notice.Unit} {notice.Cause}", notice.Unit) { Weight = weight };
        }
    }

    private static bool RunsAgainOnData(Job job, Outcome outcome)
    {
        if (job.Application.OnceHash is not { } hash || DataView.PlacesOf(job).Length == 0)
        {
            return false;
        }

        return outcome.Proposal.Before.Jobs.TryGetValue(job.Name, out var present) && present.Application.OnceHash != hash;
    }

    private static bool StopsWaiting(Job job, Outcome outcome) => !job.Requirements.IsStrict
        && outcome.Proposal.Before.Jobs.GetValueOrDefault(outcome.PresentNameOf(job)) is { Requirements.IsStrict: true };

    private static bool NamesNewData(Job job, Outcome outcome)
    {
        var had = outcome.Proposal.Before.Jobs.TryGetValue(outcome.PresentNameOf(job), out var present) ? DataView.PlacesOf(present) : [];
        return DataView.PlacesOf(job).Except(had).Any();
    }
}
