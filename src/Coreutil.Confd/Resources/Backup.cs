using System.Globalization;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;

namespace Coreutil.Confd.Resources;

/// <summary>Keeps earlier versions of a file beside it. <c>name.1</c> is the latest, and the oldest one is deleted.</summary>
internal static class Backup
{
    /// <param name="path">The file.</param>
    /// <param name="count">The number of versions to keep.</param>
    /// <param name="latest">Where the version to add is.</param>
    public static void Keep(string path, int count, string latest)
    {
        try
        {
            for (int i = count - 1; i > 0; i--)
            {
                if (File.Exists(NameOf(path, i)))
                {
                    File.Move(NameOf(path, i), NameOf(path, i + 1), overwrite: true);
                }
            }

            // Copy instead of move, because the file must exist until the new one replaces it.
            File.Copy(latest, NameOf(path, 1), overwrite: true);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"backup of {path}: {failure.Reason()}", failure);
        }
    }

    private static string NameOf(string path, int number) => string.Create(CultureInfo.InvariantCulture, $"{path}.{number}");
}
