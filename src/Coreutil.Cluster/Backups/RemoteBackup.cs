using Coreutil.Cluster.Join;
using Coreutil.Fleet.Api;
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
    public const string Repository = "cluster";

    /// <summary>The timer is daily.</summary>
    private static readonly TimeSpan _longestGap = TimeSpan.FromDays(2);

    private readonly ClusterStore _store = new(machine.Files, machine.Member.RootSocket, time);

    public string ResticProgram { get; init; } = Restic.Name;

    public DataOptions Options { get; init; } = DataOptions.None;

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
    /// <param name="content">The <see cref="ClusterBackupState.ContentOf"/> from before the backup.</param>
    public async Task<BackupResult> UploadAsync(BackupResult local, string? content = null)
    {
        try
        {
            var registry = await ReadRegistryAsync();
            if (registry.ClusterBackupSecret is not { } secret)
            {
                return Options.Repairs ? local with { UploadError = "the cluster has no repository: see --backup in setup(8)" } : local;
            }

            var (result, check) = await SaveAsync(local, secret, registry.ClusterBackup.Proof);
            var before = (await ReadRegistryAsync()).ClusterBackup;
            var state = new ClusterBackupState(result.UploadError is null ? content : null, result.UploadError)
            {
                Proof = before.Proof.With(check, time.GetUtcNow()),
            };
            await _store.Keys.SetAsync(_store.Paths.ClusterBackupState, OperationJson.WriteClusterBackup(state), new(), cancel);
            return result;
        }
        catch (Exception failure) when (failure is IOException or FleetApiException || ClusterStore.IsFailure(failure))
        {
            return local with { UploadError = failure.Message };
        }
    }

    public async Task<RegistrySnapshot> ReadRegistryAsync()
    {
        using var registry = _store.OpenRegistry();
        return await registry.ReadAsync(cancel);
    }

    public void Dispose() => _store.Dispose();

    private async Task<(BackupResult Result, StoreCheck? Check)> SaveAsync(BackupResult local, string secret, StoreProof proof)
    {
        StoreCare? care = null;
        try
        {
            var restic = await OpenAsync(secret, mayCreate: false);
            care = new(restic, proof.IsDamaged, "coreutil setup backup --repair");
            var files = new DirectoryInfo(local.Location).GetFiles("*", SearchOption.AllDirectories);
            long bytes = files.Sum(file => file.Length);
            var (generation, date) = restic.PlaceNext();
            var planned = new DataSnapshot("", date, generation, files.Length, bytes, TimeSpan.Zero);
            var saved = await care.SaveAsync(() => restic.SaveAsync(planned, local.Location, ["."], rereads: true), Options);

            // The next backup may be a day away.
            var now = time.GetUtcNow();
            bool isProven = proof.Error is null && proof.Passed <= now.AddDays(1) && proof.Passed + StoreProof.Interval > now.AddDays(1);
            string? fault = isProven || care.Result is not null ? care.Result?.Error : await care.ProveAsync();
            bool isWhole = fault is null && local.MissingUploads.Length == 0;
            string? expiry = isWhole ? await restic.ExpireAsync(BackupSettings.DefaultKeep, _longestGap) : null;
            string? warning = fault ?? await FindExposureAsync(secret) ?? expiry ?? restic.Access.Warning;
            return (local with { Snapshot = saved.Id, Cluster = saved.Cluster, Warning = warning }, care.Result);
        }
        catch (Exception failure) when (failure is IOException or BackupException)
        {
            return (local with { UploadError = failure.Message }, care?.Result);
        }
    }

    /// <summary>Names a unit whose machine could open the repository, or returns null.</summary>
    private async Task<string?> FindExposureAsync(string secret)
    {
        const string Danger = "so its machine could read all keys of the cluster: set one with another password";
        var jobs = (await ReadRegistryAsync()).Jobs.Values;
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
        var owner = new SnapshotOwner((await ReadRegistryAsync()).Lineage);
        var restic = new Restic(await ReadAccessAsync(secret), cache, time, cancel) { Program = ResticProgram, Owner = owner };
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
