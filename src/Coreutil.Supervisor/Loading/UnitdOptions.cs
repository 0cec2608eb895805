using System.Collections.Immutable;
using System.Net;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Core.ServiceManager;
using Coreutil.Supervisor.Exec;

namespace Coreutil.Supervisor.Loading;

/// <summary>The options of a supervisor.</summary>
public sealed record UnitdOptions
{
    /// <summary>The directory for the socket, the loaded units, the journals, and the states that must survive a crash.</summary>
    public required string StateDirectory { get; init; }

    /// <summary>The name of this supervisor. Each state directory has its own, so that two supervisors on a host never touch each other's processes.</summary>
    public string Identity => IdentityOf(StateDirectory);

    /// <summary>The directory for unit files that were loaded over the socket. Null means <c>units</c> in the state directory.</summary>
    public string? UnitsDirectory { get; init; }

    /// <summary>The most bytes for all journals together. Null means a share of the file system.</summary>
    public long? JournalLimit { get; init; }

    public string LoadedUnits => UnitsDirectory ?? Path.Combine(StateDirectory, "units");

    /// <summary>Directories with unit files besides the loaded ones. The first file with a name counts.</summary>
    public ImmutableArray<string> UnitPath { get; init; } = [];

    /// <summary>
    /// The directories with the unit files of packages. Units that packages have enabled there are not started, because the host's init system may have started
    /// them.
    /// </summary>
    public ImmutableArray<string> PackagePath { get; init; } = [];

    /// <summary>The directories where systemd looks for unit files. Empty on a host that runs systemd, because unitd must not use its units.</summary>
    public static ImmutableArray<string> DirectoriesOfSystemd => Directory.Exists("/run/systemd/system")
        ? []
        : ["/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

    /// <summary>The units that are started instead of the enabled ones. unitd ends with the last of them.</summary>
    public ImmutableArray<string> MainUnits { get; init; } = [];

    /// <summary>The directory with the links to coreutil's programs. It comes first in the PATH of units.</summary>
    public string? BinDirectory { get; init; }

    /// <summary>The value of COREOS_PRIVATE_IPV4 and COREOS_PUBLIC_IPV4 in the environment of units.</summary>
    public required IPAddress Address { get; init; }

    /// <summary>The client port of etcd. etcd.service is active while this port accepts connections.</summary>
    public IPEndPoint EtcdEndpoint { get; init; } = new(IPAddress.Loopback, 2379);

    /// <summary>
    /// Identifies this boot of the machine, or this run of the container. unitd remembers units until the next boot, and starts the enabled ones once in each
    /// boot.
    /// </summary>
    public string Boot { get; init; } = BootIdentity.Read();

    /// <summary>The limit of open files for services whose unit file sets none. Null means the limit of the supervisor.</summary>
    public ResourceLimit? OpenFiles { get; init; }

    /// <summary>The descriptor of the connection to the guard process. Null if there is none.</summary>
    public int? GuardDescriptor { get; init; }

    /// <summary>The reason why the program on disk does not run instead of this one. Null if it runs.</summary>
    public string? Refusal { get; init; }

    public string SocketPath => Path.Combine(StateDirectory, SocketName);

    public const string SocketName = "unitd.sock";

    internal static string IdentityOf(string stateDirectory) =>
        $"unitd-{Convert.ToHexStringLower(LibC.Sha256(Encoding.UTF8.GetBytes(stateDirectory)))[..12]}";
}
