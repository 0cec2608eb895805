using System.Net;
using System.Net.Sockets;
using Coreutil.CloudInit;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Setup;

/// <summary>The conditions under which a machine can be set up.</summary>
public static class Requirements
{
    private static readonly string[] _unitDirectories = ["/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

    /// <exception cref="SetupException">The caller is not root, or systemd does not run.</exception>
    public static void Check()
    {
        if (!Environment.IsPrivilegedProcess)
        {
            throw new SetupException("permission denied, because only root can set up a machine: run this in a shell of root");
        }

        if (!Directory.Exists("/run/systemd/system"))
        {
            throw new SetupException("this machine does not run systemd: 'coreutil node' works without it, see node(8)");
        }
    }

    /// <summary>Keeps a second run away.</summary>
    /// <exception cref="SetupException">Another run has the lock.</exception>
    public static FileStream Lock() => LockFile.TryTake("/run/coreutil-setup.lock")
        ?? throw new SetupException("another 'coreutil setup' runs on this machine: wait until it has ended");

    /// <summary>The ID of this machine. It is also the name of its member in the store.</summary>
    /// <exception cref="SetupException">The machine has no ID.</exception>
    public static string MachineId() =>
        File.Exists(LocalMachine.MachineIdFile) && File.ReadAllText(LocalMachine.MachineIdFile).Trim() is { Length: > 0 } id
            ? id
            : throw new SetupException($"{LocalMachine.MachineIdFile} has no ID: run systemd-machine-id-setup");

    /// <summary>fleetd would only warn of an address that it cannot open.</summary>
    /// <param name="present">The address that fleetd may have open now.</param>
    /// <exception cref="SetupException">The address cannot be opened.</exception>
    public static void CheckMetrics(IPEndPoint wanted, string? present)
    {
        bool isOwnPort = MetricsAddress.TryParse(present ?? "", out var open, out _) && open.Port == wanted.Port;
        try
        {
            using var trial = new Socket(wanted.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            trial.Bind(new IPEndPoint(wanted.Address, isOwnPort ? 0 : wanted.Port));
        }
        catch (SocketException refused)
        {
            throw new SetupException($"--metrics {wanted}: {refused.Message}; choose an address of this machine and a free port", refused);
        }
    }

    /// <summary>Returns the files that systemd may read for a unit, and the directories of its drop-ins.</summary>
    internal static IEnumerable<string> PlacesOf(string unit) =>
        _unitDirectories.SelectMany(directory => (string[])[$"{directory}/{unit}", $"{directory}/{unit}.d"]);

    public static string? FindUnit(string name, string root = "") =>
        _unitDirectories.Select(directory => Path.Combine(root + directory, name)).FirstOrDefault(File.Exists);

    /// <summary>Like <see cref="FindUnit"/>, but it looks behind a file in /etc.</summary>
    internal static string? FindPackagedUnit(string name) =>
        _unitDirectories.Skip(1).Select(directory => Path.Combine(directory, name)).FirstOrDefault(File.Exists);

    public static bool IsOurs(string unitFile) => File.ReadAllText(unitFile).Contains("/coreutil ", StringComparison.Ordinal);

    /// <summary>Makes sure that the names of our services are free, or ours.</summary>
    /// <param name="needsEtcd">False with an external etcd, which may have a unit of its own here.</param>
    /// <exception cref="SetupException">Another program has a unit of the same name, or the unit of etcd was left out.</exception>
    public static void CheckUnits(bool needsEtcd)
    {
        var names = needsEtcd ? InstalledServices.Names : InstalledServices.Names.Remove(DaemonUnits.Etcd);
        var found = names.Select(name => FindUnit(name)).OfType<string>().ToArray();
        if (found.FirstOrDefault(path => !IsOurs(path)) is { } foreign)
        {
            throw new SetupException(
                $"{foreign} is from another program: remove its package first; "
                + "if you want to keep this etcd, use install.sh --without-etcd and 'coreutil setup --etcd URLS'");
        }

        if (needsEtcd && found.Length > 0 && Path.GetFileName(found[0]) != DaemonUnits.Etcd)
        {
            throw new SetupException(
                "coreutil was installed without etcd, so this machine uses another etcd: name it with --etcd URLS, "
                + "or after an upgrade run 'systemctl try-restart fleet confd'");
        }
    }
}
