using System.Globalization;
using System.Net;
using Coreutil.Applets.Fleetd;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Confd;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Logging;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Settings;
using Coreutil.Supervisor.Processes;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Node;

/// <summary>Starts the parts in the order of their dependencies. When one of them ends or a signal arrives, it stops all parts in reverse order.</summary>
internal static partial class NodeCommand
{
    internal static async Task<int> RunAsync(AppletContext context, NodeRequest request, CancellationToken cancel)
    {
        using var logs = LineLoggerProvider.CreateFactory(context.Error, FormatLine, LogLevel.Information, context.Time);
        var log = logs.CreateLogger("node");
        try
        {
            Directory.CreateDirectory(request.DataDirectory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
            var cluster = new ClusterDirectory(request.DataDirectory);
            await JoinAsync(request, cluster, cancel);
            cluster.Prepare(request.Member.Address);
            await using var store = await EtcdServer.StartAsync(EtcdConfigOf(request, cluster), logs.CreateLogger("etcd"), context.Time, cancel);
            var config = FleetConfigOf(request, cluster.Address is null ? null : cluster.Tls);
            var manager = LocalUnitManager.Embedded(config);
            try
            {
                await using var fleet = await FleetDaemon.StartAsync(
                    config,
                    manager,
                    stop => LocalUnitManager.EnsureRunningAsync(context, config, manager, new(IPAddress.Loopback, request.Member.Port), stop),
                    logs.CreateLogger("fleetd"), context.Time, cancel);
                await using var joining = new InvitationSocket(request, store.MemberId, cluster, stop => OpenForMembersAsync(request, cluster, store, fleet, stop), log, context.Time);
                await joining.ListenAsync(cancel);
                LogUp(log, request.Member.Address, string.Join(',', request.ClientPorts), config.Listen[0]);
                await RunUntilFirstEndAsync(
                    [store.Completion.WaitAsync, fleet.WaitForFailureAsync, joining.RunAsync, stop => RenderAsync(context, request, logs.CreateLogger("confd"), stop)], cancel);
            }
            finally
            {
                // The store ends without a failure if this machine was removed from the cluster. Other machines then start its units.
                if (!request.LeavesRunning || store.Completion.IsCompletedSuccessfully)
                {
                    // Stop the remaining units and unitd before the store, because sidekick units still use the store while they stop.
                    await manager.ShutDownAsync(context.Time, CancellationToken.None);
                }
            }

            return ExitCode.Success;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            return ExitCode.Success;
        }
        catch (Exception refused) when (refused is EtcdStartException or FleetStartException or UnitdException or ConfdException or IOException or UnauthorizedAccessException)
        {
            await context.Error.WriteLineAsync($"node: {refused.Reason()}");
            return ExitCode.Failure;
        }
    }

    /// <summary>Runs all parts until the first one ends. Its failure is the failure of the node.</summary>
    private static async Task RunUntilFirstEndAsync(IEnumerable<Func<CancellationToken, Task>> parts, CancellationToken cancel)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        Task[] running = [.. parts.Select(part => part(ending.Token))];
        var first = await Task.WhenAny(running);
        await ending.CancelAsync();
        foreach (var part in running)
        {
            await part.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (!cancel.IsCancellationRequested)
        {
            await first;
        }
    }

    private static async Task RenderAsync(AppletContext context, NodeRequest request, ILogger log, CancellationToken cancel)
    {
        string resources = request.ConfigDirectory is { } directory ? Path.Combine(directory, "conf.d") : "";
        if (!(Directory.Exists(resources) || Permission.Hides(resources)))
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, context.Time, cancel);
            return;
        }

