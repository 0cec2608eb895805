using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>Gives an uploaded image to the engine. It fetches only the layers that fleet's other images there lack.</summary>
/// <param name="directory">Holds one layer at a time, because the engine must get only checked content.</param>
public sealed class ImageLoad(string directory, IUploadSource uploads)
{
    private const string LayersFormat = "--format={{range .RootFS.Layers}}{{.}} {{end}}";

    /// <summary>The tag of an image until it has proved to be whole.</summary>
    public static string PartialTagOf(string tag) => $"{tag}-partial";

    /// <exception cref="FetchException">A layer cannot be had, or the engine refuses the image.</exception>
    public async Task RunAsync(EngineClient client, PinnedImage image, string tag, CancellationToken cancel)
    {
        try
        {
            if (!await TryLoadPartAsync(client, image, tag, cancel))
            {
                await LoadAsync(client, image, tag, leftOut: [], cancel);
            }
        }
        catch (EngineException failure)
        {
            // Without a layer, the engine knows only that the archive has ended too early.
            string refusal = $"cannot load {image.Name}: {failure.Message}. Check the engine and its disk";
            throw failure.InnerException as FetchException ?? new FetchException(refusal, isFinal: false, failure);
        }
    }

    /// <summary>
    /// containerd's store may have a layer only in another compression, from a registry. Docker 26 then runs the image, but does not list
    /// it, so nothing would ever remove it.
    /// </summary>
    private static async Task<bool> IsWholeAsync(EngineClient client, string tag, CancellationToken cancel)
    {
        string[] listed = await EngineCare.ListImagesAsync(client, cancel);
        return listed.Contains(tag) && await ImageFacts.ReadAsync(client, tag, cancel) is { IsWhole: true };
    }

    /// <summary>Returns false if the engine needs the whole image, for example because it has just lost a layer.</summary>
    private async Task<bool> TryLoadPartAsync(EngineClient client, PinnedImage image, string tag, CancellationToken cancel)
    {
        try
        {
            string[] present = await FindPresentAsync(client, image, cancel);
            return present.Length > 0 && await TryLoadWithoutAsync(client, image, tag, present, cancel);
        }
        catch (EngineException failure) when (failure.InnerException is not FetchException)
        {
            return false;
        }
    }

    /// <summary>Returns the uploads that the engine does not need. It can use a layer again only on top of the same layers.</summary>
    private async Task<string[]> FindPresentAsync(EngineClient client, PinnedImage image, CancellationToken cancel)
    {
        string[] tags = await EngineCare.ListImagesAsync(client, cancel);
        if (tags.Length == 0)
        {
            return [];
        }

        await using var config = await DownloadAsync(FetchItem.UploadsOf(image).First(), cancel);
        string[] wanted = ImageConfig.Read(config)?.Layers ?? [];
        string[] others = await client.RunAsync(["image", "inspect", LayersFormat, .. tags], cancel);
        int shared = others.Select(other => wanted.AsSpan().CommonPrefixLength(other.Split(' '))).DefaultIfEmpty().Max();
        var layers = image.Uploads[1..];
        return [.. layers.Take(shared).Except(layers.Skip(shared))];
    }

    /// <summary>
    /// containerd's store keeps the tag of an image that lacks a layer. So the image gets its real tag only when it has proved to be
    /// whole, and a crash leaves nothing that a unit would use.
    /// </summary>
    private async Task<bool> TryLoadWithoutAsync(
        EngineClient client, PinnedImage image, string ownTag, string[] present, CancellationToken cancel)
    {
        string tag = PartialTagOf(ownTag);
        try
        {
            await LoadAsync(client, image, tag, present, cancel);
            if (!await IsWholeAsync(client, tag, cancel))
            {
                return false;
            }

            await client.RunAsync(["tag", tag, ownTag], cancel);
            return true;
        }
        finally
        {
            // The tag may not exist, and EngineCare removes one that stays.
            await client.RunAsync(["rmi", tag], cancel).EndAsync();
        }
    }

    private Task LoadAsync(EngineClient client, PinnedImage image, string tag, string[] leftOut, CancellationToken cancel)
    {
        return client.ForTransfer().WriteAsync(["load", "--quiet"], WriteAsync, cancel);

        async Task WriteAsync(Stream input, CancellationToken stop)
        {
            await using var archive = new ImageArchive(input, image, tag);
            foreach (var item in FetchItem.UploadsOf(image))
            {
                if (leftOut.Contains(item.Sha256))
                {
                    await archive.LeaveOutAsync(item.Sha256, await uploads.ReadLengthAsync(item, stop), stop);
                    continue;
                }

                await using var file = await DownloadAsync(item, stop);
                await archive.AddAsync(item.Sha256, file, stop);
            }

            if (client.Engine == ContainerEngine.Docker)
            {
                await archive.AddIndexAsync(stop);
            }

            await archive.FinishAsync(stop);
        }
    }

    private async Task<FileStream> DownloadAsync(FetchItem item, CancellationToken cancel)
    {
        FileStream? file = null;
        try
        {
            Disk.CreatePublic(directory);
            file = NamelessFile.Create(directory);
            await uploads.DownloadAsync(item, file, cancel);
            file.Position = 0;
            return file;
        }
        catch (Exception failure)
        {
            await (file?.DisposeAsync() ?? ValueTask.CompletedTask);
            if (Disk.IsFailure(failure))
            {
                string cause = $"cannot write to {directory}: {SystemError.TextOf(failure)}";
                throw FetchException.Temporary(item, cause, "Check the free space on its disk", failure);
            }

            throw;
        }
    }
}
