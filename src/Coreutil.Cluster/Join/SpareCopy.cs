using System.Security.Cryptography;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Cluster.Join;

/// <summary>
/// A second copy of the files that make a machine a part of its cluster. No other machine can replace them, because they are what it
/// needs to ask. The copy is one file: a checksum, and then a line with the name and the content of each file.
/// </summary>
/// <param name="names">The files in the directory that are copied if they exist.</param>
internal sealed class SpareCopy(string directory, string[] names)
{
    public const string FileName = "spare";

    private string Location => Path.Combine(directory, FileName);

    public bool Covers(string name) => names.Contains(name);

    /// <summary>Comes before a change of a file, so that the change never looks like damage.</summary>
    public void Drop()
    {
        if (File.Exists(Location))
        {
            File.Delete(Location);
            Durable.SyncNames(directory);
        }
    }

    public void Save()
    {
        string lines = string.Concat(ReadFiles().Where(file => file.Value is not null).Select(file => $"{file.Key} {file.Value}\n"));
        string text = $"{SumOf(lines)}\n{lines}";
        if (SmallFile.TryReadText(Location) != text)
        {
            AtomicFile.WriteAllText(Location, text);
        }
    }

    /// <summary>
    /// Restores a file that is missing or differs, and returns its path. Several differences are the work of an earlier release, which
    /// does not keep the copy up to date, so nothing is restored then.
    /// </summary>
    public string? Mend()
    {
        // The files are read first. A command that changes one meanwhile has then dropped or replaced the copy.
        var present = ReadFiles();
        if (ReadCopy().Where(saved => present.GetValueOrDefault(saved.Key) != saved.Value).ToArray() is not [var damaged])
        {
            return null;
        }

        string path = Path.Combine(directory, damaged.Key);
        AtomicFile.Write(path, Convert.FromBase64String(damaged.Value));
        return path;
    }

    private static string SumOf(string lines) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(lines)));

    private static string? ReadAsBase64(string path) => File.Exists(path) ? Convert.ToBase64String(File.ReadAllBytes(path)) : null;

    private Dictionary<string, string?> ReadFiles() =>
        names.ToDictionary(name => name, name => ReadAsBase64(Path.Combine(directory, name)), StringComparer.Ordinal);

    /// <summary>A damaged copy counts as an empty one.</summary>
    private Dictionary<string, string> ReadCopy()
    {
        if (SmallFile.TryReadText(Location)?.Split('\n', 2) is not [var sum, var lines] || sum != SumOf(lines))
        {
            return [];
        }

        var fields = lines.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split(' '));
        return fields.Where(field => Covers(field[0])).ToDictionary(field => field[0], field => field[1], StringComparer.Ordinal);
    }
}
