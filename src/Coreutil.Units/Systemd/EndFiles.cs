using System.Globalization;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.ServiceManager;

namespace Coreutil.Units.Systemd;

/// <summary>Keeps for the next process why units are down, because the journal lacks some stops, and drops old entries.</summary>
internal sealed class EndFiles(string directory)
{
    private readonly string _boot = BootIdentity.Read();

    public (uint Job, EndCause Cause) Read(string unit)
    {
        string[] words = File.Exists(PathOf(unit)) ? File.ReadAllText(PathOf(unit)).Split(' ', 3) : [];
        if (words is [var number, var word, var boot] && boot == _boot
            && uint.TryParse(number, CultureInfo.InvariantCulture, out uint job) && Enum.TryParse(word, out EndCause cause))
        {
            return (job, cause);
        }

        return (0, EndCause.Other);
    }

    public void Write(string unit, uint job, EndCause cause)
    {
        try
        {
            Directory.CreateDirectory(directory);
            string text = string.Create(CultureInfo.InvariantCulture, $"{job} {cause} {_boot}");
            AtomicFile.WriteForThisBoot(PathOf(unit), Encoding.UTF8.GetBytes(text));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // A full disk must not keep a service down. The next process still has the journal.
        }
    }

    public void Remove(string unit)
    {
        if (File.Exists(PathOf(unit)))
        {
            File.Delete(PathOf(unit));
        }
    }

    private string PathOf(string unit) => Path.Combine(directory, unit);
}
