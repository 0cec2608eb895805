using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>
/// A new file leaves no volume of its image behind, unless <c>ImageVolumes=</c> says that it may be lost. No file has these volumes, so
/// they come from the published states.
/// </summary>
internal sealed class ImageVolumeRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var before = outcome.Proposal.Before;
        foreach (string name in outcome.Changed.Select(job => job.Name).Concat(outcome.Proposal.Removed))
        {
            if (before.Jobs.GetValueOrDefault(name) is not { Application.Container: not null, IsExtra: false } present)
            {
                continue;
            }

            if (MayLeaveUnseen(present, outcome))
            {
                yield return new(name, $"{name} may leave volumes that only its image declares", name)
                {
                    Weight = MayLose(outcome.Units.GetValueOrDefault(name)) ? Weight.Note : Weight.UnlessAbandoned,
                    Advice = $"look for {ImageVolumes.Prefix}* on its machine, and copy the files that you need",
                };
            }

            foreach (var state in before.StatesOf(name))
            {
                foreach (string volume in state.Container?.ImageVolumes ?? [])
                {
                    if (Judge(present, volume, outcome) is var (reason, weight, advice))
                    {
                        string text = $"{name} leaves the volume {volume} on Machine({state.MachineId}){reason}";
                        yield return new(volume, text, name) { Weight = weight, Advice = advice };
                    }
                }
            }
        }
    }

    private static bool MayLose(Job? job) => job?.Application.ImageVolumes is { IsChosen: true, Life: not VolumeLife.Keep };

    /// <summary>Only a container shows the volumes, so those of a stopped unit cannot be named.</summary>
    private static bool MayLeaveUnseen(Job present, Outcome outcome)
    {
        if (!present.Application.KeepsImageVolumes || !Outcome.CanRun(present))
        {
            return false;
        }

        bool isSeen = outcome.Proposal.Before.StatesOf(present.Name).Any(state => state.Container is not null);
        var wanted = outcome.Units.GetValueOrDefault(present.Name);
        return !isSeen && (wanted is null ? FindSuccessor(present, outcome) is not null : !wanted.Application.KeepsImageVolumes);
    }

    /// <summary>Returns null if the unit goes on with the volume.</summary>
    private static (string Reason, Weight Weight, string? Advice)? Judge(Job present, string volume, Outcome outcome)
    {
        if (outcome.Units.GetValueOrDefault(present.Name) is not { Application: var wanted } next)
        {
            if (present.Application.KeepsImageVolumes && FindSuccessor(present, outcome) is { } successor)
            {
                return ($", which {successor.Name} would lack", Weight.UnlessAbandoned, "keep the name, or move the files into a Volume=");
            }

            bool isOfPreview = outcome.Proposal.Before.FindPreviewOf(present) is not null;
            return isOfPreview ? null : (", which only a unit of this name gets again", Weight.Note, null);
        }

        bool isMeant = MayLose(next) || MayLose(present) || present.Application.IsJob;
        var weight = isMeant || !outcome.Proposal.ChecksDataOf(next) ? Weight.Note : Weight.UnlessAbandoned;
        if (wanted is not { ImageVolumes: { AreLasting: true } volumes, Container: { } container } || IsCovered(container, volumes, volume))
        {
            return (", because its new file does not use it", weight, "stop the unit, and copy the files that you need");
        }

        if (wanted.KeepsImageVolumes || wanted.Image?.OwnTag == present.Application.Image?.OwnTag)
        {
            return null;
        }

        return (", because a new image gets a new volume", weight, "to keep the data, add ImageVolumes=keep");
    }

    private static bool IsCovered(ContainerSection container, ImageVolumes volumes, string volume) =>
        container.Volumes.Any(mount => volume.StartsWith(volumes.StemOf(mount.Target.TrimEnd('/')), StringComparison.Ordinal));

    /// <summary>Returns the new unit that takes over the named data of a removed one.</summary>
    private static Job? FindSuccessor(Job removed, Outcome outcome) => DataClaim.DataOf(removed)
        .SelectMany(claim => outcome.FindSharing(removed, claim))
        .Select(use => use.Job)
        .FirstOrDefault(job => !job.Requirements.IsOneTime && !outcome.Proposal.Before.Jobs.ContainsKey(job.Name));
}
