using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>
/// Gets an image from its registry, and leaves it under fleet's own tag alone. So the tags of the machine's other users stay as they
/// were, and the removal of fleet's tag frees the image unless one of them has it too.
/// </summary>
internal sealed class ImagePull(EngineClient client, ImageName name)
{
    private const string DigestLine = "Digest: ";

    /// <summary>Returns the image, and its name with the digest.</summary>
    /// <exception cref="EngineException">The engine or the registry has refused.</exception>
    public async Task<(PinnedImage Image, ImageFacts Facts)> RunAsync(CancellationToken cancel)
    {
        var before = await ImageFacts.ReadAsync(client, $"{name}", cancel);
        if (before is null || name.Digest is not null)
        {
            return await PullAsync(before, cancel);
        }

        // containerd's store deletes an image when a pull takes its last tag.
        string holder = $"{PinnedImage.OwnPrefix}{name.Path}/displaced:{Guid.NewGuid():N}";
        await CallAsync("tag", before.Id, holder);
        try
        {
            return await PullAsync(before, cancel);
        }
        finally
        {
            await CallAsync("tag", before.Id, $"{name}");
            await CallAsync("rmi", holder);
        }
    }

    private async Task<(PinnedImage Image, ImageFacts Facts)> PullAsync(ImageFacts? before, CancellationToken cancel)
    {
        bool isPresent = before is not null && name.Digest is not null;
        string[] output = isPresent ? [] : await client.ForTransfer().RunAsync(["pull", $"{name}"], cancel);

        // From here on, a cancellation would leave the tag moved.
        var facts = await ImageFacts.ReadAsync(client, $"{name}", CancellationToken.None)
            ?? throw new EngineException("another program has removed it at once");
        var image = new PinnedImage(name with { Digest = name.Digest ?? await FindDigestAsync(output, facts) });
        await CallAsync("tag", facts.Id, image.OwnTag);
        if (before?.Id != facts.Id)
        {
            await CallAsync("rmi", $"{name}");
        }

        return (image, facts);
    }

    /// <summary>Docker prints the digest. Podman only lists all by which it knows the image.</summary>
    private async Task<string> FindDigestAsync(string[] output, ImageFacts facts)
    {
        var printed = output.Where(line => line.StartsWith(DigestLine, StringComparison.Ordinal)).Select(line => line[DigestLine.Length..]);
        var known = printed.Any() ? printed : facts.Digests.Select(one => one.Split('@')[^1]);
        string[] digests = [.. known.Where(PinnedImage.IsDigest).Distinct().Order(StringComparer.Ordinal)];
        if (digests.Length <= 1)
        {
            return digests.FirstOrDefault() ?? throw new EngineException($"{client.Engine} reports no digest");
        }

        var ranks = await Task.WhenAll(digests.Select(RankAsync));
        return digests[Array.IndexOf(ranks, ranks.Max())];
    }

    private async Task<DigestRank> RankAsync(string digest)
    {
        try
        {
            string manifest = string.Concat(await CallAsync("manifest", "inspect", $"{name.Repository}@{digest}"));
            return manifest.Contains("\"platform\"", StringComparison.Ordinal) ? DigestRank.AllPlatforms : DigestRank.OnePlatform;
        }
        catch (EngineException failure)
        {
            // Podman also refuses to show some manifests that are no list.
            return failure.Message.Contains("reading manifest", StringComparison.Ordinal) ? DigestRank.OnlyLocal : DigestRank.OnePlatform;
        }
    }

    private Task<string[]> CallAsync(params string[] arguments) => client.RunAsync(arguments, CancellationToken.None);

    /// <summary>How many machines can use a digest.</summary>
    private enum DigestRank
    {
        OnlyLocal,
        OnePlatform,
        AllPlatforms,
    }
}
