using System.Globalization;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.Files;
using Coreutil.Core.Terminals;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;

namespace Coreutil.Cluster.Backups;

/// <param name="Deleted">The older backups that were deleted.</param>
/// <param name="MissingUploads">The uploads that the backup lacks, each with the cause.</param>
public sealed record BackupResult(string Location, string[] Deleted, string[] MissingUploads)
{
    /// <summary>The ID that restic has given to the backup, or null.</summary>
    public string? Snapshot { get; init; }

    /// <summary>The ID of the cluster in that snapshot.</summary>
    public string? Cluster { get; init; }

    /// <summary>Why the backup has not left the machine although it should, or null.</summary>
    public string? UploadError { get; init; }

    public string? Warning { get; init; }
}

/// <summary>Makes a backup of a running cluster.</summary>
/// <param name="keep">The number of this machine's backups that stay in the directory. Null: all.</param>
public sealed class BackupSteps(int? keep, ProgressLine? progress, TimeProvider time)
{
    public const string SetupDirectory = "/var/backups/coreutil";

    /// <summary>Has the last backup that a change has caused, apart from the daily ones, so that it displaces none of them.</summary>
    public const string ChangesDirectory = "/var/lib/coreutil/cluster-changes";

    /// <summary>Those for the repair of the repository.</summary>
    public DataOptions Options { get; init; } = DataOptions.None;

    /// <exception cref="BackupException">No backup was made.</exception>
    public async Task<BackupResult> RunForSetupAsync(string? directory, CancellationToken cancel) =>
        await RunAsync(await ThisMachine.OfSetupAsync(address: null, cancel), directory ?? SetupDirectory, cancel);

    /// <inheritdoc cref="RunForSetupAsync"/>
    public Task<BackupResult> RunForNodeAsync(NodeRequest node, string? directory, CancellationToken cancel)
    {
        NodeRequest.PlaceIn(node.DataDirectory);
        return RunAsync(ThisMachine.OfNode(node), directory ?? Path.Combine(node.DataDirectory, "backups"), cancel);
    }

    /// <inheritdoc cref="RemoteBackup.ChooseAsync"/>
    public async Task ChooseSecretAsync(string secret, CancellationToken cancel)
    {
        var machine = await ThisMachine.OfSetupAsync(address: null, cancel);
        RefuseWorker(machine);
        using var remote = new RemoteBackup(machine, time, cancel);
        await remote.ChooseAsync(secret);
    }

    private static void RefuseWorker(ThisMachine machine)
    {
        if (machine.Files.IsWorker)
        {
            throw new BackupException("this machine is a worker, which has neither the store nor the cluster's keys: run this on a member");
        }
    }

    private static async Task<RegistrySnapshot> ReadRegistryAsync(RemoteBackup? remote)
    {
        try
        {
            return remote is null ? RegistrySnapshot.Empty : await remote.ReadRegistryAsync();
        }
        catch (Exception failure) when (failure is FleetApiException || ClusterStore.IsFailure(failure))
        {
            throw new BackupException($"no backup was made, because etcd must run and have a quorum: {failure.Message}", failure);
        }
    }

    private async Task<BackupResult> RunAsync(ThisMachine machine, string directory, CancellationToken cancel)
    {
        RefuseWorker(machine);
        if ($"{directory}/".StartsWith($"{machine.Files.Location}/", StringComparison.Ordinal))
        {
            throw new BackupException($"{machine.Files.Location} is a part of each backup: name a directory outside of it");
        }

        using var turn = LockFile.TryTake(Path.Combine(machine.Root, directory == ChangesDirectory ? "changes.lock" : "backup.lock"))
            ?? throw new BackupException("another backup runs here: wait until it has ended");
        using var step = progress?.Begin(() => PlainText.Of($"Writing a backup to {directory}"));
        var backups = new BackupDirectory(directory);
        using var remote = machine.Files.Roster is null ? null : new RemoteBackup(machine, time, cancel) { Options = Options };
        var registry = await ReadRegistryAsync(remote);
        var manifest = new BackupManifest(BackupManifest.FirstFormat, time.GetUtcNow(), machine.Id, machine.Fleet.EtcdKeyPrefix)
        {
            Protection = machine.Protection,
            Ingress = registry.Machines.Values.Where(one => one.IsMember).Select(one => one.Ingress?.Options).MaxBy(text => text?.Length),
        };
        string[] missing = [];
        string added = await backups.AddAsync(manifest, async folder => missing = await FillAsync(machine, folder, cancel));
        var result = new BackupResult(added, Deleted: [], missing);
        if (remote is not null)
        {
            result = await remote.UploadAsync(result, ClusterBackupState.ContentOf(registry));
        }

        if (missing.Length > 0)
        {
            // An older backup may have the last copy. The metric of the last backup grows old, so that somebody looks.
            return result;
        }

        try
        {
            string[] deleted = keep is { } count ? backups.Prune(machine.Id, count, added) : [];
            if (result.UploadError is null)
            {
                string seconds = manifest.Time.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture);
                Directory.CreateDirectory(machine.Fleet.StateDirectory);
                AtomicFile.WriteAllText(Path.Combine(machine.Fleet.StateDirectory, "last-backup"), $"{seconds}\n");
            }

            return result with { Deleted = deleted };
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new BackupException($"the backup {added} is complete, but a later step has failed: {failure.Reason()}", failure);
        }
    }

    /// <summary>Returns the uploads that are missing.</summary>
    private async Task<string[]> FillAsync(ThisMachine machine, string folder, CancellationToken cancel)
    {
        var uploads = new SavedUploads(machine, time);
        var sums = new HashSet<string>(StringComparer.Ordinal);
        try
        {
            // A deployment may begin or end while the store is saved.
            sums.UnionWith(await uploads.ListAsync(cancel));
            await SaveStoreAsync(machine, folder, cancel);
            sums.UnionWith(await uploads.ListAsync(cancel));
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            throw new BackupException($"etcd must run and have a quorum: {failure.Message}", failure);
        }

        machine.Files.CopyTo(Path.Combine(folder, Backup.KeysFolder));
        foreach (string file in machine.SettingsFiles.Where(File.Exists))
        {
            PrivateFiles.CopyFile(file, Path.Join(folder, Backup.SettingsFolder, file));
        }

        if (machine.Fleet.SecretKeyFile is { } keyFile)
        {
            PrivateFiles.CopyFile(keyFile, Path.Combine(folder, Backup.SecretKeyFile));
        }

        return await uploads.SaveAsync(sums, folder, cancel);
    }

    private async Task SaveStoreAsync(ThisMachine machine, string folder, CancellationToken cancel)
    {
        // A machine of an earlier release has no roster, and thus only the first key for secrets.
        using var store = machine.Files.Roster is null ? null : new ClusterStore(machine.Files, machine.Member.RootSocket, time);
        if (store is { Members: null })
        {
            await RegistryDump.SaveAsync(store.Keys, store.Paths, Path.Combine(folder, Backup.RegistryFile), cancel);
        }
        else
        {
            using var http = new EtcdHttpClient(new() { Endpoints = [machine.Member.RootSocket] });
            await using var sent = await http.OpenStreamAsync(new(HttpMethod.Get, "/v2/backup"), cancel);
            await DataDirectoryBackup.ReceiveAsync(sent, folder, cancel);
        }

        string? keyId = store is null ? null : await store.SharedKeys.FindCurrentIdAsync(cancel);
        if (keyId is not null && await store!.SharedKeys.FindAsync(keyId, cancel) is null)
        {
            throw new BackupException("this member cannot open the key for secrets, so make the backup on another one");
        }
    }
}
