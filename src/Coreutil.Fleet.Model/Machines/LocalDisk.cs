using Coreutil.Core.Files;

namespace Coreutil.Fleet.Machines;

/// <summary>Keeps <see cref="MachineState.Disk"/> in a file that no backup of the cluster contains.</summary>
public static class LocalDisk
{
    private const string FileName = "disk-id";

    /// <summary>Returns null if the file can be neither read nor made, because a full disk must not keep fleetd from starting.</summary>
    public static string? Read(string stateDirectory)
    {
        string path = Path.Combine(stateDirectory, FileName);
        try
        {
            if (!File.Exists(path))
            {
                AtomicFile.WriteAllText(path, $"{Guid.NewGuid():N}\n");
            }

            return Parse(File.ReadAllText(path).Trim());
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Returns when the ID was made, or null if there is none.</summary>
    public static DateTimeOffset? ReadFirstUse(string stateDirectory) =>
        new FileInfo(Path.Combine(stateDirectory, FileName)) is { Exists: true } file ? file.LastWriteTimeUtc : null;

    /// <summary>Returns null for a text that is no such ID.</summary>
    public static string? Parse(string? text) => text is { Length: > 0 and <= 32 } && text.All(char.IsAsciiLetterOrDigit) ? text : null;
}
