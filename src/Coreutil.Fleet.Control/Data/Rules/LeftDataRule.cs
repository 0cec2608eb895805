using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>A strict service leaves no data behind, by a new file or a new instance. Another sticky service gets a note.</summary>
internal sealed class LeftDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome) => FindLeftBySibling(outcome).Concat(FindUnnamed(outcome));

    private static IEnumerable<Violation> FindUnnamed(Outcome outcome)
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
            var held = present is null
                ? owned.Where(place => !IsTakenOver(place, job, outcome))
                : owned.Intersect(DataView.PlacesOf(present));
            foreach (var left in held.Except(DataView.PlacesOf(job)))
            {
                yield return Describe(job, left, fresh) with { Weight = WeightOf(job, present, outcome.Proposal) };
            }
        }
    }

    /// <summary>A new instance names the data of one that is stopped or gone, but the scheduler keeps their copies apart.</summary>
    private static IEnumerable<Violation> FindLeftBySibling(Outcome outcome)
    {
        foreach (var job in outcome.Changed.Where(job => Outcome.CanRun(job) && WriterRule.IsWriter(job)))
        {
            foreach (var claim in DataClaim.DataOf(job).Where(claim => !outcome.HasUsed(job, claim)))
            {
                var siblings = outcome.UsesOf(claim).Select(use => use.Unit).Where(unit => DataView.AreSiblings(job.Name, unit)).ToList();
                if (siblings is [var sibling, ..] && !siblings.Exists(IsLaunched))
                {
                    string text = $"{job.Name} starts empty on any machine where {sibling} has not run, because each instance has "
                        + $"its own copy of {claim}";
                    yield return new(claim.Place, text, job.Name)
                    {
                        Weight = job.Requirements.IsStrict && !IsLoaded(job.Name) ? Weight.UnlessAbandoned : Weight.Note,
                        Advice = $"for that data, start {sibling} instead",
                    };
                }
            }
        }

        bool IsLoaded(string unit) => outcome.Proposal.Before.Jobs.GetValueOrDefault(unit) is { TargetState: not TargetState.Inactive };

        bool IsLaunched(string unit) => outcome.Units.GetValueOrDefault(unit) is { TargetState: TargetState.Launched };
    }

    private static bool IsOwned(DataRecord record, string unit) => record.Kind != DataKind.Unit
        && record.Uses.Any(use => use.Unit == unit && use is { Role: DataRole.Owner, Standing: not DataStanding.Older });

    /// <summary>A new unit may have the former name of a renamed one, which still has the data.</summary>
    private static bool IsTakenOver(DataPlace place, Job job, Outcome outcome) => outcome.Units.Values
        .Any(other => DataView.RoleOf(other, place) == DataRole.Owner && !DataView.AreApart(job, other) && other.Name != job.Name);

    private static Weight WeightOf(Job job, Job? present, Proposal proposal)
    {
        bool isStrict = job.Requirements.IsStrict || present is { Requirements.IsStrict: true };
        bool mayStartEmpty = job.Requirements.StatedStickiness == Stickiness.None;
        bool isOfFleet1 = !proposal.IsDeployment && !job.Requirements.IsSticky && job.Application.Used is null;
        return isStrict && !mayStartEmpty && !isOfFleet1 ? Weight.UnlessAbandoned : Weight.Note;
    }

    private static Violation Describe(Job job, DataPlace left, DataClaim? fresh)
    {
        string cause = $"its new file does not name its data {left}";
        if (fresh is null)
        {
            return new(left.Key, $"{job.Name}: {cause}, which stays on its machine", job.Name) { Advice = "keep that name" };
        }

        return new(left.Key, $"{job.Name} would start empty in {fresh}, because {cause}", job.Name)
        {
            Advice = "keep that name, or name both in one release, move the files, and then drop the old one",
        };
    }
}
