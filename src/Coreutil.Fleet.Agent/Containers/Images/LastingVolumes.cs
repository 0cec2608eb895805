using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>
/// Names the lasting volumes that only an image declares. A name follows from the unit, the path and the image. The notes of this machine
/// prevail, so that a unit keeps its present volume when its file gains or loses <c>ImageVolumes=keep</c>.
/// </summary>
/// <param name="directory">Has a file of notes for each path of a unit.</param>
public sealed class LastingVolumes(string directory)
{
    private const string Last = "last";
    private const string Life = "life";
    private const int ImageDigits = 12;
    private const int MostNotes = 100;

    /// <summary>Returns the values of <c>--volume</c> for a unit that is being loaded.</summary>
    /// <exception cref="IOException">The notes cannot be read or written.</exception>
    public string[] Choose(string unit, ApplicationSettings settings, string[] declared)
    {
        if (settings is not { ImageVolumes: { AreLasting: true } volumes, Container: { } container, Image: { } pinned })
        {
            return [];
        }

        string image = pinned.OwnTag.Split(':')[^1][..ImageDigits];
        return [.. ImageVolumes.FindUnmounted(container, declared).Select(path => $"{Choose(unit, volumes, path, image)}:{path}")];
    }

    /// <summary>Returns the volume that a unit has had last at a path of its image, or null.</summary>
    public string? FindLast(string unit, string path)
    {
        string file = Path.Combine(directory, new ImageVolumes(unit, VolumeLife.SameImage).StemOf(path));
        return File.Exists(file) ? Find(File.ReadAllLines(file), Last) : null;
    }

    /// <summary>Removes the notes that lead to a deleted volume.</summary>
    public void Forget(string volume)
    {
        string[] files = Directory.Exists(directory) ? Directory.GetFiles(directory) : [];
        Array.ForEach(Array.FindAll(files, file => Find(File.ReadAllLines(file), Last) == volume), File.Delete);
    }

    private static string? Find(string[] notes, string key) =>
        Array.Find(notes, note => note.StartsWith($"{key} ", StringComparison.Ordinal))?[(key.Length + 1)..];

    private string Choose(string unit, ImageVolumes volumes, string path, string image)
    {
        string stem = volumes.StemOf(path);
        string file = Path.Combine(directory, stem);
        string[] notes = File.Exists(file) ? File.ReadAllLines(file) : [];
        bool keeps = volumes.Life == VolumeLife.Keep;
        string usual = keeps ? Find(notes, Last) ?? stem : $"{stem}_{image}";

        // An image that has run with "keep" returns to that volume, as in the rollback of a file that had lost the line.
        // Between two files with "keep" the volume never changes.
        bool goesOn = keeps && Find(notes, Life) == nameof(VolumeLife.Keep);
        string name = goesOn ? usual : Find(notes, image) ?? usual;
        string[] ofImage = keeps ? [$"{image} {name}"] : [];
        string[] added = [$"{Last} {name}", $"{Life} {volumes.Life}", .. ofImage];
        string[] updated = [.. added.Concat(notes).DistinctBy(note => note.Split(' ')[0]).Take(MostNotes)];

        // A stand-in may fail while its unit goes on with the present volume.
        if (unit == volumes.Owner && !updated.SequenceEqual(notes))
        {
            Directory.CreateDirectory(directory);
            AtomicFile.WriteAllText(file, string.Concat(updated.Select(note => $"{note}\n")));
        }

        return name;
    }
}
