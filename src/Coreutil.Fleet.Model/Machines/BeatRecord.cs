using System.Globalization;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.ServiceManager;

namespace Coreutil.Fleet.Machines;

/// <summary>
/// Records in a file when the last successful heartbeat was sent. If fleetd is restarted while the machine is cut off, the next fleetd needs this time for its
/// fence.
/// </summary>
/// <param name="file">The path of the record.</param>
/// <param name="boot">The identifier of this boot. Null: ask the kernel.</param>
public sealed class BeatRecord(string file, string? boot = null)
{
    private readonly string _boot = boot ?? BootIdentity.Read();

    /// <summary>Returns a timestamp of this boot's clock, or null if there is none.</summary>
    public long? Read()
    {
        try
        {
            return File.ReadAllLines(file) is [var boot, var stamp] && boot == _boot && long.TryParse(stamp, CultureInfo.InvariantCulture, out long sentAt) ? sentAt : null;
        }
        catch (Exception absent) when (absent is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Write(long sentAt) =>
        AtomicFile.WriteForThisBoot(file, Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{_boot}\n{sentAt}\n")));
}
