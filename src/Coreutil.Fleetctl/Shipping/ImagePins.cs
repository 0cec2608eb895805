using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Finds the <see cref="PinnedImage"/> of each unit of one command. Units with the same tag get the same image.</summary>
/// <param name="pushesAll">The images of registries come from the local engine too.</param>
internal sealed class ImagePins(IFleetApi api, AppletContext context, bool pushesAll) : IDisposable
{
    private readonly Dictionary<ImageName, (PinnedImage Image, string[] Volumes)> _pulled = [];
    private readonly Dictionary<ImageName, LocalImage> _local = [];
    private readonly Dictionary<(string Source, string? Architecture), SavedImage> _saved = [];
    private readonly Dictionary<string, ImageBuild> _builds = new(StringComparer.Ordinal);
    private readonly HashSet<string> _noted = new(StringComparer.Ordinal);
    private readonly HashSet<string> _unpinned = new(StringComparer.Ordinal);

    /// <summary>The engines that this computer may have.</summary>
    public EngineClient[] Engines { get; init; } = [new(ContainerEngine.Docker, ["docker"]), new(ContainerEngine.Podman, ["podman"])];

    /// <summary>With --no-build, the image of a build is the one that has its tag at present.</summary>
    public bool SkipsBuilds { get; set; }

    /// <inheritdoc cref="ImageRequest.App"/>
    public string? App { get; set; }

    public IEnumerable<Parcel> Parcels => _saved.Values.SelectMany(image => image.Parts);

    /// <param name="written">The file with the user's own names of volumes. Null: the given one.</param>
    /// <exception cref="FleetApiException">The image cannot be had, or fits no machine.</exception>
    public async Task<UnitFile> PinAsync(
        string unit, UnitFile given, CancellationToken cancel, BuildFile? build = null, UnitFile? written = null)
    {
        var file = PinnedImage.Remove(given);
        if (PinnedImage.IsIn(given) || PinnedImage.Read(file) is not { Name: var name })
        {
            return given;
        }

        var container = ContainerSection.Of(unit, file)!;
        bool isLocal = pushesAll || build is not null || name.IsLocal || container.One("Pull") == "never";
        if (!isLocal && container.One("Pull") == "missing" && await FindStoredAsync(unit, name, cancel) is { } stored)
        {
            return stored.AddTo(file);
        }

        var found = isLocal
            ? await SaveAsync(name, SkipsBuilds ? null : build, await AskArchitecturesAsync(unit, file, name, cancel), cancel)
            : _pulled.GetValueOrDefault(name, (Image: new PinnedImage(name), Volumes: Array.Empty<string>()));
        var answer = await AskAsync(unit, found.Image.AddTo(file), name, cancel);
        found = (found.Image with { Name = name with { Digest = answer.Digest } }, [.. found.Volumes.Union(answer.Volumes)]);
        if (!isLocal)
        {
            _pulled[name] = found;
        }

        bool isPinned = isLocal || answer.Digest is not null;
        var pinned = isPinned ? found.Image.AddTo(file) : file;
        await RefuseIfChangedAsync(unit, pinned, [.. UnkeptVolumes.Find(unit, file, written ?? file, found.Volumes)], cancel);
        if (isPinned)
        {
            return pinned;
        }

        string service = Instance.ServiceOf(unit);
        if (_unpinned.Add(service))
        {
            context.Error.Note($"no machine has an engine for {service}, so the tag of {name} is not pinned: deploy again when one has");
        }

        return file;
    }

    public bool Builds(BuildFile? build) => build is not null && !SkipsBuilds;

    /// <summary>Judges a build, once.</summary>
    /// <exception cref="FleetApiException">The build could not begin.</exception>
    public async Task<ImageBuild> CheckAsync(BuildFile build, CancellationToken cancel)
    {
        try
        {
            return _builds[build.Name] =
                _builds.GetValueOrDefault(build.Name) ?? await ImageBuild.CheckAsync(build, Engines, api.Files, context, cancel);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw Refusal(build, failure.Message, failure);
        }
    }

    /// <summary>Returns the file as it may be after its build.</summary>
    /// <param name="keepsImage">The build gives the image that the stored unit has.</param>
    /// <exception cref="FleetApiException">No build could give an image for the unit's machines.</exception>
    public async Task<UnitFile> GuessAsync(string unit, UnitFile file, BuildFile build, bool keepsImage, CancellationToken cancel)
    {
        if (PinnedImage.IsIn(file) || PinnedImage.Read(file) is not { Name: var name })
        {
            return file;
        }

        ChooseArchitecture(build, await AskArchitecturesAsync(unit, file, name, cancel));
        var stored = keepsImage ? await FindStoredAsync(unit, name, cancel) : null;
        return (stored ?? WithAnyDigest(name)).AddTo(file);
    }

