using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Uploads;

/// <summary>An image in a registry or a file at a URL. Either can vanish, so the members keep a copy with the uploads.</summary>
/// <param name="Key">The same for the same content.</param>
/// <param name="Login">The secret of <c>ImageLogin=</c>.</param>
public sealed record Origin(string Key, PinnedImage? Image = null, string? Login = null, FetchItem? Download = null)
{
    public static string KeyOf(PinnedImage image) => UnitText.HashOf($"{image.Name}");

    public static IEnumerable<Origin> Of(ApplicationSettings unit) => Of(unit.Image, unit.ImageLogin, unit.Fetches);

    /// <summary>True if the unit would have to start on another machine after the loss of its own, and is of no preview.</summary>
    public static bool AreWantedBy(Job job, RegistrySnapshot snapshot) => job.Application.HasDownloads
        && job is { TargetState: not TargetState.Inactive, HasRun: false }
        && (job.IsGlobal || job.TargetMachine is not null)
        && !snapshot.IsOfPreview(job);

    /// <summary>Returns the origins of the placed units, each with one of its units.</summary>
    public static IEnumerable<(Origin Origin, Job Job)> ListWanted(RegistrySnapshot snapshot) => snapshot.Jobs.Values
        .Where(job => AreWantedBy(job, snapshot))
        .SelectMany(job => Of(job.Application), (job, origin) => (Origin: origin, Job: job))
        .DistinctBy(one => one.Origin.Key);

    /// <summary>Returns the origins of all unit files but those of previews, the newest first. They have no logins.</summary>
    public static IEnumerable<Origin> ListStored(RegistrySnapshot snapshot)
    {
        var owned = OwnedFile.ListAll(snapshot).ToArray();
        var withoutOwner = snapshot.UnitFiles.Keys.Except(owned.Select(file => file.Hash));
        var hashes = owned.Where(file => file.Owner == FileOwner.Permanent).Select(file => file.Hash).Union(withoutOwner);
        return hashes.Select(snapshot.UnitFiles.GetValueOrDefault).SelectMany(In).DistinctBy(origin => origin.Key);
    }

    /// <param name="stored">A unit file as the registry has it.</param>
    public static IEnumerable<Origin> In(string? stored)
    {
        if (stored is null || !MayNameOrigin(stored) || RegistryJson.ReadUnit(stored) is not { } text)
        {
            return [];
        }

        var file = new UnitFile(UnitText.Read(text));
        return Of(PinnedImage.Read(file), login: null, FileUses.FetchesOf(file));
    }

    public override string ToString() => Image is null ? $"{Download}" : $"the image {Image.Describe()}";

    private static bool MayNameOrigin(string text) =>
        text.Contains("Image", StringComparison.Ordinal) || text.Contains(XFleetTable.Fetch.Name, StringComparison.Ordinal);

    private static IEnumerable<Origin> Of(PinnedImage? image, string? login, IEnumerable<FetchItem> fetches)
    {
        var downloads = fetches.Where(item => !item.IsUpload).Select(item => new Origin(item.Sha256, Download: item));
        return image is { Uploads.IsEmpty: true } ? downloads.Prepend(new(KeyOf(image), image, login)) : downloads;
    }
}
