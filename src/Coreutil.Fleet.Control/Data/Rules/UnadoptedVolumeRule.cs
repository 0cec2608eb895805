using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>
/// No file of an application gets a new volume, if its line has meant another one before the adoption. An adoption finds units by their
/// names, so it misses one whose file was renamed. Neither does an adoption leave the application's own volume behind.
/// </summary>
internal sealed class UnadoptedVolumeRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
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