        using var confd = new ConfdProcessor(ConfdSettingsOf(context, request), log, context.Time);
        await confd.RunAsync(cancel);
    }

    /// <summary>Joins the cluster, unless this node already has a store. The command that joined the cluster can therefore also restart the node.</summary>
    private static async Task JoinAsync(NodeRequest request, ClusterDirectory cluster, CancellationToken cancel)
    {
        if (request.Join is not { } target)
        {
            return;
        }

        if (!EtcdServer.HasRunIn(EtcdConfigOf(request, cluster)))
        {
            cluster.Join(await JoinClient.JoinAsync(request.Member, target, cluster.Claim(), cancel), request.Member.Address, target.Token);
        }
        else if (!cluster.HasJoinedWith(target.Token))
        {
            throw new EtcdStartException(
                $"{request.DataDirectory} has the data of another cluster or of an earlier member: start the node without --join to go on with that one, or choose another --data-dir");
        }
    }

    /// <summary>
    /// Returns the configuration of the store. Everyone who can write fleet's keys can run commands as root. Therefore these keys are written over a socket
    /// that only root can open. The port for members is opened with the first invitation and accepts only members.
    /// </summary>
    private static EtcdConfig EtcdConfigOf(NodeRequest request, ClusterDirectory cluster)
    {
        var config = new EtcdConfig
        {
            Name = request.Member.Name,
            DataDirectory = Path.Combine(request.DataDirectory, "etcd"),
            ListenClientUrls = [request.Member.RootSocket, .. request.ClientListeners],
            AdvertiseClientUrls = request.AdvertisedClientUrls,
            ListenPeerUrls = cluster.Address is null ? [] : [request.Member.PeerListener],
            PeerTls = cluster.Tls,
            ProtectedKeys = [new FleetConfig().EtcdKeyPrefix],
        };
        return cluster.JoinedCluster is { } joined
            ? config with { JoinsExistingCluster = true, InitialCluster = joined, InitialAdvertisePeerUrls = [new(request.Member.PeerUrl)] }
            : config;
    }

    /// <summary>Opens the ports for other members. The address is published last, because every later start then requires these ports.</summary>
    private static async Task OpenForMembersAsync(NodeRequest request, ClusterDirectory cluster, EtcdServer store, FleetDaemon fleet, CancellationToken cancel)
    {
        if (!await fleet.ReloadAsync(FleetConfigOf(request, cluster.Tls), cancel))
        {
            throw new EtcdStartException($"cannot listen on port {request.Member.ApiPort} for other members: see the log of the node; --port chooses other ports");
        }

        await store.ListenForPeersAsync([request.Member.PeerListener], cancel);
        cluster.Publish(request.Member.Address);
    }

    /// <param name="request">The options of the node.</param>
    /// <param name="tls">The settings for the port of other members. Null: the port stays closed.</param>
    private static FleetConfig FleetConfigOf(NodeRequest request, TlsSettings? tls)
    {
        var config = new FleetConfig
        {
            EtcdServers = [request.Member.RootSocket],
            PublicIp = request.Member.Address.ToString(),
            Metadata = FleetConfigReader.ParseMetadata(request.Metadata),
            Listen = [new Uri($"unix://{Path.Combine(request.DataDirectory, "fleet.sock")}")],
            UnitManager = UnitManagerKind.Embedded,
            StateDirectory = request.DataDirectory,
            MachineId = MachineIdOf(request),
            LeaveRunning = request.LeavesRunning,
        };
        return tls is null ? config : config with
        {
            Listen = [.. config.Listen, request.Member.ApiListener],
            AdvertiseApi = request.Member.ApiUrl,
            TlsCertFile = tls.CertificateFile,
            TlsKeyFile = tls.KeyFile,
            TlsClientCaFile = tls.TrustedCaFile,
        };
    }

    private static ConfdSettings ConfdSettingsOf(AppletContext context, NodeRequest request) => new()
    {
        Nodes = [$"http://{new IPEndPoint(IPAddress.Loopback, request.Member.Port)}"],
        ConfigDirectory = request.ConfigDirectory ?? "",
        IsWatching = true,
        Environment = context.Environment,
    };

    /// <summary>
    /// Returns the ID of this machine in the cluster, which is selected at the first start. It is that of the host. With another port, it is a random one,
    /// because the host may run several nodes.
    /// </summary>
    private static string MachineIdOf(NodeRequest request)
    {
        string path = Path.Combine(request.DataDirectory, "machine-id");
        if (!File.Exists(path))
        {
            string hosts = request.Member.Port == ClusterMember.DefaultPort && File.Exists(LocalMachine.MachineIdFile) ? File.ReadAllText(LocalMachine.MachineIdFile).Trim() : "";
            AtomicFile.WriteAllText(path, (hosts.Length > 0 ? hosts : $"{Guid.NewGuid():N}") + "\n");
        }

        return File.ReadAllText(path).Trim();
    }

    private static string FormatLine(DateTimeOffset now, LogLevel level, string category, string message) =>
        string.Create(CultureInfo.InvariantCulture, $"{now.UtcDateTime:yyyy-MM-dd'T'HH:mm:ss.fff'Z'} {Word(level)} {category}: {message}");

    private static string Word(LogLevel level) => level switch
    {
        LogLevel.Critical => "FATAL",
        LogLevel.Error => "ERROR",
        LogLevel.Warning => "WARN",
        LogLevel.Information => "INFO",
        _ => "DEBUG",
    };

    [LoggerMessage(EventId = 1, Level = LogLevel.Information, Message = "up on {Address}: the store on ports {Ports}, the fleet API on {Api}")]
    private static partial void LogUp(ILogger logger, IPAddress address, string ports, Uri api);
}
