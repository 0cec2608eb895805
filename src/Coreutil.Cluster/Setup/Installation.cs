using System.Text;
using Coreutil.CloudInit;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Cluster.Setup;

/// <summary>
/// The place of coreutil's files on this machine. <c>coreutil setup</c> puts the running binary there, whatever has installed the
/// earlier one, so the machine never has two versions.
/// </summary>
/// <param name="Prefix">The directory with <c>bin</c> and <c>lib</c>, as it is written.</param>
internal sealed record Installation(InstallationKind Kind, string Prefix)
{
    public const string UnitDirectory = "/etc/systemd/system";
    public const string OwnProgram = "/opt/bin/coreutil";

    /// <summary>The packages have another name, because they refuse to replace a file that is not theirs.</summary>
    public const string NeedrestartFile = "/etc/needrestart/conf.d/coreutil-setup.conf";

    private const UnixFileMode Readable = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const UnixFileMode Executable = Readable | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    private static readonly string[] _extensions = ["/etc/extensions/coreutil/usr", "/var/lib/extensions/coreutil/usr"];

    /// <summary>The path at which the services find the program.</summary>
    public string Program => Kind == InstallationKind.OneFile ? OwnProgram : InstalledServices.PackagedProgram;

    /// <summary>
    /// The program for the units that setup writes, or null if the package's units serve. Those of an extension do not, because systemd
    /// plans the boot before it merges the extension.
    /// </summary>
    public string? ProgramOfOwnUnits => Kind == InstallationKind.Package ? null : Program;

    /// <summary>True if <see cref="InstallAsync"/> changes the unit that systemd reads for a service.</summary>
    public bool UncoversUnit(string name) => Kind == InstallationKind.Package && EarlierInstallation.Hides(name);

    public static Installation Find()
    {
        bool isMerged = File.Exists("/usr/lib/extension-release.d/extension-release.coreutil") && Path.Exists("/usr/.systemd-sysext");
        if (isMerged)
        {
            // An extension in an image has no directory, and its place in /usr refuses each write.
            return new(InstallationKind.Extension, Array.Find(_extensions, Directory.Exists) ?? "/usr");
        }

        bool isPackaged = Requirements.FindPackagedUnit(DaemonUnits.Fleet) is { } unit && Requirements.IsOurs(unit);
        return isPackaged ? new(InstallationKind.Package, "/usr") : new(InstallationKind.OneFile, "/opt");
    }

    /// <summary>After an upgrade, PATH may still find a copy of the earlier binary, whose setup would undo it.</summary>
    /// <exception cref="SetupException">The installed program is newer than this one.</exception>
    public async Task RefuseIfSupersededAsync(string executable, CancellationToken cancel)
    {
        if (executable == Program || FileStatus.Of(Program) is null)
        {
            return;
        }

        string[] words = await HostPrograms.ReadWordsAsync(Program, ["--version"], cancel);
        if (Version.TryParse(words.ElementAtOrDefault(1), out var installed) && installed > Version.Parse(ProgramVersion.Current))
        {
            throw new SetupException(
                $"{executable} is coreutil {ProgramVersion.Current}, and this machine has {installed}: run '{Program} setup'");
        }
    }

    /// <summary>Each step looks at its own files, so a repeated call completes an interrupted one.</summary>
    /// <param name="isCurrent">The file at <see cref="Program"/> is equal to the running binary.</param>
    public async Task InstallAsync(string executable, bool isCurrent, bool hasEtcd, Action<string> report, CancellationToken cancel)
    {
        if (!isCurrent)
        {
            await ReplaceProgramAsync(executable, report, cancel);
        }

        if (Kind == InstallationKind.OneFile)
        {
            await RunAsync(Program, ["--install", $"{Prefix}/bin"], cancel);
            ProgramLinks.AddFreePaths(Program);
            InstallFile("stop-services", $"{Prefix}/lib/coreutil/stop-services", Executable);
        }
        else
        {
            EarlierInstallation.RetireProgram(report);
        }

        if (Kind == InstallationKind.Extension)
        {
            await RunAsync("systemctl", ["--quiet", "enable", "systemd-sysext.service"], cancel);
        }

        if (Kind != InstallationKind.Package)
        {
            InstallFile("needrestart.conf", NeedrestartFile, Readable);
            InstallOldUnitNames(hasEtcd);
        }
        else if (EarlierInstallation.RetireUnits(report) || !isCurrent)
        {
            await RunAsync("systemctl", ["daemon-reload"], cancel);
        }
    }

