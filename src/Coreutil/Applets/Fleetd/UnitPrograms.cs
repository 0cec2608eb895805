using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;

namespace Coreutil.Applets.Fleetd;

/// <summary>Lets the units of a fleetd or a node find our programs, also if the binary was only copied.</summary>
internal static class UnitPrograms
{
    /// <summary>A binary in any other directory may be there only for a trial, so it leaves the machine's paths alone.</summary>
    private static readonly string[] _installed = ["/opt/bin", "/usr/local/bin"];

    /// <summary>Adds the missing links, and returns the directory for the units' PATH.</summary>
    public static string Provide(AppletContext context, string stateDirectory)
    {
        string home = Path.GetDirectoryName(context.ExecutablePath)!;
        if (_installed.Contains(home))
        {
            ProgramLinks.AddFreePaths(context.ExecutablePath);
            if (!HasLinks(home))
            {
                ProgramLinks.AddFreePaths(context.ExecutablePath, home);
            }
        }

        string beside = LinkDirectory.Of(context);
        if (Array.Find([beside, home], HasLinks) is { } found)
        {
            return found;
        }

        string own = Path.GetFullPath(Path.Combine(stateDirectory, "bin"));
        try
        {
            Directory.CreateDirectory(own);
            foreach (string name in ProgramLinks.Names)
            {
                ProgramLinks.Replace(Path.Combine(own, name), context.ExecutablePath);
            }

            return own;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            // A full disk must not keep the other units from running.
            return beside;
        }
    }

    /// <summary>Each installation has this link, also one without etcd.</summary>
    private static bool HasLinks(string directory) => File.Exists(Path.Combine(directory, "fleetctl"));
}
