using System.Text;
using Coreutil.CloudInit;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Cluster.Setup;

/// <summary>Installs the running binary on a machine that has no package of coreutil.</summary>
internal static class UnpackagedProgram
{
    public const string Location = $"{ProgramDirectory}/coreutil";

    private const string ProgramDirectory = "/opt/bin";
    private const string ScriptDirectory = "/opt/lib/coreutil";
    private const string UnitDirectory = "/etc/systemd/system";

    /// <summary>The packages have another name, because they refuse to replace a file that is not theirs.</summary>
    private const string NeedrestartFile = "/etc/needrestart/conf.d/coreutil-setup.conf";

    private const UnixFileMode Readable = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const UnixFileMode Executable = Readable | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    public static async Task InstallAsync(string executable, bool isCurrent, bool hasEtcd, CancellationToken cancel)
    {
        // The user of etcd must reach the program, whatever umask root has.
        HeldPath.OpenDirectory(ProgramDirectory, Executable).Dispose();
        if (!isCurrent)
        {
            AtomicFile.Write(Location, await File.ReadAllBytesAsync(executable, cancel), Executable);
        }

        if (await HostPrograms.RunAsync(Location, ["--install", ProgramDirectory], "", cancel) != 0)
        {
            throw new SetupException($"the links in {ProgramDirectory} cannot be made");
        }

        InstallFile("stop-services", $"{ScriptDirectory}/stop-services", Executable);
        InstallFile("needrestart.conf", NeedrestartFile, Readable);
        InstallOldUnitNames(hasEtcd);
    }

    private static void InstallFile(string name, string path, UnixFileMode mode)
    {
        string text = InstalledServices.PackagedUnit(name);
        if (SmallFile.TryReadText(path) != text)
        {
            HeldPath.OpenDirectory(Path.GetDirectoryName(path)!, Executable).Dispose();
            AtomicFile.Write(path, Encoding.UTF8.GetBytes(text), mode);
        }
    }

    /// <summary>Units and cloud-config files of the CoreOS era name these two units. The administrator's own versions stay.</summary>
    private static void InstallOldUnitNames(bool hasEtcd)
    {
        if (hasEtcd && Requirements.FindUnit(DaemonUnits.Etcd2) is null)
        {
            File.CreateSymbolicLink($"{UnitDirectory}/{DaemonUnits.Etcd2}", DaemonUnits.Etcd);
        }

        if (Requirements.FindUnit(DaemonUnits.FleetSocket) is null)
        {
            AtomicFile.WriteAllText($"{UnitDirectory}/{DaemonUnits.FleetSocket}", InstalledServices.PackagedUnit(DaemonUnits.FleetSocket));
        }
    }
}
