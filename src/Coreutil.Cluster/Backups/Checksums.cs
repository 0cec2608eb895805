using System.Security.Cryptography;
using System.Text;
using Coreutil.Core.Files;

namespace Coreutil.Cluster.Backups;

/// <summary>The list of a backup's files, in the format of sha256sum(1).</summary>
internal static class Checksums
{
    public const string FileName = "SHA256SUMS";

    private const string Separator = "  ";

    public static void Write(string backup)
    {
        var lines = PrivateFiles.List(backup).Select(name => $"{SumOf(Path.Combine(backup, name))}{Separator}{name}\n");
        AtomicFile.Write(Path.Combine(backup, FileName), Encoding.UTF8.GetBytes(string.Concat(lines)));
    }

    /// <summary>Returns the sums by the names of their files. A line of another form is left out, so its file is not listed.</summary>
    public static Dictionary<string, string> Read(string backup)
    {
        var sums = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (string line in TextFile.Read(Path.Combine(backup, FileName)).Text.Split('\n', StringSplitOptions.TrimEntries))
        {
            if (line.Split(Separator, 2) is [var sum, var name])
            {
                sums[name] = sum;
            }
        }

        return sums;
    }

    public static string SumOf(string path)
    {
        using var file = File.OpenRead(path);
        return Convert.ToHexStringLower(SHA256.HashData(file));
    }
}
