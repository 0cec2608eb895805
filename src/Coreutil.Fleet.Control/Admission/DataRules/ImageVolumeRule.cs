using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Admission.DataRules;

/// <summary>Names the volumes of an image that a command leaves behind. No file has them, so they come from the published states.</summary>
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
                string text = $"{name} may leave volumes that only its image declares: look for {ImageVolumes.Prefix}* on its machine";
                yield return new(name, text, name) { Weight = Weight.Warning };
            }

            foreach (var state in before.StatesOf(name))
            {
                foreach (string volume in state.Container?.ImageVolumes ?? [])
                {
                    if (Judge(present, volume, outcome) is var (reason, weight))
                    {
                        string text = $"{name} leaves the volume {volume} on Machine({state.MachineId}){reason}";
                        yield return new(volume, text, name) { Weight = weight };
                    }
                }
            }
        }
    }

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
    private static (string Reason, Weight Weight)? Judge(Job present, string volume, Outcome outcome)
    {
        if (outcome.Units.GetValueOrDefault(present.Name)?.Application is not { } wanted)
        {
            if (present.Application.KeepsImageVolumes && FindSuccessor(present, outcome) is { } successor)
            {
                return ($", which {successor.Name} would lack: keep the name, or first move the files into a Volume=", Weight.Always);
            }

            bool isOfPreview = outcome.Proposal.Before.FindPreviewOf(present) is not null;
            return isOfPreview ? null : (", which only a unit of this name gets again", Weight.Warning);
        }

        if (wanted is not { ImageVolumes: { AreLasting: true } volumes, Container: { } container } || IsCovered(container, volumes, volume))
        {
            return (", because its new file does not use it: copy the files that you need", Weight.Warning);
        }

        if (wanted.KeepsImageVolumes || wanted.Image?.OwnTag == present.Application.Image?.OwnTag)
        {
            return null;
        }

        return (", because a new image gets a new volume: to keep the data, roll back and add ImageVolumes=keep", Weight.Warning);
    }

    private static bool IsCovered(ContainerSection container, ImageVolumes volumes, string volume) =>
        container.Volumes.Any(mount => volume.StartsWith(volumes.StemOf(mount.Target.TrimEnd('/')), StringComparison.Ordinal));

    /// <summary>Returns the new unit that takes over the named data of a removed one.</summary>
    private static Job? FindSuccessor(Job removed, Outcome outcome) => DataClaim.DataOf(removed)
        .SelectMany(claim => outcome.FindSharing(removed, claim))
        .Select(use => use.Job)
        .FirstOrDefault(job => !job.Requirements.IsOneTime && !outcome.Proposal.Before.Jobs.ContainsKey(job.Name));
}
