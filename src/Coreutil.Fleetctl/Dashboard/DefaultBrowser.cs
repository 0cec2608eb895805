using System.ComponentModel;
using System.Diagnostics;

namespace Coreutil.Fleetctl.Dashboard;

/// <summary>Opens a link through a file that only this user can read, because all users can read the browser's command line.</summary>
internal sealed class DefaultBrowser : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("fleetctl-");

    /// <summary>Returns false if this computer has no program that opens pages.</summary>
    public bool TryOpen(string link)
    {
        string file = Path.Combine(_directory.FullName, "dashboard.html");
        File.WriteAllText(file, $"""<!doctype html><title>fleet</title><meta http-equiv="refresh" content="0; url={link}">""");
        try
        {
            Process.Start(new ProcessStartInfo(file) { UseShellExecute = true })?.Dispose();
            return true;
        }
        catch (Win32Exception)
        {
            return false;
        }
    }

    public void Dispose() => _directory.Delete(recursive: true);
}
