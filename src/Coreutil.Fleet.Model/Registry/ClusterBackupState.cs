using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Registry;

/// <summary>How the uploads of the cluster's own backup stand. All members write it.</summary>
/// <param name="Content">The <see cref="ContentOf"/> from just before the last backup that was uploaded.</param>
/// <param name="Error">Why the last upload has failed, or null.</param>
public sealed record ClusterBackupState(string? Content = null, string? Error = null)
{
    public StoreProof Proof { get => field ?? new(); init; }

    /// <summary>Returns a hash that changes with each deployment, unit file and secret, but not with the runs of jobs.</summary>
    public static string ContentOf(RegistrySnapshot snapshot)
    {
        var files = snapshot.Jobs.Values.Where(job => !job.IsExtra && !job.Application.IsJob).Select(job => $"{job.Name} {job.Unit.Hash}");
        var secrets = snapshot.Secrets.Values.Select(secret => $"{secret.Current}");
        var deployments = snapshot.Deployments.Values.Select(deployment => $"{deployment.Number} {deployment.Progress.IsOver}");
        return UnitText.HashOf(string.Join('\n', [.. files, .. secrets, .. deployments]));
    }
}
