using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Cluster.Discovery;
using Coreutil.Core.CommandLine;
using Coreutil.Core.ServiceManager;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Etcd;

/// <summary>Runs a member or a proxy until it is stopped or fails.</summary>
internal static partial class EtcdCommand
{
    public static async Task<int> RunAsync(AppletContext context, IReadOnlyDictionary<string, string> flags, CancellationToken cancel)
    {
        await using var watchdog = Watchdog.Start(context.Variable, context.Time);
        var settings = EtcdSettings.Read(flags, context.Variable);
        using var logging = settings.Log.Open(context);
        var logger = logging.CreateLogger("etcdmain");
        foreach (var (remark, isWarning) in EtcdEnvironment.Remarks(context.Environment, flags))
        {
            LogRemark(logger, isWarning ? LogLevel.Warning : LogLevel.Information, remark);
        }

        foreach (string note in settings.Notes)
        {
            LogRemark(logger, LogLevel.Information, note);
        }

        foreach (string warning in settings.Warnings)
        {
            LogRemark(logger, LogLevel.Warning, warning);
        }

        if (settings.Failure is { } failure)
        {
            LogBadFlags(logger, failure);
            if (settings.LacksAdvertisedUrls)
            {
                LogAdvertise(logger);
            }

            return ExitCode.Failure;
        }

        WarnAboutCertificates(settings.Config, logger, context.Time);
        var config = Inherit(settings.Config, SocketActivation.Sockets(context.Variable, Environment.ProcessId));
        var roles = new EtcdRoles(() => SystemdNotify.Send(context.Variable("NOTIFY_SOCKET"), "READY=1"), logger, context.Time);
        watchdog.IsAlive = roles.IsAlive;
        try
        {
            config = settings.AutoTls.Apply(config, context.Time.GetUtcNow());
            await roles.RunAsync(config, settings.Joining, cancel);
        }
        catch (Exception refused) when (refused is EtcdStartException or TlsFilesException or IOException)
        {
            LogCannotStart(logger, refused.Message);
            return ExitCode.Failure;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            LogStopping(logger);
        }

        return ExitCode.Success;
    }

    internal static void WarnAboutCertificates(EtcdConfig config, ILogger logger, TimeProvider time)
    {
        foreach (string warning in CertificateWarnings.Of(config, time.GetUtcNow()))
        {
            LogRemark(logger, LogLevel.Warning, $"etcdmain: {warning}");
        }
    }

    /// <summary>Assigns the sockets from systemd. Those with FileDescriptorName=peer are for peers, all others for clients.</summary>
    internal static EtcdConfig Inherit(EtcdConfig config, ImmutableArray<(int Descriptor, string Name)> sockets) => config with
    {
        InheritedPeerSockets = [.. sockets.Where(socket => socket.Name == "peer").Select(socket => socket.Descriptor)],
        InheritedClientSockets = [.. sockets.Where(socket => socket.Name != "peer").Select(socket => socket.Descriptor)],
    };

    /// <summary>Formats a log line like upstream etcd: local time with microseconds, and the first letter of the level.</summary>
    internal static string FormatLine(DateTimeOffset now, LogLevel level, string category, string message)
    {
        char letter = level switch
        {
            LogLevel.Critical => 'C',
            LogLevel.Error => 'E',
            LogLevel.Warning => 'W',
            LogLevel.Information => 'I',
            _ => 'D',
        };
        return string.Create(CultureInfo.InvariantCulture, $"{now:yyyy-MM-dd HH:mm:ss.ffffff} {letter} | {message}");
    }

    [LoggerMessage(EventId = 1, Message = "{Remark}")]
    private static partial void LogRemark(ILogger logger, LogLevel level, string remark);

    [LoggerMessage(EventId = 2, Level = LogLevel.Error, Message = "etcdmain: error verifying flags, {Failure}. See 'etcd --help'.")]
    private static partial void LogBadFlags(ILogger logger, string failure);

    [LoggerMessage(
        EventId = 5, Level = LogLevel.Error,
        Message = "etcdmain: When listening on specific address(es), "
            + "this etcd process must advertise accessible url(s) to each connected client.")]
    private static partial void LogAdvertise(ILogger logger);

    [LoggerMessage(EventId = 3, Level = LogLevel.Critical, Message = "etcdmain: {Failure}")]
    private static partial void LogCannotStart(ILogger logger, string failure);

    [LoggerMessage(EventId = 4, Level = LogLevel.Information, Message = "etcdmain: received a signal, shutting down...")]
    private static partial void LogStopping(ILogger logger);
}
