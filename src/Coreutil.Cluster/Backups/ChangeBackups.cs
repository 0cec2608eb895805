using Coreutil.CloudInit;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Backups;

/// <summary>
/// Saves the cluster to its repository soon after a deployment or a changed secret. The registry knows what was saved last, so a failed
/// attempt is repeated, and a new leader continues.
/// </summary>
/// <param name="readIfLeader">Returns null unless this machine leads.</param>
public sealed partial class ChangeBackups(string executable, Func<RegistrySnapshot?> readIfLeader, ILogger log, TimeProvider time)
{
    /// <summary>Three attempts fit into ten minutes, and a series of changes shares one backup.</summary>
    internal static readonly TimeSpan Period = TimeSpan.FromMinutes(3);

    private static readonly TimeSpan _deadline = TimeSpan.FromHours(12);

    /// <summary>A process of its own gives its memory back. Its errors go to fleetd's journal.</summary>
    internal Func<CancellationToken, Task> SaveAsync { get; init; } = cancel =>
        HostPrograms.RunAsync(executable, ["setup", "backup", "--keep=1", BackupSteps.ChangesDirectory], "", _deadline, cancel);

    /// <summary>Ends only when it is cancelled.</summary>
    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            await Task.Delay(Period, time, cancel);
            try
            {
                if (readIfLeader() is { } registry && IsUnsaved(registry))
                {
                    await SaveAsync(cancel);
                }
            }
            catch (CloudInitException failure)
            {
                LogFailure(log, failure.Message);
            }
        }
    }

    private static bool IsUnsaved(RegistrySnapshot registry) =>
        registry.ClusterBackupSecret is not null && registry.ClusterBackup.Content != ClusterBackupState.ContentOf(registry);

    [LoggerMessage(EventId = 19, Level = LogLevel.Warning, Message = "The changed cluster is not saved: {Reason}")]
    private static partial void LogFailure(ILogger logger, string reason);
}
