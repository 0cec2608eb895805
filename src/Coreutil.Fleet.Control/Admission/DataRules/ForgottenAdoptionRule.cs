using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Admission.DataRules;

/// <summary>Warns if a new unit of an application lacks the data that its file had before, as a unit outside all applications.</summary>
internal sealed class ForgottenAdoptionRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var before = outcome.Proposal.Before;
        foreach (var job in outcome.Changed.Where(job => job.App is not null && !before.Jobs.ContainsKey(job.Name)))
        {
            string prefix = $"{job.App}-";
            if (!job.Name.StartsWith(prefix, StringComparison.Ordinal) || before.Data.UsedBy(job.Name).Any())
            {
                continue;
            }

            string plain = job.Name[prefix.Length..];
            if (!before.Jobs.ContainsKey(plain) && before.Data.UsedBy(plain).FirstOrDefault(one => IsLeft(one, plain, job)) is { } left)
            {
                string text = $"{job.Name} starts empty, without {left.Place} of the destroyed {plain}: to get that data, "
                    + $"destroy {job.Name}, run {Hint.Of("data forget", job.Name)}, and deploy with --adopt";
                yield return new(job.Name, text) { Weight = Weight.Warning };
            }
        }
    }

    private static bool IsLeft(DataRecord record, string plain, Job job) => record.Uses.Any(use => use.Unit == plain && use.App is null)
        && !job.Requirements.Data.Any(data => data.Place.Overlaps(record.Place));
}
