using Coreutil.Cluster.Join;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Repositories;
using Coreutil.Fleet.Secrets;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Cluster.Backups;

/// <summary>Gives the backups of the cluster to restic. The registry names the secret, so each member does that.</summary>
internal sealed class RemoteBackup(ThisMachine machine, TimeProvider time, CancellationToken cancel) : IDisposable
{
    private const string Repository = "cluster";

    private readonly ClusterStore _store = new(machine.Files, machine.Member.RootSocket, time);

    public string ResticProgram { get; init; } = Restic.Name;

    /// <summary>Makes a secret the one of all later backups, once its repository has been opened or created.</summary>
    /// <param name="secret">Empty: the backups stay on the members.</param>
    public async Task ChooseAsync(string secret)
    {
        if (secret.Length == 0)
        {
            await _store.Keys.DeleteIfPresentAsync(_store.Paths.ClusterBackup, cancel);
            return;
        }

        if (await FindExposureAsync(secret) is { } exposure)
        {
            throw new BackupException(exposure);
        }

        await OpenAsync(secret, mayCreate: true);
        await _store.Keys.SetAsync(_store.Paths.ClusterBackup, secret, new(), cancel);
    }

    /// <summary>Returns the result with the snapshot or the error. It stays as it is if the cluster has no such secret.</summary>
    public async Task<BackupResult> UploadAsync(BackupResult local)
    {
        try
        {
            if (await _store.Keys.FindAsync(_store.Paths.ClusterBackup, cancel) is not { Value: { } secret })
            {
                return local;
            }

            var restic = await OpenAsync(secret, mayCreate: false);
            var files = new DirectoryInfo(local.Location).GetFiles("*", SearchOption.AllDirectories);
            long bytes = files.Sum(file => file.Length);
            var planned = new DataSnapshot("", time.GetUtcNow(), Generation: 1, files.Length, bytes, TimeSpan.Zero);
            var saved = await restic.SaveAsync(planned, local.Location, ["."], rereads: true);
            string? expiry = local.MissingUploads.Length == 0 ? await restic.ExpireAsync(BackupSettings.DefaultKeep) : null;
            return local with { Snapshot = saved.Id, Warning = await FindExposureAsync(secret) ?? expiry ?? restic.Access.Warning };
        }
        catch (Exception failure) when (failure is IOException or BackupException || ClusterStore.IsFailure(failure))
        {
            return local with { UploadError = failure.Message };
        }
    }

    public void Dispose() => _store.Dispose();

    /// <summary>Names a unit whose machine could open the repository, or returns null.</summary>
    private async Task<string?> FindExposureAsync(string secret)
    {
        const string Danger = "so its machine could read all keys of the cluster: set one with another password";
        using var registry = _store.OpenRegistry();
        var jobs = (await registry.ReadAsync(cancel)).Jobs.Values;
        if (jobs.FirstOrDefault(job => job.Application.SecretNames.Contains(secret)) is { } user)
        {
            return $"{user.Name} uses the secret {secret}, {Danger}";
        }

        var own = await ReadAccessAsync(secret);
        foreach (var job in jobs.Where(job => job.Application.Backup is not null).DistinctBy(job => job.Application.Backup!.Secret))
        {
            try
            {
                if (own.SharesPassword(await ReadAccessAsync(job.Application.Backup!.Secret)))
                {
                    return $"the backups of {job.Name} have the password of the secret {secret}, {Danger}";
                }
            }
            catch (BackupException)
            {
                // The unit's own backup reports that its secret is missing or unusable.
            }
        }

        return null;
    }

    private async Task<Restic> OpenAsync(string secret, bool mayCreate)
    {
        string cache = Path.GetFullPath(Path.Combine(machine.Fleet.StateDirectory, "data", "cache"));
        var restic = new Restic(await ReadAccessAsync(secret), cache, time, cancel) { Program = ResticProgram };
        await restic.OpenAsync(mayCreate, creator: $"coreutil setup --backup {secret}");
        return restic;
    }

    private async Task<ResticAccess> ReadAccessAsync(string secret)
    {
        try
        {
            return new(secret, await ReadSecretAsync(secret), Repository);
        }
        catch (InvalidDataException unusable)
        {
            throw new BackupException(unusable.Message, unusable);
        }
    }

    private async Task<byte[]> ReadSecretAsync(string name)
    {
        var registry = new EtcdRegistry(_store.Keys, _store.Paths, new(_store.Keys, _store.Paths, time, NullLogger.Instance));
        var version = await registry.ReadCurrentSecretAsync(name, cancel) ?? throw new BackupException(SecretVersion.WhyMissing(name));
        return await new StoredSecrets(new(_store.FirstSecretKey, _store.SharedKeys), registry).ReadAsync(version, cancel);
    }
}
