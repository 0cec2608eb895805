using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Admission.DataRules;

/// <summary>Names the data that the new file of a sticky service lacks. A strict one never exchanges its data for an empty place.</summary>
internal sealed class LeftDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var before = outcome.Proposal.Before;
        foreach (var job in outcome.Changed.Where(job => Outcome.CanRun(job) && !job.IsGlobal))
        {
            string name = outcome.PresentNameOf(job);
            var present = before.Jobs.GetValueOrDefault(name);
            var fresh = DataClaim.Of(job).FirstOrDefault(one => one.Data is { IsLasting: true } && before.Data.Find(one.Data) is null);

            // The record does not say which of its places a destroyed unit has named last, so only an empty start is news.
            if (present is null && (fresh is null || !job.Requirements.IsSticky))
            {
                continue;
            }

            var owned = before.Data.UsedBy(name).Where(record => IsOwned(record, name)).Select(record => record.Place);
            var held = present is null ? owned : owned.Intersect(DataView.PlacesOf(present));
            foreach (var left in held.Except(DataView.PlacesOf(job)))
            {
                yield return Describe(job, left, fresh, isPresent: present is not null);
            }
        }
    }

    private static bool IsOwned(DataRecord record, string unit) => record.Kind != DataKind.Unit
        && record.Uses.Any(use => use.Unit == unit && use is { Role: DataRole.Owner, Standing: not DataStanding.Older });

    private static Violation Describe(Job job, DataPlace left, DataClaim? fresh, bool isPresent)
    {
        string cause = $"its new file does not name its data {left}";
        if (fresh is null)
        {
            return new(job.Name, $"{job.Name}: {cause}, which stays on its machine") { Weight = Weight.Warning };
        }

        if (job.Requirements.IsStrict && isPresent)
        {
            string advice = "keep that name, or name both in one release, move the files, and then drop the old one";
            string text = $"{job.Name} would start empty in {fresh}, because {cause}: {advice}";
            return new(job.Name, text, job.Name) { Weight = Weight.Always };
        }

        string warning = $"{job.Name} starts empty in {fresh} unless you have moved the files, because {cause}";
        return new(job.Name, warning) { Weight = Weight.Warning };
    }
}
