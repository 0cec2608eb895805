using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>Notes where data gives a unit another machine than its file suggests.</summary>
internal sealed class PlacementRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        // The API's answer for a single unit has no place for a note.
        if (outcome.Proposal.Kind == ProposalKind.SingleUnit)
        {
            yield break;
        }

        var onePerService = outcome.Changed.Where(Outcome.CanRun).DistinctBy(job => job.Service);
        foreach (var job in onePerService)
        {
            if (Explain(job, outcome) is { } text)
            {
                yield return new(job.Name, $"{job.Name} {text}") { Weight = Weight.Note };
            }
        }
    }

    /// <summary>Continues a sentence that begins with the job's name. Returns null if the file alone decides its machine.</summary>
    private static string? Explain(Job job, Outcome outcome)
    {
        // The file names a machine, but a move or a restore has taken the data to another one.
        if (DataTexts.FindStalePin(job) is { } moved)
        {
            return moved;
        }

        // Its directory lies above or below the data of a sticky unit, so it may or may not follow that unit.
        var lasting = DataClaim.Of(job).Where(claim => claim.Data is { IsLasting: true });
        var sharers = lasting.SelectMany(claim => outcome.FindSharing(job, claim)).Select(use => use.Job);
        return Spreading.Explain(job, sharers, outcome.Units, outcome.Proposal.Before.Data);
    }
}
