using System.Collections.Immutable;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Uploads;

/// <summary>The checksums of the uploads that the unit files of a registry name.</summary>
/// <param name="Current">Those of stored units, and of operations that are under way.</param>
/// <param name="Earlier">Those that only a rollback needs. The newest come first, and those of previews last.</param>
public sealed record FileUses(ImmutableArray<string> Current, ImmutableArray<string> Earlier)
{
    public static readonly TimeSpan ListingPatience = TimeSpan.FromSeconds(15);

    /// <summary>Those that only the history of previews has, also of ended ones.</summary>
    public ImmutableArray<string> OfPreviews { get; init; } = [];

    /// <summary>The copies of the images and downloads of placed units. They are in no backup, and give way to uploads.</summary>
    public ImmutableHashSet<string> Copies { get; init; } = [];

    /// <summary>The other copies, which only a rollback needs.</summary>
    public ImmutableHashSet<string> EarlierCopies { get; init; } = [];

    public static async Task<FileUses> ReadAsync(IKeysApi keys, RegistryKeys paths, CancellationToken cancel) =>
        Of(await RegistryTree.ReadAsync(keys, paths, cancel, ListingPatience));

    public static FileUses Of(RegistrySnapshot snapshot)
    {
        var current = SumsOf(
        [
            .. snapshot.Jobs.Values.SelectMany(job => job.Version.Hashes),
            .. snapshot.OpenDeployments.SelectMany(deployment => deployment.Plan.Hashes),
            .. snapshot.Operations.Values.SelectMany(operation => operation.Request.Files).Select(file => file.Hash),
        ]);

        // RegistryCare decides how long a unit file stays, and thereby its uploads.
        var files = OwnedFile.ListAll(snapshot).ToLookup(file => file.Owner, file => file.Hash);
        var withoutOwner = snapshot.UnitFiles.Keys.Except(files.SelectMany(hashes => hashes));
        var permanent = SumsOf([.. files[FileOwner.Permanent], .. withoutOwner]);
        var ofPreviews = SumsOf([.. files[FileOwner.Preview]]);
        var wanted = Origin.ListWanted(snapshot).Select(one => one.Origin.Key).ToHashSet();
        var isWanted = snapshot.Copies.Values.ToLookup(copy => wanted.Contains(copy.Origin));
        return new(current, [.. permanent.Union(ofPreviews).Except(current)])
        {
            OfPreviews = [.. ofPreviews.Union(SumsOf([.. files[FileOwner.EndedPreview]])).Except(permanent).Except(current)],
            Copies = [.. isWanted[true].SelectMany(copy => copy.Files)],
            EarlierCopies = [.. isWanted[false].SelectMany(copy => copy.Files)],
        };

        ImmutableArray<string> SumsOf(string?[] hashes) =>
            [.. hashes.OfType<string>().Distinct().Select(snapshot.UnitFiles.GetValueOrDefault).SelectMany(SumsIn).Distinct()];
    }

    /// <summary>Returns the uploads that a unit file names. They are the same for a template and its instances.</summary>
    public static IEnumerable<FetchItem> ItemsOf(UnitFile file) =>
        FetchesOf(file).Where(item => item.IsUpload).Concat(FetchItem.UploadsOf(PinnedImage.Read(file)));

    internal static IEnumerable<FetchItem> FetchesOf(UnitFile file) => file.ListValues(XFleetRequirements.Section, XFleetTable.Fetch.Name)
        .Select(line => FetchItem.ParseWithoutOptions(XFleetSyntax.Joined(line)))
        .OfType<FetchItem>();

    internal static IEnumerable<FetchItem> ItemsOf(string text) => MayNameUpload(text) ? ItemsOf(new UnitFile(UnitText.Read(text))) : [];

    /// <param name="stored">A unit file as the registry has it.</param>
    public static IEnumerable<string> SumsIn(string? stored) => stored is not null && MayNameUpload(stored)
        ? ItemsOf(RegistryJson.ReadUnit(stored) ?? "").Select(item => item.Sha256)
        : [];

    private static bool MayNameUpload(string text) => text.Contains(FetchItem.UploadPrefix, StringComparison.OrdinalIgnoreCase)
        || text.Contains(PinnedImage.Section, StringComparison.Ordinal);
}
