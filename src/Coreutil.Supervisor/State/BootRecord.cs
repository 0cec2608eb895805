using System.Globalization;
using System.Text;
using Coreutil.Core.Files;

namespace Coreutil.Supervisor.State;

/// <summary>
/// Records in a file that the enabled units were queued in this boot, and when its first supervisor began. So the next supervisor does not start units that were
/// stopped by hand.
/// </summary>
internal sealed class BootRecord(string path, string boot, Action<string> log)
{
    /// <summary>Returns when the first supervisor of this boot began. Returns null if there was none.</summary>
    public DateTimeOffset? Read() =>
        File.Exists(path) && File.ReadAllLines(path) is [var written, var begin] && written == boot && long.TryParse(begin, NumberStyles.None, CultureInfo.InvariantCulture, out long ticks)
            ? new DateTimeOffset(ticks, TimeSpan.Zero)
            : null;

    public void Write(DateTimeOffset begin)
    {
        try
        {
            AtomicFile.WriteForThisBoot(path, Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{boot}\n{begin.UtcTicks}\n")));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            log($"cannot write {path}: {failure.Message}. After a crash, unitd may start enabled units again that were stopped. Free some disk space");
        }
    }

    /// <summary>Called when all units are being stopped. The next supervisor then starts the enabled units again.</summary>
    public void Forget() => File.Delete(path);
}
