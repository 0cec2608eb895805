namespace Coreutil.Fleet.Registry.Data;

/// <summary>
/// A machine that returns with another disk has none of its copies. They get <c>DISK@MACHINE</c> in place of the machine's ID, so each
/// rule treats them like the copies of a machine that is away.
/// </summary>
public static class FormerDisk
{
    public static string IdOf(string disk, string machineId) => $"{disk}@{machineId}";

    /// <summary>Returns the machine that had the disk. The ID of a machine is returned as it is.</summary>
    public static string MachineOf(string id) => id[(id.IndexOf('@', StringComparison.Ordinal) + 1)..];

    public static bool Is(string id) => id.Contains('@', StringComparison.Ordinal);
}
