using System.Globalization;
using System.Net;
using Coreutil.Applets.Fleetd;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Access;
using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Migrations;
using Coreutil.Cluster.Node;
using Coreutil.Confd;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Logging;
using Coreutil.Core.ServiceManager;
using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Settings;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Processes;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Node;

/// <summary>
/// Starts the parts in the order of their dependencies. When one of them ends or a signal arrives, it stops all parts in reverse order.
/// </summary>
internal static partial class NodeCommand
{
    internal static async Task<int> RunAsync(AppletContext context, NodeRequest request, CancellationToken cancel)
    {
        using var logs = LineLoggerProvider.CreateFactory(context.Error, FormatLine, LogLevel.Information, context.Time);
        try
        {
            await RunPartsAsync(context, request, logs, cancel);
            return ExitCode.Success;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            return ExitCode.Success;
        }
        catch (Exception refused) when (refused is JoinException or EtcdStartException or FleetStartException or UnitdException
            or BackupException or ConfdException or TlsFilesException or IOException or UnauthorizedAccessException)
        {
            context.Error.WriteLine($"node: {refused.Reason()}");
            return ExitCode.Failure;
        }
    }

    private static async Task RunPartsAsync(AppletContext context, NodeRequest request, ILoggerFactory logs, CancellationToken cancel)
    {
        await using var watchdog = Watchdog.Start(context.Variable, context.Time);
        var log = logs.CreateLogger("node");
        OomScore.Protect();
        var openFiles = OpenFiles.Raise(OpenFiles.OfDaemon);
        // fleetd and unitd check their directories too, but the store would have written by then.
        string unitd = LocalUnitManager.UnitdDirectoryIn(request.DataDirectory);
        if ((DirectoryFormat.Refusal(request.DataDirectory) ?? DirectoryFormat.Refusal(unitd)) is { } refusal)
        {
            throw new FleetStartException(refusal);
        }

        RestorePlan.RefuseIfInterrupted(request.DataDirectory);
        var member = new NodeMember(request);
        await member.PrepareAsync(line => context.Error.WriteLine($"node: {line}"), context.Time, cancel);
        await using var store = await NodeStore.StartAsync(member, logs.CreateLogger("etcd"), context.Time, cancel);
        watchdog.IsAlive = () => store.Server?.IsAlive() != false;
        await NewNode.ChoosePortsAsync(request, line => context.Error.WriteLine($"node: {line}"), context.Time, cancel);
        using var localId = member.HoldLocalId();
        var config = member.ReadFleetConfig();
        var manager = LocalUnitManager.Embedded(config);
        MachineRemovedException? removal = null;
        try
        {
            await using var fleet = await FleetDaemon.StartAsync(
                config, manager, StartUnitdAsync, logs.CreateLogger("fleetd"), context.Time, cancel);
            watchdog.IsAlive = () => store.Server?.IsAlive() != false && fleet.IsAlive;
            await using var invitations = new InvitationSocket(
                request, member.Files, stop => member.OpenForMembersAsync(store.Server!, fleet, stop), log, context.Time);
            await invitations.ListenAsync(cancel);
            var place = NodeRequest.PlaceIn(request.DataDirectory);
            LeaveService.Offer(fleet, context, place, cancel);
            LogUp(log, request.Member.Address, string.Join(',', request.ClientPorts), config.Listen[0]);
            SystemdNotify.Send(context.Variable("NOTIFY_SOCKET"), "READY=1");
            Func<CancellationToken, Task>[] parts =
            [
                store.WaitForEndAsync, fleet.WaitForFailureAsync, invitations.RunAsync, RunConfdAsync,
                new PortSwitch(place, request.Ports, line => context.Error.WriteLine($"node: {line}"), context.Time).RunAsync,
                new OldMemberWatch(place, log, context.Time).RunAsync,
                stop => invitations.ServeTokensAsync(fleet.Roster!, stop),
                stop => SeenMembers.RunAsync(place.Files, fleet.Roster!, log, stop),
                stop => ClusterMigrations.RunAsync(place, fleet.Roster!, log, context.Time, stop),
                stop => member.FollowGroupAsync(context.Time, stop),
            ];
            await Waiting.UntilFirstEndAsync(parts, cancel);
        }
        catch (MachineRemovedException removed)
        {
            removal = removed;
            member.Files.NoteRemoval();
        }
        finally
        {
            // Other machines start the units of a removed one.
            if (!request.LeavesRunning || removal is not null || store.IsRemoved)
            {
                // Stop the remaining units and unitd before the store, because sidekick units still use the store while they stop.
                await manager.ShutDownAsync(context.Time, CancellationToken.None);
            }
        }

        if (removal is { IsLeaving: true } && store.Server is not null)
        {
            // The removal of the member needs a quorum, which may need this member.
            LogLeaving(log);
            await store.WaitForEndAsync(cancel);
        }

        Task StartUnitdAsync(CancellationToken stop) =>
            LocalUnitManager.EnsureRunningAsync(context, config, manager, new(IPAddress.Loopback, request.Member.Port), openFiles, stop);

        Task RunConfdAsync(CancellationToken stop) => RenderAsync(context, request, logs.CreateLogger("confd"), stop);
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

    private static ConfdSettings ConfdSettingsOf(AppletContext context, NodeRequest request) => new()
    {
        Nodes = [$"http://{new IPEndPoint(IPAddress.Loopback, request.Member.Port)}"],
        ConfigDirectory = request.ConfigDirectory ?? "",
        IsWatching = true,
        MetricsFile = request.ConfdMetricsFile,
        Environment = context.Environment.RemoveRange(Watchdog.Variables),
        CommandPath = ProgramLinks.PutFirst(
            UnitPrograms.Provide(context, request.DataDirectory), context.ExecutablePath, context.Variable("PATH")),
    };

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

    [LoggerMessage(EventId = 2, Level = LogLevel.Information, Message = "leaving: the store runs until 'coreutil node remove' has ended")]
    private static partial void LogLeaving(ILogger logger);
}
