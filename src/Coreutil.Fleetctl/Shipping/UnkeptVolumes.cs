using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Finds the paths at which an image declares a <c>VOLUME</c>, while its unit's file does not say what becomes of them.</summary>
internal static class UnkeptVolumes
{
    /// <param name="written">The file with the user's own names of volumes.</param>
    /// <param name="declared">The paths of the image.</param>
    public static IEnumerable<Harm> Find(string unit, UnitFile file, UnitFile written, string[] declared)
    {
        var own = XFleetRequirements.Read(unit, file);
        if (own.Application.ImageVolumes is { IsChosen: true })
        {
            return [];
        }

        var volumes = written.Values(ContainerSection.Stored, "Volume").Select(ContainerVolume.Parse);
        return
            from path in ImageVolumes.FindUnmounted(own.Application.Container!, declared)
            let effect = Explain(path, ImageVolumes.FindNearMiss(volumes, path), own)
            select new Harm(PlainText.Of($"the image of {Instance.ServiceOf(unit)} keeps data in {path}, {effect}"));
    }

    private static string Explain(string path, ContainerVolume? near, XFleetRequirements own)
    {
        bool hasBackup = own.Application.Backup is not null;
        string choices = own.StatedStickiness == Stickiness.None ? "same-image or discard" : "keep, same-image or discard";
        if (near is not null)
        {
            string both = hasBackup ? "" : $". If both places are meant, add ImageVolumes={choices}";
            return $"outside Volume={near}: write Volume={near with { Target = path }}, which moves its files there{both}";
        }

        if (hasBackup)
        {
            return $"which its backups leave out: add Volume=NAME:{path}, or ImageVolumes=discard if it may be lost";
        }

        return own.Application.IsJob
            ? $"and each run leaves a new volume behind: add Volume=NAME:{path}, or ImageVolumes=discard to [X-Fleet]"
            : $"which a new image or machine finds empty: add ImageVolumes={choices} to [X-Fleet]";
    }
}
