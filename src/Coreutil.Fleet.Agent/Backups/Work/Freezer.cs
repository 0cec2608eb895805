using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Freezes cgroups of either version (cgroups(7)). The kernel keeps their connections, and accepts new ones.</summary>
/// <param name="record">Lists the groups before they freeze, so that another process can thaw them.</param>
internal sealed class Freezer(string record)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(1);

    /// <summary>False also for a group that is gone, or that a restart of its unit has made anew.</summary>
    public static bool IsFrozen(string group) =>
        SmallFile.TryReadText($"{group}/cgroup.events")?.Contains("frozen 1", StringComparison.Ordinal)
        ?? SmallFile.TryReadText($"{group}/freezer.state")?.Trim() == "FROZEN";

    /// <summary>Returns when all processes stand still. A group that somebody else has frozen stays so afterwards.</summary>
    public async Task FreezeAsync(string[] groups, TimeProvider time, CancellationToken cancel)
    {
        string[] running = Array.FindAll(groups, group => !IsFrozen(group));
        AtomicFile.WriteForThisBoot(record, Encoding.UTF8.GetBytes(string.Join('\n', running)));
        Array.ForEach(running, group => Set(group, isFrozen: true));
        while (!groups.All(IsFrozen))
        {
            await Task.Delay(_poll, time, cancel);
        }
    }

    public void Thaw()
    {
        if (!File.Exists(record))
        {
            return;
        }

        foreach (string group in File.ReadAllLines(record))
        {
            try
            {
                Set(group, isFrozen: false);
            }
            catch (Exception gone) when (gone is IOException or UnauthorizedAccessException && !IsFrozen(group))
            {
                // The unit has ended, and the others must still thaw.
            }
        }

        File.Delete(record);
    }

    private static void Set(string group, bool isFrozen)
    {
        bool isV1 = File.Exists($"{group}/freezer.state");
        var (file, frozen, thawed) = isV1 ? ("freezer.state", "FROZEN", "THAWED") : ("cgroup.freeze", "1", "0");
        using var handle = File.OpenHandle($"{group}/{file}", FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        RandomAccess.Write(handle, Encoding.ASCII.GetBytes(isFrozen ? frozen : thawed), fileOffset: 0);
    }
}
