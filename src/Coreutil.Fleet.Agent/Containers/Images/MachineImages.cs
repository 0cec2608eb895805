using System.Collections.Concurrent;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>Puts the images and networks of this machine's units into its engine. <see cref="EngineCare"/> removes them.</summary>
/// <param name="loginDirectory">A directory of this machine alone, in memory.</param>
/// <param name="readSecret">Returns the present value of a secret, or null if it is not set.</param>
public sealed class MachineImages(
    MachineEngine engine, ImageLoad load, EngineUses uses, string loginDirectory, Func<string, CancellationToken, Task<byte[]?>> readSecret)
{
    /// <summary>Marks the networks that fleet has created.</summary>
    public const string OwnLabel = "created-by=fleet";

    // One transfer at a time for each name, because a pull moves a tag for a moment, and because instances share their image.
    private readonly ConcurrentDictionary<string, Turns> _transfers = new(StringComparer.Ordinal);

    // The last trial for each name, so that a restart needs none.
    private readonly ConcurrentDictionary<string, (string Tag, TrialQuestions Questions, ProvidedImage Result)> _trials = [];

    public required string MachineId { get; init; }

    public required LastingVolumes Volumes { get; init; }

    public required ImageDamage Damage { get; init; }

    /// <summary>Returns what all members keep of images and downloads.</summary>
    public Func<CancellationToken, Task<OriginCopy[]>> ListCopies { get; init; } = _ => Task.FromResult<OriginCopy[]>([]);

    public MachineEngine Engine => engine;

    public EngineUses Uses => uses;

    /// <exception cref="IOException">The image or a network cannot be provided.</exception>
    public async Task<ProvidedImage> ProvideAsync(ApplicationSettings needs, CancellationToken cancel)
    {
        if (needs is not { Image: { } image, Container: { } container })
        {
            return new();
        }

        var client = engine.Use();
        using (await uses.Changes.TakeAsync(cancel))
        {
            uses.Note(EngineContent.Of([needs]).All);
            await CreateNetworksAsync(client, [.. container.NamedNetworks], cancel);
        }

        var facts = await GetAsync(image, needs.ImageLogin, cancel);
        var questions = new TrialQuestions(container.CheckAsList is not null, container.IsOn("ReadOnly"));
        var provided = client.Engine == ContainerEngine.Docker ? await TryOutAsync(client, image, facts, questions, cancel) : new();
        uses.NoteProvided(image.OwnTag);
        return provided with { Volumes = facts.Volumes };
    }

    /// <summary>Returns null if the engine lacks the image. It chooses no engine for a machine that has never needed one.</summary>
    public async Task<ImageFacts?> FindAsync(PinnedImage image, CancellationToken cancel)
    {
        var facts = engine.WasUsed && engine.Find() is { } client ? await Damage.ReadAsync(client, image.OwnTag, cancel) : null;
        return facts is { IsWhole: true } ? facts : null;
    }

    /// <summary>Puts the image into the engine, unless it is there.</summary>
    /// <exception cref="IOException">The image cannot be had, or does not fit this machine.</exception>
    public async Task<ImageFacts> GetAsync(PinnedImage image, string? login, CancellationToken cancel)
    {
        var client = engine.Use();
        var facts = await Damage.ReadAsync(client, image.OwnTag, cancel);
        if (facts is not { IsWhole: true })
        {
            facts = await TransferOnceAsync(client, image, login, cancel);
        }

        await Damage.ConfirmAsync(image.OwnTag, facts, cancel);
        CheckProcessor(image.Name, facts);
        return facts;
    }

    /// <summary>Asks the registry what the name means now. The image stays, because a deployment usually follows.</summary>
    /// <exception cref="IOException">The image cannot be had, or does not fit this machine.</exception>
    public async Task<ImageAnswer> ResolveAsync(ImageName name, byte[]? login, CancellationToken cancel)
    {
        using var turn = await TransfersOf(name).TakeAsync(cancel);
        var (image, facts) = await PullAsync(engine.Use(), name, login, cancel);
        Damage.NoteTransfer(image.OwnTag);
        await Damage.ConfirmAsync(image.OwnTag, facts, cancel);
        CheckProcessor(name, facts);
        return new(facts.Volumes, image.Name.Digest);
    }

    /// <summary>Returns null without a name.</summary>
    /// <exception cref="FetchException">This machine cannot get the value at present.</exception>
    public async Task<byte[]?> ReadLoginAsync(string? secret, CancellationToken cancel)
    {
        try
        {
            return secret is null ? null : await readSecret(secret, cancel) ?? throw new IOException(SecretVersion.WhyMissing(secret));
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            // A member may refuse a worker only because it has not yet seen the newest value.
            throw new FetchException(failure.Message, isFinal: false, failure);
        }
    }

    private static void CheckProcessor(ImageName name, ImageFacts facts)
    {
        if (facts.Architecture != MachineEngine.Processor)
        {
            string cause = $"the image {name} is for {facts.Architecture}, and the machine has {MachineEngine.Processor}";
            throw new FetchException($"{cause}: build it with --platform linux/{MachineEngine.Processor}", isFinal: true);
        }
    }

    private static async Task CreateNetworksAsync(EngineClient client, string[] names, CancellationToken cancel)
    {
        string[] present = names.Length == 0 ? [] : await client.RunAsync(["network", "ls", "--format={{.Name}}"], cancel);
        foreach (string name in names.Except(present))
        {
            await client.RunAsync(["network", "create", $"--label={OwnLabel}", name], CancellationToken.None);
        }
    }

    private Turns TransfersOf(ImageName name) => _transfers.GetOrAdd(name.Path, _ => new());

    private async Task<ProvidedImage> TryOutAsync(
        EngineClient client, PinnedImage image, ImageFacts facts, TrialQuestions questions, CancellationToken cancel)
    {
        if (_trials.TryGetValue(image.Name.Path, out var last) && last.Tag == image.OwnTag && last.Questions == questions)
        {
            return last.Result;
        }

        var result = await new ImageTrial(client, MachineId).RunAsync(image, facts, questions, cancel);
        _trials[image.Name.Path] = (image.OwnTag, questions, result);
        return result;
    }

    private async Task<ImageFacts> TransferOnceAsync(EngineClient client, PinnedImage image, string? login, CancellationToken cancel)
    {
        using var turn = await TransfersOf(image.Name).TakeAsync(cancel);
        await Damage.ClearInterruptedAsync(client, image.OwnTag, () => TransferAsync(client, image, login, cancel), cancel);
        if (await ImageFacts.ReadAsync(client, image.OwnTag, cancel) is { IsWhole: true } arrived)
        {
            return arrived;
        }

        _trials.TryRemove(image.Name.Path, out _);
        Damage.NoteTransfer(image.OwnTag);
        return await TransferAsync(client, image, login, cancel);
    }

    private async Task<ImageFacts> TransferAsync(EngineClient client, PinnedImage image, string? login, CancellationToken cancel)
    {
        if (!image.Uploads.IsEmpty)
        {
            return await LoadAsync(client, image, image.OwnTag, cancel);
        }

        try
        {
            var (_, facts) = await PullAsync(client, image.Name, await ReadLoginAsync(login, cancel), cancel);
            if (image.Name.Digest is null)
            {
                await client.RunAsync(["tag", facts.Id, image.OwnTag], cancel);
            }

            return facts;
        }
        catch (IOException failure)
        {
            if (await TryLoadCopyAsync(client, image, failure, cancel) is not { } copied)
            {
                throw;
            }

            return copied;
        }
    }

    /// <summary>
    /// Returns null if no member has a copy. An engine forgets the digest of a loaded image, but units know it only by fleet's tag.
    /// </summary>
    private async Task<ImageFacts?> TryLoadCopyAsync(EngineClient client, PinnedImage image, IOException ofPull, CancellationToken cancel)
    {
        string key = Origin.KeyOf(image);
        var listing = ListCopies(cancel);
        var copies = await ExpectedFailure.TryAsync(listing) ? await listing : [];
        string? reason = null;

        // Members with different engines can have saved different files.
        var usable = copies.Where(copy => copy.Origin == key && copy.Serves(MachineEngine.Processor));
        foreach (var copy in usable.DistinctBy(copy => string.Concat(copy.Files)))
        {
            var loading = LoadAsync(client, image with { Uploads = [.. copy.Files] }, image.OwnTag, cancel);
            if (await ExpectedFailure.TryAsync(loading, message => reason = message))
            {
                return await loading;
            }
        }

        return reason is null
            ? null
            : throw new FetchException($"{ofPull.Message}. The members' copy has failed too: {reason}", isFinal: false, ofPull);
    }

    private async Task<ImageFacts> LoadAsync(EngineClient client, PinnedImage image, string tag, CancellationToken cancel)
    {
        await load.RunAsync(client, image, tag, cancel);
        return await ImageFacts.ReadAsync(client, tag, cancel)
            ?? throw new EngineException($"{client.Engine} has not kept {image.Name}: see the engine's log");
    }

    private async Task<(PinnedImage Image, ImageFacts Facts)> PullAsync(
        EngineClient client, ImageName name, byte[]? secret, CancellationToken cancel)
    {
        using var login = new RegistryLogin(loginDirectory);
        try
        {
            var pulled = await new ImagePull(secret is null ? client : login.GiveTo(client, name.Registry, secret), name).RunAsync(cancel);
            uses.Note([pulled.Image.OwnTag]);
            return pulled;
        }
        catch (EngineException failure)
        {
            string advice = secret is null ? "whether it needs ImageLogin=SECRET in [X-Fleet]" : "the secret of ImageLogin=";
            throw new EngineException($"cannot pull {name}: {failure.Message}. Check the name, the registry, and {advice}", failure);
        }
    }
}
