using System.Security.Cryptography;
using Coreutil.Core.Files;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Copies;

/// <summary>Stores an image of this member's engine, or a download of its cache, with its uploads. A worker could forge an image.</summary>
public sealed class CopyMaker(OwnFiles own, MachineImages images, FetchCache cache, string machineId)
{
    /// <summary>Returns null if this machine lacks the content, and may not ask for it.</summary>
    /// <param name="isWanted">A placed unit needs it, so files of earlier versions give way.</param>
    /// <exception cref="IOException">The content cannot be had, or there is no room.</exception>
    public Task<OriginCopy?> MakeAsync(Origin origin, bool isWanted, bool asksOrigin, CancellationToken cancel) => origin.Image is null
        ? CopyDownloadAsync(origin.Download!, isWanted, asksOrigin, cancel)
        : CopyImageAsync(origin.Image, origin.Login, isWanted, asksOrigin, cancel);

    private async Task<OriginCopy?> CopyDownloadAsync(FetchItem item, bool isWanted, bool asksOrigin, CancellationToken cancel)
    {
        await using var file = await cache.OpenAsync(item, asksOrigin, cancel);
        if (file is null)
        {
            return null;
        }

        await own.StoreCopyAsync(item.Sha256, file, file.Length, isWanted, cancel);
        return new(item.Sha256, machineId, [item.Sha256], file.Length);
    }

    private async Task<OriginCopy?> CopyImageAsync(
        PinnedImage image, string? login, bool isWanted, bool asksOrigin, CancellationToken cancel)
    {
        if (await images.FindAsync(image, cancel) is { } present)
        {
            return await SaveAsync(image, present, isWanted, cancel);
        }

        if (!asksOrigin)
        {
            return null;
        }

        try
        {
            return await SaveAsync(image, await images.GetAsync(image, login, cancel), isWanted, cancel);
        }
        finally
        {
            images.Uses.Release([image.OwnTag]);
        }
    }

    private async Task<OriginCopy?> SaveAsync(PinnedImage image, ImageFacts facts, bool isWanted, CancellationToken cancel)
    {
        await own.MakeRoomForCopyAsync(facts.Size, isWanted, cancel);
        var archive = new SavedArchive((content, stop) => StoreAsync(content, isWanted, stop));
        await images.Engine.Use().ForTransfer()
            .ReadAsync(["save", image.OwnTag], (output, stop) => archive.ReadAsync(output.BaseStream, stop), cancel);

        // Docker with containerd's store can leave out layers without a word.
        string[] files = archive.ListParts(own.Store.Open);
        await using var config = own.Store.Open(files[0]);
        if (ImageConfig.Read(config) is not { } read || read.Architecture != facts.Architecture || read.Layers.Length != files.Length - 1)
        {
            throw new EngineException("the engine has saved the image without all of its layers");
        }

        long length = files.Distinct()
            .Sum(sum => own.Store.FindLength(sum) ?? throw new UploadException("a layer has given way: raise upload_limit"));
        return new(Origin.KeyOf(image), machineId, files, length, facts.Architecture);
    }

    /// <summary>The checksum is a file's name, so the content waits in a temporary file until that is known.</summary>
    private async Task<string> StoreAsync(Stream content, bool isWanted, CancellationToken cancel)
    {
        await using var file = NamelessFile.Create(Path.GetDirectoryName(own.Store.Location)!);
        await content.CopyToAsync(file, cancel);
        file.Position = 0;
        string sum = Convert.ToHexStringLower(await SHA256.HashDataAsync(file, cancel));
        file.Position = 0;
        await own.StoreCopyAsync(sum, file, file.Length, isWanted, cancel);
        return sum;
    }
}
