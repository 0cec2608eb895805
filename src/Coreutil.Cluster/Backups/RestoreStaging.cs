using Coreutil.Cluster.Join;
using Coreutil.Core.Linux;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Startup;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Cluster.Backups;

/// <summary>Builds the key files and the store of the new cluster beside the present ones.</summary>
internal sealed class RestoreStaging(ThisMachine machine, RestoreSource source, TimeProvider time)
{
    private readonly ClusterDirectory _staged = new(RestorePlan.StagedIn(machine.Root));

    public void Clear()
    {
        HeldPath.Delete(RestorePlan.StagedIn(machine.Root));
        machine.Store.ClearStaged();
    }

    /// <summary>
    /// A machine of the old cluster keeps its key, so that the workers accept it. Any other gets a new one, because the machine that has
    /// made the backup may come back with its own.
    /// </summary>
    /// <param name="etcd">Changes of the settings for an external etcd.</param>
    /// <exception cref="BackupException">An external etcd cannot take the registry.</exception>
    public async Task WriteKeysAsync(EtcdChoices etcd, CancellationToken cancel)
    {
        Directory.CreateDirectory(RestorePlan.StagedIn(machine.Root), PrivateFiles.DirectoryMode);
        if (File.Exists(source.Keys.SecretKeyFile))
        {
            PrivateFiles.CopyFile(source.Keys.SecretKeyFile, _staged.SecretKeyFile);
        }

        if (source.MemberFiles.FirstOrDefault() is { } own && source.IsOwnCluster && own.Location == machine.Files.Location)
        {
            PrivateFiles.CopyFile(own.Tls.KeyFile, _staged.Tls.KeyFile);
        }

        var saved = source.IsExternal ? source.MemberFiles.Select(files => files.Etcd).FirstOrDefault(found => found is not null) : null;
        if (source.IsExternal != (saved is not null || etcd.Urls is not null))
        {
            throw new BackupException(source.IsExternal
                ? "this backup lacks the settings for its external etcd: use 'coreutil setup restore' with --etcd URLS"
                : "--etcd is only for the backup of a cluster with an external etcd: to move a fleet, see docs/guides/move-registry.md");
        }

        ExternalEtcd.Save(etcd.Over(saved), _staged.EtcdDirectory);
        _staged.Prepare(machine.Member, machine.Id, machine.Fleet.EtcdKeyPrefix);
        _staged.Protection = source.Protection;
        if (machine.IsListening || source.Keys.Address is not null || source.Members.Length > 1)
        {
            _staged.Publish(machine.Member.Address);
            _staged.Begin(machine.Member);
        }

        WriteOldMembers();
        if (source.IsExternal)
        {
            await CheckExternalAsync(cancel);
        }
    }

    public async Task<Succession> WriteStoreAsync(CancellationToken cancel)
    {
        if (source.IsExternal)
        {
            using var external = new ClusterStore(_staged, machine.Member.RootSocket, time);
            await RegistryDump.LoadAsync(external.Keys, external.Paths, Path.Combine(source.Backup!.Location, Backup.RegistryFile), cancel);
            return await new Takeover(machine, source, _staged, external, time).RunAsync(cancel);
        }

        var (data, log) = source.Backup is { } backup ? new(backup.Location, "") : machine.Store;
        Directory.CreateDirectory(machine.Store.DataDirectory, PrivateFiles.DirectoryMode);
        DataDirectoryBackup.Copy(data, log, machine.Store.Staged, "");

        // This member runs in our process and has no port, so the daemon never needs --force-new-cluster.
        var sockets = Directory.CreateTempSubdirectory("coreutil-restore");
        try
        {
            var socket = new Uri($"unix://{sockets.FullName}/etcd.sock");
            await using var server = await EtcdServer.StartAsync(ConfigOf(socket), NullLogger.Instance, time, cancel);

            // No other member could answer instead, so a short timeout would only fail the restore on a busy machine.
            using var store = new ClusterStore(_staged, socket, time, timeout: TimeSpan.FromMinutes(1));
            return await new Takeover(machine, source, _staged, store, time).RunAsync(cancel);
        }
        finally
        {
            sockets.Delete(recursive: true);
        }
    }

    private void WriteOldMembers()
    {
        var old = new OldMembers(_staged);
        foreach (string file in source.MemberFiles.SelectMany(files => new OldMembers(files).KeyFiles.Append(files.Tls.KeyFile)))
        {
            old.AddKey(file);
        }

        // Without a key of the old cluster, the new one at least lets the watch see that a member answers.
        if (old.KeyFiles.Length == 0)
        {
            old.AddKey(_staged.Tls.KeyFile);
        }

        old.Write(source.ListOldMembers());
    }

    private async Task CheckExternalAsync(CancellationToken cancel)
    {
        using var store = new ClusterStore(_staged, machine.Member.RootSocket, time);
        if (await RegistryDump.HasRegistryAsync(store.Keys, store.Paths, cancel))
        {
            throw new BackupException(
                $"{_staged.Etcd!.Urls} has a registry already: name an empty etcd with --etcd, or run 'systemctl stop fleet' on all "
                + $"machines, and then 'etcdctl rm --recursive {store.Paths.Root}'");
        }
    }

    private EtcdConfig ConfigOf(Uri socket) => new()
    {
        Name = machine.Member.Name,
        DataDirectory = machine.Store.Staged,
        ForcesNewCluster = true,
        InitialAdvertisePeerUrls = [new(machine.Member.PeerUrl)],
        ListenClientUrls = [socket],
        ListenPeerUrls = [],
        QuotaBytes = long.MaxValue,
    };
}
