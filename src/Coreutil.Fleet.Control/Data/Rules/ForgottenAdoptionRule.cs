using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>A new unit of an application does not lack the data that its file had before, outside all applications.</summary>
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
                string text = $"{job.Name} starts empty, without {left.Place} of the destroyed {plain}";
                var weight = outcome.Proposal.IsDeployment ? Weight.UnlessAbandoned : Weight.Note;
                yield return new(left.Place.Key, text, job.Name) { Weight = weight, Advice = "to get that data, deploy with --adopt" };
            }
        }
    }

    private static bool IsLeft(DataRecord record, string plain, Job job) => record.Uses.Any(use => use.Unit == plain && use.App is null)
        && !job.Requirements.Data.Any(data => data.Place.Overlaps(record.Place));
}
