using Coreutil.CloudInit;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Cluster.Setup;

/// <summary>Removes what another way of installing has left, once the machine has coreutil in /usr.</summary>
internal static class EarlierInstallation
{
    private const string Scripts = "/opt/lib/coreutil";
    private const string NeedrestartLink = "/etc/needrestart/conf.d/coreutil.conf";

    /// <summary>Turns the binary in /opt/bin into a link, so that units with that path run the new version too.</summary>
    public static void RetireProgram(Action<string> report)
    {
        if (new FileInfo(Installation.OwnProgram) is { Exists: true, LinkTarget: null })
        {
            ProgramLinks.Replace(Installation.OwnProgram, $"../..{InstalledServices.PackagedProgram}");
            report($"{Installation.OwnProgram} has become a link to {InstalledServices.PackagedProgram}");
        }

        if (!Directory.Exists(Scripts))
        {
            return;
        }

        string[] ofArchive = (SmallFile.TryReadText($"{Scripts}/installed") ?? "").Split('\n');
        foreach (string page in ofArchive.Where(file => file.StartsWith("opt/share/", StringComparison.Ordinal) && File.Exists($"/{file}")))
        {
            File.Delete($"/{page}");
        }

        if (new FileInfo(NeedrestartLink).LinkTarget == $"{Scripts}/needrestart.conf")
        {
            File.Delete(NeedrestartLink);
        }

        Directory.Delete(Scripts, recursive: true);
    }

    /// <summary>Deletes the copies in /etc that hide the package's units. Returns false if there was none.</summary>
    public static bool RetireUnits(Action<string> report)
    {
        if (File.Exists(Installation.NeedrestartFile))
        {
            File.Delete(Installation.NeedrestartFile);
        }

        string[] hiding = [.. InstalledServices.PackagedUnits.Prepend(DaemonUnits.Etcd2).Where(Hides)];
        foreach (string unit in hiding)
        {
            string copy = $"{Installation.UnitDirectory}/{unit}";
            var targets = Directory.GetDirectories(Installation.UnitDirectory, "*.wants");
            foreach (string link in targets.Select(target => $"{target}/{unit}").Where(link => new FileInfo(link).LinkTarget == copy))
            {
                ProgramLinks.Replace(link, Requirements.FindPackagedUnit(unit)!);
            }

            File.Delete(copy);
            report($"deleted {copy}, because the package has that unit");
        }

        return hiding.Length > 0;
    }

    /// <summary>A masked unit, and a socket or timer with the administrator's own settings, are no copies.</summary>
    public static bool Hides(string unit)
    {
        string copy = $"{Installation.UnitDirectory}/{unit}";
        if (FileStatus.Of(copy) is not { IsRegular: true } || Requirements.FindPackagedUnit(unit) is not { } packaged)
        {
            return false;
        }

        return File.ReadAllText(copy) == File.ReadAllText(packaged) || (Requirements.IsOurs(copy) && Requirements.IsOurs(packaged));
    }
}
