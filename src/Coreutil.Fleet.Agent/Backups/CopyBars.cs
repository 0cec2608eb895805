using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Backups;

/// <summary>Notes the copies on this machine on which no unit may start. The notes also bind a registry from an older backup.</summary>
public sealed class CopyBars(string directory)
{
    public const string Incomplete = "incomplete";
    public const string Superseded = "superseded";

    /// <summary>Continues a sentence that begins with the unit's name, or is null.</summary>
    /// <param name="hasBackup">Without <c>Backup=</c>, the record of data alone decides between whole copies.</param>
    public string? Explain(string unit, bool hasBackup)
    {
        string advice = $"run {Hint.Of("data restore", unit)}, or accept the files there with {Hint.Of("data backup --force", unit)}";

        // The later copy comes first, because a restore would lose its writes since the last backup.
        string wayBack = $"choose the later copy with {Hint.Of("data use", unit, "MACHINE")}";
        return SmallFile.TryReadText(PathOf(unit)) switch
        {
            Incomplete => $"has a copy whose restore was interrupted: {advice}",
            Superseded when hasBackup => $"has a copy that a move or restore has superseded: {wayBack}, {advice}",
            _ => null,
        };
    }

    public void Set(string unit, string reason)
    {
        Directory.CreateDirectory(directory);
        AtomicFile.WriteAllText(PathOf(unit), reason);
    }

    public void Lift(string unit)
    {
        if (File.Exists(PathOf(unit)))
        {
            File.Delete(PathOf(unit));
            Durable.Sync(directory);
        }
    }

    private string PathOf(string unit) => Path.Combine(directory, $"{UnitText.HashOf(unit)}.bar");
}
