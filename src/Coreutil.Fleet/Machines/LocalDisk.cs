using Coreutil.Core.Files;

namespace Coreutil.Fleet.Machines;

/// <summary>Keeps <see cref="MachineState.Disk"/> in a file that no backup of the cluster contains.</summary>
internal static class LocalDisk
{
    /// <summary>Returns null if the file can be neither read nor made, because a full disk must not keep fleetd from starting.</summary>
    public static string? Read(string stateDirectory)
    {
        string path = Path.Combine(stateDirectory, "disk-id");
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

    /// <summary>Returns null for a text that is no such ID.</summary>
    public static string? Parse(string? text) => text is { Length: > 0 and <= 32 } && text.All(char.IsAsciiLetterOrDigit) ? text : null;
}
