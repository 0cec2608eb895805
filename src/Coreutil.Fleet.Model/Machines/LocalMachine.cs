using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Fleet.Settings;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Machines;

/// <summary>Reads the properties of this machine: ID, address and configured metadata.</summary>
public static class LocalMachine
{
    public const string MachineIdFile = "/etc/machine-id";
    private const string MemoryFile = "/proc/meminfo";
    private static readonly string? _packageManager = Array.Find(PackageManagers.Programs, name => ProgramPath.TryFind(name) is not null);

    /// <exception cref="FleetStartException">Neither the configuration nor the machine has an ID.</exception>
    public static MachineState Read(FleetConfig config, string instance = "") => new()
    {
        IsNative = true,
        Instance = instance,
        Id = config.MachineId ?? ReadId(),
        PublicIp = config.PublicIp ?? FindAddress(),
        HostName = ReadHostName(),
        Metadata = config.Metadata,
        Memory = config.Memory ?? ReadMemory(),
        Cpus = Environment.ProcessorCount,
        IsEngineDisabled = config.DisableEngine,
        Version = FleetVersion.Current,
        CoreutilVersion = ProgramVersion.Current,
        PackageManager = _packageManager,
    };

    public static string ReadHostName() => ForeignName.Clean(Dns.GetHostName());

    // The runtime's own figure would be the limit of fleetd's control group.
    private static ulong ReadMemory() =>
        File.Exists(MemoryFile) && File.ReadLines(MemoryFile).FirstOrDefault()?.Split(' ', StringSplitOptions.RemoveEmptyEntries) is ["MemTotal:", var size, "kB"]
            ? SizeText.Parse($"{size}K") ?? 0
            : 0;

    private static string ReadId()
    {
        try
        {
            if (File.ReadAllText(MachineIdFile).Trim() is { Length: > 0 } id)
            {
                return id;
            }
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new FleetStartException($"unable to determine local machine ID: {unreadable.Reason()}; set machine_id", unreadable);
        }

        throw new FleetStartException($"unable to determine local machine ID: {MachineIdFile} is empty; set machine_id");
    }

    // Upstream fleet asks netlink for the interface of the default route. The interface with a gateway is the same one.
    private static string FindAddress() => NetworkInterfaces.List()
        .Where(network => network.OperationalStatus == OperationalStatus.Up && network.NetworkInterfaceType != NetworkInterfaceType.Loopback)
        .Select(network => network.GetIPProperties())
        .OrderByDescending(properties => properties.GatewayAddresses.Any(gateway => gateway.Address.AddressFamily == AddressFamily.InterNetwork))
        .SelectMany(properties => properties.UnicastAddresses)
        .FirstOrDefault(unicast => unicast.Address.AddressFamily == AddressFamily.InterNetwork)?.Address.ToString() ?? "";
}