    public void Dispose()
    {
        foreach (var image in _saved.Values)
        {
            image.Dispose();
        }
    }

    private static FleetApiException Refusal(BuildFile build, string reason, Exception? inner = null) =>
        new($"cannot build {build.Name}: {reason}", inner);

    private static PinnedImage WithAnyDigest(ImageName name) => new(name with { Digest = $"sha256:{new string('0', 64)}" });

    /// <summary>Returns null if the machines are unknown.</summary>
    private static string? ChooseArchitecture(BuildFile build, string[] architectures) => architectures.Length > 1
        ? throw Refusal(build, $"its unit may run on {string.Join(" and ", architectures)}: choose one kind with MachineMetadata=")
        : architectures.FirstOrDefault();

    private async Task<PinnedImage?> FindStoredAsync(string unit, ImageName name, CancellationToken cancel)
    {
        var stored = (await api.FindUnitAsync(unit, cancel))?.File;
        bool isSame = stored is not null && PinnedImage.IsIn(stored) && PinnedImage.Read(PinnedImage.Remove(stored))?.Name == name;
        return isSame ? PinnedImage.Read(stored!) : null;
    }

    private async Task<ImageAnswer> AskAsync(string unit, UnitFile file, ImageName name, CancellationToken cancel)
    {
        if (api is not IImagesApi images)
        {
            return name.Digest is null
                ? throw new FleetApiException($"only fleetd can look up {name}: leave out --driver=etcd, or add the digest to Image=")
                : new(Volumes: [], name.Digest);
        }

        using var step = context.Progress?.Begin(() => PlainText.Of($"Looking up {name}"));
        try
        {
            return await images.ResolveImageAsync(new(unit, file.Serialise(), App: App), cancel);
        }
        catch (FleetApiException refused)
        {
            throw new FleetApiException($"{unit}: {refused.Message}", refused)
            {
                Advice = name.IsLocal || pushesAll ? refused.Advice : "For a local image, write localhost/NAME or use --push-images.",
            };
        }
    }

    /// <summary>Returns nothing if the machines are unknown. Any digest serves, because it only keeps fleetd from pulling.</summary>
    private async Task<string[]> AskArchitecturesAsync(string unit, UnitFile file, ImageName name, CancellationToken cancel) =>
        (await AskAsync(unit, WithAnyDigest(name).AddTo(file), name, cancel)).Architectures ?? [];

    private async Task<(PinnedImage Image, string[] Volumes)> SaveAsync(
        ImageName name, BuildFile? build, string[] architectures, CancellationToken cancel)
    {
        try
        {
            var saved = build is null
                ? await FindAsync(name, architectures, cancel)
                : await BuildAsync(name, build, architectures, cancel);

            var sums = saved.Parts.Select(part => part.Sum);
            return (new(name) { Uploads = [.. sums], Architecture = saved.Configuration.Architecture }, saved.Configuration.Volumes);
        }
        catch (IOException failure)
        {
            throw new FleetApiException($"cannot {(build is null ? $"ship {name}" : $"build {build.Name}")}: {failure.Message}", failure);
        }
    }

    private async Task<SavedImage> FindAsync(ImageName name, string[] architectures, CancellationToken cancel)
    {
        var local = _local[name] = _local.GetValueOrDefault(name) ?? await LocalImage.FindAsync(name, Engines, cancel);
        var key = ($"{name}", Architecture: local.ChooseArchitecture(architectures));
        return _saved[key] = _saved.GetValueOrDefault(key) ?? await local.SaveAsync(key.Architecture, api.Files, context, cancel);
    }

    private async Task<SavedImage> BuildAsync(ImageName name, BuildFile build, string[] architectures, CancellationToken cancel)
    {
        var key = (build.Name, Architecture: ChooseArchitecture(build, architectures));
        var builder = await CheckAsync(build, cancel);
        return _saved[key] = _saved.GetValueOrDefault(key) ?? await builder.RunAsync(name, key.Architecture, cancel);
    }

    /// <summary>Another image changes the file too, because it gets new volumes.</summary>
    private async Task RefuseIfChangedAsync(string unit, UnitFile pinned, Harm[] harms, CancellationToken cancel)
    {
        if (harms.Length == 0)
        {
            return;
        }

        var stored = await api.FindUnitAsync(unit, cancel) ?? await api.FindUnitAsync(Instance.ServiceOf(unit), cancel);
        Harm.RefuseAny(stored is not null && StoredFiles.AreSame(pinned, stored.File) ? [] : harms);
        context.Error.Note([.. harms.Select(harm => harm.Text).Where(_noted.Add)]);
    }
}
