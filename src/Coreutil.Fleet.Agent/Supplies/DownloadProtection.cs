using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Supplies;

/// <summary>Decides which units see <c>$FETCH_DIRECTORY</c> through a read-only mount. The modes of files do not stop root.</summary>
internal static partial class DownloadProtection
{
    /// <summary>False without CAP_SYS_ADMIN, as in most containers, where unitd would add a warning to each unit's output.</summary>
    public static bool CanMount()
    {
        const string Label = "CapEff:";
        const ulong SystemAdministration = 1UL << 21;
        string line = File.ReadLines("/proc/self/status").First(line => line.StartsWith(Label, StringComparison.Ordinal));
        return (ulong.Parse(line.AsSpan(Label.Length), NumberStyles.HexNumber, CultureInfo.InvariantCulture) & SystemAdministration) != 0;
    }

    /// <summary>
    /// The mount needs a namespace, which hides a command's own mounts from the host. So a unit gets none if its commands show
    /// that they mount.
    /// </summary>
    public static bool AppliesTo(UnitFile file)
    {
        string user = file.Value("Service", "User") ?? "";
        bool mayBeRoot = user is "" or "root" or "0" || user.Contains('%', StringComparison.Ordinal);
        var commands = file.Options.Where(option => option.Name.StartsWith("Exec", StringComparison.Ordinal));
        return mayBeRoot && !commands.Any(command => MountingWord().IsMatch(command.Value));
    }

    [GeneratedRegex(@"\b(u?mount|fusermount3?|netns|podman|containerd|dockerd)\b")]
    private static partial Regex MountingWord();
}
