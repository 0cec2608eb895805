using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.Net;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Cluster.Backups;

/// <summary>The data and the keys for a restore, and the conditions under which this machine may use them. It changes nothing.</summary>
internal sealed class RestoreSource
{
    private readonly ThisMachine _machine;

    /// <param name="location">The folder of one backup. Null: the machine's own data.</param>
    /// <exception cref="BackupException">The source is missing or damaged.</exception>
    public RestoreSource(ThisMachine machine, string? location)
    {
        _machine = machine;
        if (location is null && (machine.Files.Etcd is not null || machine.Files.IsWorker || !machine.Store.HasData))
        {
            throw new BackupException(
                $"this machine has no data of a member in {machine.Store.DataDirectory}: name the directory of a backup");
        }

        Backup = location is null ? null : Backup.Open(location);
        Keys = Backup is { HasKeys: true } ? new(Backup.Location) : machine.Files;
        Members = Backup is null ? machine.Store.ReadMembers() : [.. Backup.Members];
        IsOwnCluster = Backup switch
        {
            null => true,
            { HasKeys: true } => machine.Files.HasSameAuthority(Keys),
            _ => Backup.Manifest?.Machine == machine.Id || Members.Any(member => member.Name == machine.Member.Name),
        };
    }

    /// <summary>Null: the source is the machine's own data.</summary>
    public Backup? Backup { get; }

    /// <summary>The key files of the backup, or else those of this machine. They may be missing.</summary>
    public ClusterDirectory Keys { get; }

    public Etcd.Api.Member[] Members { get; }

    /// <summary>This machine has the files of the cluster that is restored.</summary>
    public bool IsOwnCluster { get; }

    public bool IsExternal => Backup is { IsOfExternalEtcd: true };

    public Protection Protection => Backup is null
        ? _machine.Protection
        : Backup.Manifest?.Protection ?? HostSettings.ReadFiles(Path.Combine(Backup.Location, Backup.SettingsFolder)).Protection;

    /// <summary>The directories with the key of a member that the old cluster may accept. That of this machine comes first.</summary>
    public ClusterDirectory[] MemberFiles
    {
        get
        {
            ClusterDirectory[] candidates = IsOwnCluster ? [_machine.Files, Keys] : [Keys];
            return [.. candidates.Where(files => File.Exists(files.Tls.KeyFile) && !files.IsWorker).DistinctBy(files => files.Location)];
        }
    }

    /// <summary>Returns all members of the old cluster that this machine can know of, without the one whose address it has.</summary>
    public OldMember[] ListOldMembers()
    {
        var known = OldMember.Of([.. Members, .. ReadLaterMembers()]).Concat(MemberFiles.SelectMany(files => new OldMembers(files).Read()));
        return [.. known.Where(member => member.PeerUrl != _machine.Member.PeerUrl).Distinct()];
    }

    /// <summary>Checks the settings of fleetd without which it would not find its units or their secrets.</summary>
    /// <exception cref="BackupException">This machine has other settings.</exception>
    public void CheckSettings()
    {
        string? prefix = Backup?.Manifest?.KeyPrefix;
        if (prefix is not null && new RegistryKeys(prefix).Root != new RegistryKeys(_machine.Fleet.EtcdKeyPrefix).Root)
        {
            throw new BackupException(
                $"the cluster of this backup has another prefix: add FLEET_ETCD_KEY_PREFIX={prefix} to /etc/default/fleet");
        }

        string? saved = Backup is null ? null : Path.Combine(Backup.Location, Backup.SecretKeyFile);
        if (File.Exists(saved) && (_machine.Fleet.SecretKeyFile is not { } own || SecretKey.Read(own).Id != SecretKey.Read(saved).Id))
        {
            throw new BackupException(
                $"the cluster of this backup has its own key for secrets: copy {saved} to this machine, and name it in secret_key_file");
        }
    }

    /// <summary>A new address that this machine lacks may be that of a router, unless a machine answers there already.</summary>
    /// <exception cref="BackupException">One does.</exception>
    public async Task CheckAddressAsync(CancellationToken cancel)
    {
        var member = _machine.Member;
        bool isOwn = LocalAddress.Has(member.Address)
            || (member.Address.Equals(_machine.Files.Address) && _machine.Files.FindRoster()?.IsAddressLocal != true);
        if (!isOwn && await HostProbe.AskAsync(member.ApiUrl, cancel) == PortState.Open)
        {
            throw new BackupException($"another machine runs at {member.Address}: name an address of this one with --address");
        }
    }

    /// <summary>Checks that the restore ends no working cluster. <c>--force</c> leaves this out.</summary>
    /// <exception cref="BackupException">It would.</exception>
    public async Task CheckNothingIsLostAsync(CancellationToken cancel)
    {
        if (!IsOwnCluster && (_machine.Store.HasData || _machine.Files.JoinedCluster is not null))
        {
            throw new BackupException(
                $"the backup {Backup!.Location} is from another cluster than this machine: "
                + "add --force to leave that cluster, which stops its units here and moves its data aside");
        }

        if (IsExternal)
        {
            return;
        }

        const string Advice = "a restore would end that cluster and stop its units, so it needs --force";
        using var local = new EtcdHttpClient(new() { Endpoints = [_machine.Member.RootSocket] });
        var client = new OldMemberClient(Keys.Tls.TrustedCaFile, [.. MemberFiles.Select(files => files.Tls.KeyFile)]);
        var here = OldMemberClient.HasQuorumAsync(local, cancel);
        var others = await Task.WhenAll(
            ListOldMembers().Select(async old => (old.PeerUrl, Answer: await client.HasQuorumAsync(old, cancel))));
        if (await here)
        {
            throw new BackupException($"the cluster of this machine still has its quorum: {Advice}");
        }

        if (others.FirstOrDefault(other => other.Answer == OldAnswer.Yes).PeerUrl is { } working)
        {
            throw new BackupException($"the cluster still has its quorum, says the member at {working}: {Advice}");
        }

        if (others.FirstOrDefault(other => other.Answer == OldAnswer.Refused).PeerUrl is { } refusing)
        {
            throw new BackupException(
                $"a cluster that has removed the keys of this source answers at {refusing}: join that cluster, or switch it off; "
                + "with --force units may run in both");
        }
    }

    /// <summary>The machine's own data knows the members that have joined after the backup.</summary>
    private Etcd.Api.Member[] ReadLaterMembers()
    {
        try
        {
            bool hasLaterData = Backup is not null && IsOwnCluster && _machine.Store.HasData;
            return hasLaterData ? _machine.Store.ReadMembers() : [];
        }
        catch (EtcdStartException)
        {
            // Its damage may be the reason for the restore.
            return [];
        }
    }
}
