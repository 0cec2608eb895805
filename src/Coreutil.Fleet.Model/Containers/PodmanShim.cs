using System.ComponentModel;
using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Core.Files;

namespace Coreutil.Fleet.Containers;

/// <summary>Recognises a <c>docker</c> that is Podman: a link to it, or a script that calls it, as in podman-docker.</summary>
public static partial class PodmanShim
{
    private const int LongestScript = 4096;

    /// <param name="program">A path, or a name to search in PATH.</param>
    public static bool IsAt(string program)
    {
        try
        {
            var named = new FileInfo(ProgramPath.Find(program));
            var file = (FileInfo?)named.ResolveLinkTarget(returnFinalTarget: true) ?? named;
            if (file.Name == "podman")
            {
                return true;
            }

            // A pipe or a device has the length 0, and a read of it could wait for ever.
            return file.Length is > 0 and <= LongestScript
                && CallOfPodman().IsMatch(Encoding.UTF8.GetString(InputBytes.Read(file.FullName, LongestScript)));
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException or Win32Exception or ArgumentException)
        {
            return false;
        }
    }

    [GeneratedRegex("""^(exec +)?(/\S+/)?podman +"\$@" *$""", RegexOptions.Multiline | RegexOptions.CultureInvariant)]
    private static partial Regex CallOfPodman();
}
