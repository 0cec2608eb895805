using System.Formats.Tar;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>Gives an uploaded image to the engine, as an archive of <c>docker save</c>.</summary>
/// <param name="directory">Holds one layer at a time, because the engine must get only checked content.</param>
/// <param name="copyUpload">Writes the checked content of an upload into a file.</param>
internal sealed class ImageLoad(string directory, Func<FetchItem, Stream, CancellationToken, Task> copyUpload)
{
    /// <exception cref="FetchException">A layer cannot be had, or the engine refuses the image.</exception>
    public async Task RunAsync(EngineClient client, PinnedImage image, CancellationToken cancel)
    {
        try
        {
            await client.ForTransfer()
                .RunAsync(["load", "--quiet"], (process, stop) => WriteAsync(image, process.StandardInput.BaseStream, stop), cancel);
        }
        catch (EngineException failure)
        {
            // Without a layer, the engine knows only that the archive has ended too early.
            string refusal = $"cannot load {image.Name}: {failure.Message}. Check the engine and its disk";
            throw failure.InnerException as FetchException ?? new FetchException(refusal, isFinal: false, failure);
        }
    }

    /// <summary>The manifest comes last, so a part of the archive gives no image.</summary>
    private async Task WriteAsync(PinnedImage image, Stream archive, CancellationToken cancel)
    {
        await using var tar = new TarWriter(archive, leaveOpen: true);
        foreach (var item in FetchItem.UploadsOf(image))
        {
            await using var file = await DownloadAsync(item, cancel);
            await AddAsync(item.Sha256, file);
        }

        string layers = string.Join(", ", image.Uploads[1..].Select(sum => $"\"{sum}\""));
        string manifest = $$"""[{ "Config": "{{image.Uploads[0]}}", "RepoTags": ["{{image.OwnTag}}"], "Layers": [{{layers}}] }]""";
        await AddAsync("manifest.json", new MemoryStream(Encoding.UTF8.GetBytes(manifest)));

        Task AddAsync(string name, Stream content) =>
            tar.WriteEntryAsync(new UstarTarEntry(TarEntryType.RegularFile, name) { DataStream = content }, cancel);
    }

    private async Task<FileStream> DownloadAsync(FetchItem item, CancellationToken cancel)
    {
        FileStream? file = null;
        try
        {
            Disk.CreatePublic(directory);
            file = NamelessFile.Create(directory);
            await copyUpload(item, file, cancel);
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
