using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>The local paths and images of one command. Each is packed once, and uploaded only if the members lack it.</summary>
/// <param name="pushesImages">The images of registries come from the local engine too.</param>
internal sealed class Shipment(IFleetApi api, AppletContext context, bool pushesImages = false) : IDisposable
{
    private readonly PackedPaths _paths = new(context);
    private readonly HashSet<string> _delivered = new(StringComparer.Ordinal);

    public NativeFleetd Fleetd { get; } = new(api);

    public ImagePins Pins { get; init; } = new(api, context, pushesImages);

    public bool HasParcels => Parcels.Any();

    private IEnumerable<Parcel> Parcels => _paths.Parcels.Concat(Pins.Parcels);

    /// <inheritdoc cref="PackedPaths.Pack(UnitFile, string, CancellationToken)"/>
    public UnitFile Pack(UnitFile file, string directory, CancellationToken cancel) => _paths.Pack(file, directory, cancel);

    /// <summary>
    /// Refuses the harms of the command and of changed and new files, before anything is built or uploaded. Returns notes about those of
    /// the other files, because the command adds nothing to them.
    /// </summary>
    /// <exception cref="FleetApiException">A file is refused, the fleetd is too old for it, or a path cannot be packed.</exception>
    public async Task<string[]> RefuseNewHarmsAsync(List<LocalUnit> units, CancellationToken cancel)
    {
        foreach (var unit in units)
        {
            await Fleetd.RequireAsync(unit.File, cancel);
        }

        var harmful = units.ConvertAll(unit => _paths.Judge(unit, cancel)).FindAll(unit => unit.Harms.Length > 0);
        if (harmful.Count == 0)
        {
            return [];
        }

        var stored = await api.ListUnitsAsync(cancel);
        Harm.RefuseAny(
            from unit in harmful
            let isChanged = !StoredFiles.IsUnchanged(unit, stored)
            from harm in unit.Harms
            where isChanged || harm.IsOfCommand
            select harm);
        var known = harmful.SelectMany(unit => unit.Harms).Select(harm => harm.Text).Distinct();
        return [.. known, "the cluster has these files already, so only their next change is refused for that"];
    }

    /// <summary>Returns the file as the registry will have it, with checksums for its paths and its image. It uploads nothing.</summary>
    /// <exception cref="FleetApiException">The fleetd is too old for the file, or a path or the image cannot be packed.</exception>
    public async Task<UnitFile> PrepareAsync(LocalUnit unit, CancellationToken cancel)
    {
        await Fleetd.RequireAsync(unit.File, cancel);
        var packed = _paths.PackToRun(unit.Name, unit.File, UnitSource.DirectoryOf(unit.Path), cancel);
        return await Pins.PinAsync(unit.Name, packed, cancel, unit.Build, unit.Written);
    }

    /// <summary>Like <see cref="PrepareAsync"/>, but builds nothing. A built image is a new one, or that of the stored unit.</summary>
    public async Task<UnitFile> GuessAsync(LocalUnit unit, bool keepsImage, CancellationToken cancel)
    {
        if (!Pins.Builds(unit.Build))
        {
            return await PrepareAsync(unit, cancel);
        }

        await Fleetd.RequireAsync(unit.File, cancel);
        var packed = _paths.PackToRun(unit.Name, unit.File, UnitSource.DirectoryOf(unit.Path), cancel);
        return await Pins.GuessAsync(unit.Name, packed, unit.Build!, keepsImage, cancel);
    }

    /// <summary>Completes when a majority of the members has all that was packed.</summary>
    /// <exception cref="FleetApiException">It has not.</exception>
    public Task UploadAsync(CancellationToken cancel) => UploadAsync(Parcels, cancel);

    /// <summary>Like <see cref="UploadAsync(CancellationToken)"/>, for the paths of one packed file.</summary>
    public Task UploadAsync(UnitFile packed, CancellationToken cancel) =>
        UploadAsync(Parcels.IntersectBy(FileUses.ItemsOf(packed).Select(item => item.Sha256), parcel => parcel.Sum), cancel);

    public void Dispose()
    {
        Pins.Dispose();
        _paths.Dispose();
    }

    private async Task UploadAsync(IEnumerable<Parcel> parcels, CancellationToken cancel)
    {
        // The layers of an image share their label.
        foreach (var parts in parcels.GroupBy(parcel => parcel.Label))
        {
            var sent = new List<long>();
            try
            {
                foreach (var parcel in parts.Where(parcel => !_delivered.Contains(parcel.Sum)))
                {
                    if (await DeliverAsync(api.Files ?? throw new UploadException(UploadRule.NeedsFleetd), parcel, cancel))
                    {
                        sent.Add(parcel.Length);
                    }

                    _delivered.Add(parcel.Sum);
                }
            }
            catch (UploadException failure)
            {
                throw PackedPaths.Refusal(parts.Key, failure.Message, failure);
            }

            if (sent.Count > 0)
            {
                string size = sent.Sum() < 1024 ? $"{sent.Sum()} bytes" : Resources.Size(sent.Sum());
                await context.Error.WriteLineAsync($"Uploaded {parts.Key} ({size})".AsMemory(), cancel);
            }
        }
    }

    /// <summary>Returns false if the members had it already.</summary>
    private async Task<bool> DeliverAsync(IFilesApi files, Parcel parcel, CancellationToken cancel)
    {
        if (await ReplicateAsync(files, parcel, cancel))
        {
            return false;
        }

        parcel.Content.Position = 0;
        using (context.Progress?.Begin(() => Parcel.Describe($"Uploading {parcel.Label}", parcel.Content.Position, parcel.Length)))
        {
            await files.UploadAsync(parcel.Sum, parcel.Content, parcel.Length, cancel);
        }

        if (!await ReplicateAsync(files, parcel, cancel))
        {
            throw new UploadException("the member that has received it was lost before others had a copy: try it again");
        }

        return true;
    }

    private async Task<bool> ReplicateAsync(IFilesApi files, Parcel parcel, CancellationToken cancel)
    {
        using var step = context.Progress?.Begin(() => PlainText.Of($"Waiting for the members' copies of {parcel.Label}"));
        return await files.ReplicateAsync(parcel.Sum, cancel);
    }
}
