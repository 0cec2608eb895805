using System.Globalization;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.Files;
using Coreutil.Core.Terminals;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server.Startup;

namespace Coreutil.Cluster.Backups;

/// <param name="Deleted">The older backups that were deleted.</param>
public sealed record BackupResult(string Location, string[] Deleted);

/// <summary>Makes a backup of a running cluster.</summary>
/// <param name="keep">The number of this machine's backups that stay in the directory. Null: all.</param>
public sealed class BackupSteps(int? keep, ProgressLine? progress, TimeProvider time)
{
    public const string SetupDirectory = "/var/backups/coreutil";

    /// <exception cref="BackupException">No backup was made.</exception>
    public async Task<BackupResult> RunForSetupAsync(string? directory, CancellationToken cancel) =>
        await RunAsync(await ThisMachine.OfSetupAsync(address: null, cancel), directory ?? SetupDirectory, cancel);

    /// <inheritdoc cref="RunForSetupAsync"/>
    public Task<BackupResult> RunForNodeAsync(NodeRequest node, string? directory, CancellationToken cancel)
    {
        NodeRequest.PlaceIn(node.DataDirectory);
        return RunAsync(ThisMachine.OfNode(node), directory ?? Path.Combine(node.DataDirectory, "backups"), cancel);
    }

    private async Task<BackupResult> RunAsync(ThisMachine machine, string directory, CancellationToken cancel)
    {
        if (machine.Files.IsWorker)
        {
            throw new BackupException("this machine is a worker, which has neither the store nor the cluster's keys: run this on a member");
        }

        if ($"{directory}/".StartsWith($"{machine.Files.Location}/", StringComparison.Ordinal))
        {
            throw new BackupException($"{machine.Files.Location} is a part of each backup: name a directory outside of it");
        }

        using var turn = LockFile.Take(Path.Combine(machine.Root, "backup.lock"), "another backup runs here: wait until it has ended");
        using var step = progress?.Begin(() => PlainText.Of($"Writing a backup to {directory}"));
        var backups = new BackupDirectory(directory);
        var manifest = new BackupManifest(BackupManifest.CurrentFormat, time.GetUtcNow(), machine.Id, machine.Fleet.EtcdKeyPrefix);
        string added = await backups.AddAsync(manifest, folder => FillAsync(machine, folder, cancel));
        try
        {
            string[] deleted = keep is { } count ? backups.Prune(machine.Id, count, added) : [];
            string seconds = manifest.Time.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture);
            Directory.CreateDirectory(machine.Fleet.StateDirectory);
            AtomicFile.WriteAllText(Path.Combine(machine.Fleet.StateDirectory, "last-backup"), $"{seconds}\n");
            return new(added, deleted);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new BackupException($"the backup {added} is complete, but a later step has failed: {failure.Reason()}", failure);
        }
    }

    private async Task FillAsync(ThisMachine machine, string folder, CancellationToken cancel)
    {
        try
        {
            await SaveStoreAsync(machine, folder, cancel);
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            throw new BackupException($"etcd must run and have a quorum: {failure.Message}", failure);
        }

        PrivateFiles.CopyAll(machine.Files.Location, Path.Combine(folder, Backup.KeysFolder));
        foreach (string file in machine.SettingsFiles.Where(File.Exists))
        {
            PrivateFiles.CopyFile(file, Path.Join(folder, Backup.SettingsFolder, file));
        }

        if (machine.Fleet.SecretKeyFile is { } keyFile)
        {
            PrivateFiles.CopyFile(keyFile, Path.Combine(folder, Backup.SecretKeyFile));
        }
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
