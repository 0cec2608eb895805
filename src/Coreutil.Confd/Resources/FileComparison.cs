using System.Security.Cryptography;
using Coreutil.Confd.Logging;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Resources;

/// <summary>Decides whether a staged file would change its destination.</summary>
internal static class FileComparison
{
    /// <summary>
    /// Compares content, mode and owner, and logs each difference. A mode or owner differs only if it is neither the wanted one nor that
    /// of the staged file. Otherwise each pass would replace the file for something that confd has no right to set.
    /// </summary>
    public static bool IsSame(string destination, byte[] content, UnixFileMode mode, FileOwner owner, StagedFile staged, ILogger log)
    {
        if (!File.Exists(destination) || FileOwner.Of(destination) is not { } actual)
        {
            return false;
        }

        bool isSame = true;
        if (actual.User != owner.User && actual.User != staged.Owner.User)
        {
            log.DifferentUser(destination, actual.User, staged.Owner.User);
            isSame = false;
        }

        if (actual.Group != owner.Group && actual.Group != staged.Owner.Group)
        {
            log.DifferentGroup(destination, actual.Group, staged.Owner.Group);
            isSame = false;
        }

        var actualMode = File.GetUnixFileMode(destination);
        if (actualMode != mode && actualMode != staged.Mode)
        {
            log.DifferentMode(destination, FileModes.Describe(actualMode), FileModes.Describe(staged.Mode));
            isSame = false;
        }

        byte[] present = File.ReadAllBytes(destination);
        if (!present.AsSpan().SequenceEqual(content))
        {
            var (found, wanted) = (Sum(present), Sum(content));
            log.DifferentContent(destination, found, wanted);
            isSame = false;
        }

        return isSame;
    }

#pragma warning disable CA5351 // The sum only identifies the content in the log, as in upstream confd. It protects nothing.
    private static string Sum(byte[] content) => Convert.ToHexStringLower(MD5.HashData(content));
#pragma warning restore CA5351
}
