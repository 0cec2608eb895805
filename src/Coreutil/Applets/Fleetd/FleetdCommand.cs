using System.Net;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Access;
using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Migrations;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Logging;
using Coreutil.Core.ServiceManager;
using Coreutil.Fleet;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Settings;
using Coreutil.Supervisor.Exec;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Fleetd;

/// <summary>Reads the configuration, runs the server and ends it normally.</summary>
internal static class FleetdCommand
{
    internal static async Task<int> RunAsync(AppletContext context, FleetdRequest request, CancellationToken cancel)
    {
        if (request.IsVersionAsked)
        {
            context.Out.WriteLine($"fleetd version {FleetVersion.Current}");
            return ExitCode.Success;
        }

        await using var watchdog = Watchdog.Start(context.Variable, context.Time);
        try
        {
            var (config, warnings) = ReadConfig(context, request);
            var minimum = new Minimum(config);
            using var logs = LineLoggerProvider.CreateFactory(
                context.Error, (now, level, category, message) => level < minimum.Level ? null : FormatLine(level, category, message), LogLevel.Debug, context.Time);
            var log = logs.CreateLogger("fleetd");
            log.LogStarting(FleetVersion.Current);
            Array.ForEach(warnings, log.LogMisleadingSetting);
            var place = await LocalCluster.OpenAsync(config, log.LogDamagedFile, cancel);
            OomScore.Protect();
            var openFiles = OpenFiles.Raise(OpenFiles.OfDaemon);
            var manager = LocalUnitManager.Choose(context, config);
            await using var daemon = await FleetDaemon.StartAsync(
                config, manager,
                stop => LocalUnitManager.EnsureRunningAsync(context, config, manager, new(IPAddress.Loopback, 2379), openFiles, stop),
                log, context.Time, cancel);
            watchdog.IsAlive = () => daemon.IsAlive;
            string file = request.ConfigFile ?? FleetConfig.DefaultFile;
            using var signals = new FleetdSignals(daemon, () => minimum.Follow(Reread(context, request, log)), file, context.Out, log);
            Task[] ofCluster = place is null ? [] : ServeCluster(context, place, daemon, log, cancel);
            SystemdNotify.Send(context.Variable("NOTIFY_SOCKET"), "READY=1");
            await Task.WhenAny([daemon.WaitForFailureAsync(cancel), signals.RunAsync(cancel), .. ofCluster]);
            if (cancel.IsCancellationRequested)
            {
                log.LogStopping();
                return ExitCode.Success;
            }

            if (!daemon.IsRemoved)
            {
                return ExitCode.Failure;
            }

            place?.Files.NoteRemoval();
            return MachineRemovedException.ExitCode;
        }
        catch (Exception refused) when (refused is FleetStartException or JoinException)
        {
            context.Error.WriteLine($"fleetd: {refused.Message}");
            return ExitCode.Failure;
        }
    }

    /// <summary>Starts what a fleetd of <c>coreutil setup</c> does beside its units.</summary>
    private static Task[] ServeCluster(AppletContext context, ClusterPlace place, FleetDaemon daemon, ILogger log, CancellationToken cancel)
    {
        LeaveService.Offer(daemon, context, place, cancel);
        return
        [
            new OldMemberWatch(place, log, context.Time).RunAsync(cancel),
            new ChangeBackups(context.ExecutablePath, () => daemon.RegistryOfLeader, log, context.Time).RunAsync(cancel),
            SeenMembers.RunAsync(place.Files, daemon.Roster!, log, cancel),
            ClusterMigrations.RunAsync(place, daemon.Roster!, log, context.Time, cancel),
            SetupTokens.RunAsync(place, daemon.Roster!, log, context.Time, cancel),
        ];
    }

    private static FleetConfig Reread(AppletContext context, FleetdRequest request, ILogger log)
    {
        var (config, warnings) = ReadConfig(context, request);
        Array.ForEach(warnings, log.LogMisleadingSetting);
        return config;
    }

    private static (FleetConfig Config, string[] Warnings) ReadConfig(AppletContext context, FleetdRequest request)
    {
        string file = request.ConfigFile ?? FleetConfig.DefaultFile;
        TextFile? text = null;
        if (request.ConfigFile is not null || File.Exists(file))
        {
            try
            {
                text = TextFile.Read(file);
            }
            catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
            {
                throw new FleetStartException($"cannot read the configuration {file}: {unreadable.Reason()}", unreadable);
            }
        }

        var config = FleetConfigReader.Read(text?.Text, file, context.Variable, request.Options) with
        {
            ListenDescriptors = SocketActivation.Sockets(context.Variable, Environment.ProcessId),
        };
        var warnings = FleetConfigWarnings.Find(text?.Text ?? "", file, context.Environment, request.Options);
        return (SetupDefaults.Complete(config), [.. text?.Warning is { } encoding ? warnings.Prepend(encoding) : warnings]);
    }

    private static string FormatLine(LogLevel level, string category, string message) => $"{Word(level)} {category}: {message}";

    private static string Word(LogLevel level) => level switch
    {
        LogLevel.Trace or LogLevel.Debug => "DEBUG",
        LogLevel.Information => "INFO",
        LogLevel.Warning => "WARN",
        LogLevel.Error => "ERROR",
        _ => "FATAL",
    };

    /// <summary>The minimum log level, which a reload may change.</summary>
    private sealed class Minimum(FleetConfig config)
    {
        private int _level = (int)LevelOf(config);

        public LogLevel Level => (LogLevel)Volatile.Read(ref _level);

        public FleetConfig Follow(FleetConfig changed)
        {
            Volatile.Write(ref _level, (int)LevelOf(changed));
            return changed;
        }

        private static LogLevel LevelOf(FleetConfig config) => config.Verbosity > 0 ? LogLevel.Debug : LogLevel.Information;
    }
}
