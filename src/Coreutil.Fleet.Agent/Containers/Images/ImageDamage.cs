using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>
/// Removes fleet's own tags of images that cannot be trusted, so that these are fetched again. An engine records an image before its files
/// are on the disk, so a power cut leaves a tag whose files are empty. No removal is forced, so the engine keeps what a container uses.
/// </summary>
/// <param name="directory">Has a note for each image that may not be on the disk yet.</param>
/// <param name="boot">The ID of this boot. A note of this boot is no sign of damage, because the kernel still has the files.</param>
public sealed class ImageDamage(string directory, string boot)
{
    private const string StoreOfContainerd = "/var/lib/containerd";

    /// <summary>Comes before a load or a pull.</summary>
    public void NoteTransfer(string tag)
    {
        Directory.CreateDirectory(directory);
        AtomicFile.WriteAllText(NoteOf(tag), boot);
    }

    /// <summary>Waits until a transferred image is on the disk. It must come before the first use.</summary>
    public async Task ConfirmAsync(string tag, ImageFacts facts, CancellationToken cancel)
    {
        if (File.Exists(NoteOf(tag)))
        {
            await Task.Run(() => Durable.SyncFileSystemsOf([facts.Directory ?? StoreOfContainerd]), cancel).WaitAsync(cancel);
            File.Delete(NoteOf(tag));
            Durable.SyncNames(directory);
        }
    }

    /// <summary>
    /// Removes what a transfer has left that a boot has interrupted. The engine may have lost the tag and kept the layers, which it would
    /// use again. So the image is transferred once more, only to get a name by which they can be removed.
    /// </summary>
    public async Task ClearInterruptedAsync(EngineClient client, string tag, Func<Task> transfer, CancellationToken cancel)
    {
        if (!WasInterrupted(tag))
        {
            return;
        }

        await RemoveAsync(client, [tag, ImageLoad.PartialTagOf(tag)], cancel);
        try
        {
            await transfer();
        }
        catch (EngineException failure) when (failure.InnerException is not EngineException)
        {
            // The engine may not even describe such an image. A failed pull is no such case, and keeps the note for the next attempt.
        }

        await RemoveAsync(client, [tag], cancel);
        File.Delete(NoteOf(tag));
    }

    /// <summary>Returns null if the engine lacks the image, or if it is damaged.</summary>
    /// <exception cref="EngineException">The engine cannot tell, or keeps a damaged image.</exception>
    public async Task<ImageFacts?> ReadAsync(EngineClient client, string tag, CancellationToken cancel)
    {
        if (WasInterrupted(tag))
        {
            return null;
        }

        try
        {
            return await ImageFacts.ReadAsync(client, tag, cancel);
        }
        catch (EngineException failure) when (failure.InnerException is not TimeoutException)
        {
            await RemoveUnreadableAsync(client, cancel).EndAsync();
            return await ImageFacts.ReadAsync(client, tag, cancel);
        }
    }

    /// <summary>A name may not exist, and the engine keeps one that a container needs.</summary>
    private static async Task RemoveAsync(EngineClient client, string[] names, CancellationToken cancel)
    {
        foreach (string name in names)
        {
            await client.RunAsync(["rmi", name], cancel).EndAsync();
        }
    }

    /// <summary>All of them must go, because the engine would give a shared layer to the new copy too.</summary>
    private static async Task RemoveUnreadableAsync(EngineClient client, CancellationToken cancel)
    {
        foreach (string tag in await EngineCare.ListImagesAsync(client, cancel))
        {
            try
            {
                await ImageFacts.ReadAsync(client, tag, cancel);
            }
            catch (EngineException failure) when (failure.InnerException is not TimeoutException)
            {
                await client.RunAsync(["rmi", tag], cancel).EndAsync();
            }
        }
    }

    private bool WasInterrupted(string tag) => SmallFile.TryReadText(NoteOf(tag)) is { } noted && noted != boot;

    private string NoteOf(string tag) => Path.Combine(directory, UnitText.HashOf(tag));
}