    /// <summary>The program comes last, because it tells a repeated run that the files beside it are new.</summary>
    private async Task ReplaceProgramAsync(string executable, Action<string> report, CancellationToken cancel)
    {
        try
        {
            if (Kind != InstallationKind.OneFile)
            {
                UpdatePackagedFiles();
            }

            Write($"{Prefix}/bin/coreutil", await File.ReadAllBytesAsync(executable, cancel), Executable);
        }
        catch (Exception refused) when (Kind != InstallationKind.OneFile && refused is IOException or UnauthorizedAccessException)
        {
            throw new SetupException(
                $"cannot replace coreutil in {Prefix} ({refused.Reason()}): put the new version there, and run '{Program} setup'", refused);
        }

        if (Kind == InstallationKind.Extension)
        {
            await RunAsync("systemd-sysext", ["refresh"], cancel);
        }

        if (Kind != InstallationKind.OneFile)
        {
            report($"replaced {Program}; its manual pages, and its version in a package manager, stay as they were");
        }
    }

    /// <summary>Adds no unit, because the package may have been installed without etcd.</summary>
    private void UpdatePackagedFiles()
    {
        foreach (string unit in InstalledServices.PackagedUnits)
        {
            string path = $"{Prefix}/lib/systemd/system/{unit}";
            if (File.Exists(path) && (unit != DaemonUnits.Etcd || Requirements.IsOurs(path)))
            {
                InstallFile(unit, path, Readable);
            }
        }

        InstallFile("stop-services", $"{Prefix}/lib/coreutil/stop-services", Executable);
        InstallFile("needrestart.conf", $"{Prefix}/lib/coreutil/needrestart.conf", Readable);
    }

    private static void InstallFile(string name, string path, UnixFileMode mode)
    {
        string text = InstalledServices.PackagedUnit(name);
        if (SmallFile.TryReadText(path) != text)
        {
            Write(path, Encoding.UTF8.GetBytes(text), mode);
        }
    }

    private static void Write(string path, byte[] content, UnixFileMode mode)
    {
        // The user of etcd must reach the program, whatever umask root has.
        HeldPath.OpenDirectory(Path.GetDirectoryName(path)!, Executable).Dispose();
        AtomicFile.Write(path, content, mode);
    }

    /// <summary>Units and cloud-config files of the CoreOS era name these two units. The administrator's own versions stay.</summary>
    private static void InstallOldUnitNames(bool hasEtcd)
    {
        if (hasEtcd && !Path.Exists($"{UnitDirectory}/{DaemonUnits.Etcd2}") && !HasForeignUnit(DaemonUnits.Etcd2))
        {
            File.CreateSymbolicLink($"{UnitDirectory}/{DaemonUnits.Etcd2}", DaemonUnits.Etcd);
        }

        if (Requirements.FindUnit(DaemonUnits.FleetSocket) is null)
        {
            AtomicFile.WriteAllText($"{UnitDirectory}/{DaemonUnits.FleetSocket}", InstalledServices.PackagedUnit(DaemonUnits.FleetSocket));
        }
    }

    private static bool HasForeignUnit(string name) => Requirements.FindUnit(name) is { } path && !Requirements.IsOurs(path);

    private static async Task RunAsync(string program, string[] arguments, CancellationToken cancel)
    {
        if (await HostPrograms.RunAsync(program, arguments, "", cancel) != 0)
        {
            throw new SetupException($"'{program} {string.Join(' ', arguments)}' has failed: see the lines above, and run this again");
        }
    }
}

internal enum InstallationKind
{
    /// <summary>The binary in /opt/bin, from setup, or from install.sh beside a read-only /usr.</summary>
    OneFile,

    /// <summary>The Debian package or the archive in /usr.</summary>
    Package,

    /// <summary>A system extension that systemd has merged into /usr.</summary>
    Extension,
}
