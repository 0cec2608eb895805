using System.Net;
using System.Net.Sockets;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Fleet.Settings;
using Coreutil.Supervisor;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Processes;
using Coreutil.Units;
using Coreutil.Units.Systemd;

namespace Coreutil.Applets.Fleetd;

/// <summary>Selects the unit manager of this machine's fleetd, and makes sure that it runs.</summary>
internal static class LocalUnitManager
{
    /// <summary>Returns the configured unit manager. By default, this is systemd if it runs, otherwise unitd.</summary>
    public static IUnitManager Choose(AppletContext context, FleetConfig config)
    {
        bool isSystemd = config.UnitManager == UnitManagerKind.Systemd
            || (config.UnitManager == UnitManagerKind.Auto && (config.SystemdUser || Directory.Exists("/run/systemd/system")));
        var options = new SystemdOptions
        {
            UnitsDirectory = config.UnitsDirectory,
            IsUser = config.SystemdUser,
            Variable = context.Variable,
            OomScore = OomScore.Raised,
        };
        return isSystemd ? new SystemdUnitManager(options, context.Time) : Embedded(config);
    }

    /// <summary>The state directory of the unitd that belongs to a fleetd or a node.</summary>
    public static string UnitdDirectoryIn(string stateDirectory) => Path.GetFullPath(Path.Combine(stateDirectory, "unitd"));

    public static UnitdClient Embedded(FleetConfig config) => new(Path.Combine(StateDirectoryOf(config), UnitdOptions.SocketName));

    /// <summary>Starts unitd, or upgrades the one that runs. For systemd, it checks whether systemd answers.</summary>
    /// <param name="context">The process.</param>
    /// <param name="config">The configuration of fleetd.</param>
    /// <param name="manager">The result of <see cref="Choose"/> or <see cref="Embedded"/>.</param>
    /// <param name="store">The address where units reach the store, if <paramref name="config"/> does not contain one.</param>
    /// <param name="openFiles">The limit before this process has raised its own. The units get it.</param>
    /// <param name="cancel">Cancels the attempt.</param>
    /// <exception cref="FleetStartException">The unit manager cannot be started or reached.</exception>
    public static async Task EnsureRunningAsync(
        AppletContext context, FleetConfig config, IUnitManager manager, IPEndPoint store, ResourceLimit openFiles,
        CancellationToken cancel)
    {
        try
        {
            string links = UnitPrograms.Provide(context, config.StateDirectory);
            if (manager is SystemdUnitManager systemd)
            {
                await systemd.PingAsync(cancel);
                await systemd.OfferProgramsAsync(links, context.ExecutablePath, cancel);
                return;
            }

            // unitd is a separate process, so that it and its units continue after the end of this fleetd.
            var options = new UnitdOptions
            {
                StateDirectory = StateDirectoryOf(config),
                UnitsDirectory = config.UnitsDirectory == FleetConfig.DefaultUnitsDirectory ? null : Path.GetFullPath(config.UnitsDirectory),
                OpenFiles = openFiles,
                BinDirectory = links,
                Address = IPAddress.TryParse(config.PublicIp, out var address) ? address : LocalAddress.Main(),
                EtcdEndpoint = config.EtcdServers.FirstOrDefault(server => !UnixUrl.Is(server)) is { } server ? await ResolveAsync(server, cancel) : store,
            };
            await UnitdClient.EnsureRunningAsync(options, context.ExecutablePath, UnitdApplet.Declaration.Name, context.Time, cancel);
            if (await new UnitdUpgrade(options.StateDirectory).TryAsync(cancel) is { } warning)
            {
                context.Error.WriteLine($"warning: {warning}");
            }
        }
        catch (SystemdException unreachable)
        {
            throw new FleetStartException($"{unreachable.Message}; unit_manager=embedded runs units without it", unreachable);
        }
        catch (Exception failure) when (failure is UnitdException or IOException or UnauthorizedAccessException or SocketException)
        {
            throw new FleetStartException($"cannot use the embedded supervisor: {failure.Reason()}", failure);
        }
    }

    private static string StateDirectoryOf(FleetConfig config) => UnitdDirectoryIn(config.StateDirectory);

    private static async Task<IPEndPoint> ResolveAsync(Uri server, CancellationToken cancel) =>
        new((await Dns.GetHostAddressesAsync(server.Host, cancel))[0], server.Port);
}
