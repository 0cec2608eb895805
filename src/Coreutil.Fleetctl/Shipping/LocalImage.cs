using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>An image in the engine beside fleetctl. In containerd's store it can have several platforms.</summary>
internal sealed class LocalImage(ImageName name, EngineClient client, ImageFacts facts)
{
    /// <summary>Of several candidates the last tagged counts, because a build from the cache gives an old image.</summary>
    /// <exception cref="IOException">No engine has it.</exception>
    public static async Task<LocalImage> FindAsync(ImageName name, EngineClient[] clients, CancellationToken cancel)
    {
        var found = new List<(EngineClient Client, ImageFacts Facts)>();
        var reasons = new List<string>();
        foreach (var client in clients.Select(one => one.Locate()).OfType<EngineClient>())
        {
            // For "build -t web", Podman adds localhost/ and Docker does not.
            bool hasShortName = client.Engine == ContainerEngine.Docker && name is { IsLocal: true, Digest: null };
            string[] tags = hasShortName ? [$"{name}", $"{name.Path}:{name.Tag}"] : [$"{name}"];
            try
            {
                var images = await Task.WhenAll(tags.Select(tag => ImageFacts.ReadAsync(client, tag, cancel)));
                found.AddRange(images.OfType<ImageFacts>().Select(facts => (client, facts)));
                reasons.Add($"{client.Engine} on this computer has no such image: {(name.IsLocal ? "build" : "build or pull")} it first");
            }
            catch (EngineException failure)
            {
                reasons.Add(failure.Message);
            }
        }

        if (found.Count == 0)
        {
            throw new IOException(string.Join("; ", reasons.DefaultIfEmpty("this computer has neither docker nor podman")));
        }

        var last = found.MaxBy(one => one.Facts.Tagged);
        return new(name, last.Client, last.Facts);
    }

    /// <summary>Keeps the engine's own choice if a machine can run it, or if the machines are unknown.</summary>
    public string ChooseArchitecture(string[] ofMachines) =>
        ofMachines.Length == 0 || ofMachines.Contains(facts.Architecture) ? facts.Architecture : ofMachines[0];

    /// <summary>If the image lacks the architecture, the result has another one, which fleetd then refuses by its name.</summary>
    /// <exception cref="IOException">The engine cannot save the image, or it cannot be kept.</exception>
    public async Task<SavedImage> SaveAsync(string architecture, IFilesApi? cluster, AppletContext context, CancellationToken cancel)
    {
        // Outside containerd's store, the ID is the checksum of the configuration. Any other ID is no upload, so the guess is harmless.
        var described = new ExportSummary([.. facts.Layers.Prepend(facts.Id).Select(digest => digest.Split(':')[^1])], facts.Volumes);
        var cache = new ExportCache(context);
        string key = $"{facts.Id}/{architecture}";
        var expected = cache.Find(key) ?? (architecture == facts.Architecture ? described : null);
        var saved = CreateEmpty();
        if (expected is not null && await saved.TryFindInClusterAsync(expected, cancel))
        {
            return saved;
        }

        saved = await ExportAsync(architecture, CreateEmpty, cancel);
        string[] sums = [.. saved.Parts.Select(part => part.Sum)];
        if (saved.Configuration.Architecture == architecture && !sums.SequenceEqual(expected?.Sums ?? []))
        {
            cache.Add(key, new(sums, saved.Configuration.Volumes));
        }

        return saved;

        SavedImage CreateEmpty() => new($"{name}", architecture, cluster, context);
    }

    private async Task<SavedImage> ExportAsync(string architecture, Func<SavedImage> createEmpty, CancellationToken cancel)
    {
        if (client.Engine == ContainerEngine.Docker)
        {
            try
            {
                return await SaveWithAsync($"--platform=linux/{architecture}");
            }
            catch (EngineException)
            {
                // The image lacks the platform, or Docker is older than 28. Any other cause shows again below.
            }
        }

        try
        {
            return await SaveWithAsync();
        }
        catch (EngineException failure) when (failure.Message.Contains("content digest", StringComparison.Ordinal))
        {
            string advice = $"Pull it with --platform linux/{architecture}, and before Docker 28 also without that flag";
            throw new IOException($"{failure.Message}. {advice}", failure);
        }

        async Task<SavedImage> SaveWithAsync(params string[] flags)
        {
            var saved = createEmpty();
            try
            {
                await client.ForTransfer().ReadAsync(
                    ["save", .. flags, facts.Id], (output, stop) => saved.ReadAsync(output.BaseStream, stop), cancel);
                return saved;
            }
            catch
            {
                saved.Dispose();
                throw;
            }
        }
    }
}
