using Coreutil.CloudInit;
using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Settings;

namespace Coreutil.Applets.Membership;

/// <summary>Runs a command of setup or node that changes the cluster in steps, and turns its failure into a message.</summary>
internal static class ClusterCommand
{
    public static async Task<int> TryAsync(AppletContext context, string applet, Func<Task> run, CancellationToken cancel)
    {
        try
        {
            await run();
            return ExitCode.Success;
        }
        catch (WrongOptionException wrong)
        {
            context.Error.WriteLine($"{applet}: {wrong.Message}");
            return ExitCode.Usage;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            context.Error.WriteLine($"{applet}: interrupted before all steps were done: run this command again");
            return ExitCode.Interrupted;
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure) || failure is SetupException or JoinException or CloudInitException
            or BackupException or EtcdStartException
            or FleetStartException or FleetApiException or TlsFilesException or IOException or UnauthorizedAccessException)
        {
            context.Error.WriteLine($"{applet}: {(Permission.IsDenied(failure) ? failure.Reason() : failure.Message)}");
            return ExitCode.Failure;
        }
    }
}
