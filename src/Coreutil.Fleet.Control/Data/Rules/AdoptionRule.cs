using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>A file keeps its data when it becomes part of an application.</summary>
internal sealed class AdoptionRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome) => outcome.Changed
        .SelectMany(job => FindDropped(job, outcome).Concat(FindUnadopted(job, outcome))).Concat(FindMistakenVolumes(outcome));

    /// <summary>Returns the data that the new file of an adopted unit lacks.</summary>
    private static IEnumerable<Violation> FindDropped(Job job, Outcome outcome)
    {
        if (!outcome.Proposal.Before.Jobs.TryGetValue(job.Name, out var present) || present.App == job.App)
        {
            yield break;
        }

        foreach (var left in DataClaim.Of(present).Except(DataClaim.Of(job)).Where(claim => claim.Setting != DataClaim.Key))
        {
            string advice = left.Setting == DataClaim.Volume
                ? "keep that until the unit is adopted"
                : $"write StateDirectory=@DATA@, and add --set DATA={left.Path}";
            string text = $"{job.Name} has its data in {left}, which the new file lacks: {advice}";
            yield return new(job.Name, text, job.Name) { Weight = Weight.Always };
        }
    }

    /// <summary>Returns the data that the file of a new unit has had before, outside all applications.</summary>
    private static IEnumerable<Violation> FindUnadopted(Job job, Outcome outcome)
    {
        var before = outcome.Proposal.Before;
        string prefix = $"{job.App}-";
        bool isNew = !before.Jobs.ContainsKey(job.Name) && !before.Data.UsedBy(job.Name).Any();
        if (job.App is null || !isNew || !job.Name.StartsWith(prefix, StringComparison.Ordinal))
        {
            yield break;
        }

        string plain = job.Name[prefix.Length..];
        if (!before.Jobs.ContainsKey(plain) && before.Data.UsedBy(plain).FirstOrDefault(IsLeft) is { } left)
        {
            string text = $"{job.Name} starts empty, without {left.Place} of the destroyed {plain}";
            var weight = outcome.Proposal.IsDeployment ? Weight.UnlessAbandoned : Weight.Note;
            yield return new(left.Place.Key, text, job.Name) { Weight = weight, Advice = "to get that data, deploy with --adopt" };
        }

        bool IsLeft(DataRecord record) => record.Uses.Any(use => use.Unit == plain && use.App is null)
            && !job.Requirements.Data.Any(data => data.Place.Overlaps(record.Place));
    }

    /// <summary>
    /// A volume's line can mean its plain name, or that with the application's prefix. An adoption finds units by their names, so it can
    /// choose the one without the data.
    /// </summary>
    private static IEnumerable<Violation> FindMistakenVolumes(Outcome outcome)
    {
        if (outcome.Proposal is not { App: { } app, Before.Data: var records })
        {
            yield break;
        }

        string prefix = $"{app}-";
        bool hasAdopted = outcome.Changed.Any(job => !HasPrefix(job.Name));
        foreach (var job in outcome.Changed)
        {
            var volumes = job.Requirements.Data.Select(data => data.Place).Where(place => place.Kind == DataKind.Volume).ToList();
            foreach (var volume in volumes.Where(place => HasPrefix(place.Name) && records.Find(place) is null))
            {
                var plain = new DataPlace(DataKind.Volume, volume.Name[prefix.Length..]);
                if (records.Find(plain)?.Uses.FirstOrDefault(use => IsOfApp(use.App, use.Unit)) is { } former)
                {
                    yield return new(plain.Key, $"{job.Name} gets the empty {volume}, and not {plain} of {former.Unit}", job.Name)
                    {
                        Weight = WeightOf(job, volume),
                        Advice = $"for that data, deploy its file as {former.Unit} with --adopt, and rename it afterwards",
                    };
                }
            }

            foreach (var volume in volumes.Where(place => !HasPrefix(place.Name) && FindUser(place) is null))
            {
                var own = new DataPlace(DataKind.Volume, prefix + volume.Name);
                if (FindUser(own) is { } former)
                {
                    yield return new(own.Key, $"{job.Name} uses {volume}, and not {own} of {former}", job.Name)
                    {
                        Weight = WeightOf(job, volume),
                        Advice = $"for that data, destroy the units that name {volume}, "
                            + $"run {Hint.Of("data forget", volume.Key)}, and deploy again",
                    };
                }
            }
        }

        Weight WeightOf(Job job, DataPlace volume)
        {
            var present = outcome.Proposal.Before.Jobs.GetValueOrDefault(job.Name);
            bool isStored = present?.App == app && present.Requirements.Data.Any(data => data.Place == volume);
            return isStored || !job.Requirements.IsStrict ? Weight.Note : Weight.UnlessAbandoned;
        }

        // A unit that was destroyed and then started by hand has lost its application, but the record still has its file.
        bool IsOfApp(string? owner, string unit) => owner == app || (owner is null && (hasAdopted || WasDeployedByApp(unit)));

        bool WasDeployedByApp(string unit) =>
            AppRecords.Of(outcome.Proposal.Before).GetValueOrDefault(app)?.Files.ContainsKey(unit) == true;

        string? FindUser(DataPlace volume) => records.Find(volume)?.Uses.FirstOrDefault(use => use.App == app)?.Unit;

        bool HasPrefix(string name) => name.StartsWith(prefix, StringComparison.Ordinal);
    }
}
