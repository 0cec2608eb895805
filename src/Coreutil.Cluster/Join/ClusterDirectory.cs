using System.Net;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

/// <summary>How far a machine has come on its way into a cluster, or out of it.</summary>
public enum Stage
{
    Settled,

    /// <summary>A join has written only some of its files.</summary>
    Joining,

    /// <summary>The machine has joined as a member, whose store may never have started.</summary>
    Admitted,

    Left,

    /// <summary>fleetd has learned that a member has removed this machine, and so revoked its key.</summary>
    Removed,
}

/// <summary>The files of a machine that describe its cluster, in addition to the store. Only root can read them.</summary>
public sealed class ClusterDirectory(string dataDirectory)
{
    private const int ClaimBytes = 16;
    private const string AuthorityName = "authority.pem";
    private const string MemberName = "member.pem";
    private const string CandidateName = "candidate.pem";
    private const string RosterName = "roster.json";
    private const string TokenName = "token";
    private const string ProtectionName = "protection.json";

    public string Location { get; } = Readable(Path.Combine(dataDirectory, "cluster"));

    /// <summary>The TLS settings for the ports where only machines of the cluster can connect.</summary>
    public TlsSettings Tls => new(PathOf(MemberName), PathOf(MemberName), PathOf("trusted.pem"), RequiresClientCertificate: true);

    /// <summary>The certificate of the authority with its key. A worker has none.</summary>
    public string Authority => File.ReadAllText(PathOf(AuthorityName));

    /// <summary>The key of this machine. It stays until the machine joins again, because the roster names it.</summary>
    public MachineKey Key => MachineKey.Read(PathOf(MemberName));

    /// <summary>The address where other machines reach this one. Null: the node has always been alone and has invited no machine.</summary>
    public IPAddress? Address => Read("address") is { } text && IPAddress.TryParse(text, out var address) ? address : null;

    /// <summary>
    /// The members at the time of the join. Empty without a built-in member. Null: the machine may begin its own cluster.
    /// </summary>
    public string? JoinedCluster => Read("joined");

    /// <summary>
    /// The file from which fleetd derives the first key for secrets. It is the authority with its private key, because every member of
    /// every release has got that file at its join.
    /// </summary>
    public string SecretKeyFile => PathOf(AuthorityName);

    public string RosterPath => PathOf(RosterName);

    /// <summary>Null until <c>setup</c> or <c>node</c> has prepared the machine. Those of 0.2.0 wrote none.</summary>
    public RosterFile? Roster => File.Exists(RosterPath) ? RosterFile.Read(RosterPath) : null;

    public bool IsWorker => Roster?.Own.IsWorker == true;

    public string EtcdDirectory => PathOf("etcd");

    /// <summary>The members that a restore has left behind, and the keys that they accept.</summary>
    public string OldMembersDirectory => PathOf("old-members");

    /// <summary>Null if the cluster has built-in members.</summary>
    public ExternalEtcd? Etcd => ExternalEtcd.Read(EtcdDirectory);

    public Stage Stage
    {
        get => Enum.TryParse(Read("stage"), out Stage stage) ? stage : Stage.Settled;
        set => WriteOrDelete("stage", value == Stage.Settled ? null : $"{value}");
    }

    /// <summary>What a join or a restore has brought. A node keeps it here, and <c>coreutil setup</c> moves it to /etc/default.</summary>
    public Protection Protection
    {
        get => Read(ProtectionName) is { } json ? Protection.Parse(json, PathOf(ProtectionName)) : Protection.None;
        set => WriteOrDelete(ProtectionName, value.IsNone ? null : value.ToJson());
    }

    /// <summary>The other members as fleetd has last seen them. They are known without a store, as after a change of address.</summary>
    public Host[] OtherMembers => Roster?.ListOtherMembers(SeenMembersPath) ?? [];

    /// <summary>The hash of the token of the join, or the token itself before its migration.</summary>
    internal string? StoredToken => Read(TokenName);

    internal string SeenMembersPath => RosterFile.SeenPathOf(Location);

    private SpareCopy Spare => new(Location, [AuthorityName, MemberName, "trusted.pem", RosterName, ProtectionName, "address", "joined"]);

    /// <summary>Restores a damaged file from its spare copy, and returns its path. Call it before anything reads the files.</summary>
    public string? Mend(Action<string> report)
    {
        try
        {
            if (Spare.Mend() is { } path)
            {
                report($"{path} was damaged or missing, and is restored from its spare copy: check the disk");
                return path;
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            report($"cannot compare the files in {Location} with their spare copy: {failure.Reason()}");
        }

        return null;
    }

    /// <summary>
    /// Creates the certificate for this machine's address, and for a new cluster also the authority. A second call leaves the files as
    /// they are, so that no daemon needs a restart.
    /// </summary>
    /// <param name="prefix">fleet's <c>etcd_key_prefix</c>.</param>
    public void Prepare(ClusterMember member, string machineId, string prefix)
    {
        var known = Roster;
        bool hasCertificate = known is not null && ClusterCertificates.IsFor(Read(MemberName), member.Address);
        if (!IsWorker)
        {
            if (!File.Exists(PathOf(AuthorityName)))
            {
                Write(AuthorityName, ClusterCertificates.MakeAuthority());
                hasCertificate = false;
            }

            Write("trusted.pem", ClusterCertificates.WithoutKey(Authority));
        }

        var key = File.Exists(PathOf(MemberName)) ? Key : MachineKey.Make();
        if (!hasCertificate)
        {
            Write(MemberName, ClusterCertificates.Issue(IsWorker ? null : Authority, key, member.Address));
        }

        var own = IsWorker ? known!.Own with { Address = $"{member.Address}", Port = member.Port } : member.AsHost(machineId, key);
        bool wasLocal = known is { IsAddressLocal: true } && known.Own.Address == own.Address;
        var file = new RosterFile(prefix, own, known?.IsClosed ?? false, known?.Members ?? [])
        {
            IsAddressLocal = wasLocal || LocalAddress.Has(member.Address),
        };
        Write(RosterName, file.ToJson());
        if (Address is not null)
        {
            Publish(member.Address);
        }

        Spare.Save();
    }

    /// <summary>True if both directories trust the same authority. A worker has only its certificate.</summary>
    public bool HasSameAuthority(ClusterDirectory other) => Read("trusted.pem") is { } own && own == other.Read("trusted.pem");

    /// <summary>Returns null if the machine has no usable key. A join is the cure for a damaged one.</summary>
    public MachineKey? FindKey()
    {
        try
        {
            return Key;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Returns null also for a damaged file, which a join or a restore replaces.</summary>
    public RosterFile? FindRoster()
    {
        try
        {
            return Roster;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Copies the files for a backup. The caller syncs their names.</summary>
    internal void CopyTo(string target)
    {
        foreach (string name in PrivateFiles.List(Location).Where(name => name != SpareCopy.FileName))
        {
            try
            {
                PrivateFiles.CopyFile(PathOf(name), Path.Combine(target, name), Durability.OldOrNew);
            }
            catch (FileNotFoundException)
            {
                // A join that has just ended removes its stage.
            }
        }
    }

    public void Publish(IPAddress address) => Write("address", address.ToString());

    /// <summary>Returns a random number that stays the same until this machine has joined. See <see cref="JoinRequest"/>.</summary>
    public string Claim()
    {
        if (Read("claim") is not { } claim)
        {
            claim = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(ClaimBytes));
            Write("claim", claim);
        }

        return claim;
    }

    /// <summary>
    /// Returns the key for a join. It is a new one, because the present key may be revoked, and it stays the same for all attempts.
    /// </summary>
    public MachineKey KeyToJoin(JoinToken token, string machineId)
    {
        if (HasJoinedWith(token) && !NeedsNewKey(machineId) && File.Exists(PathOf(MemberName)))
        {
            return Key;
        }

        if (Read(CandidateName) is null)
        {
            Write(CandidateName, MachineKey.Make().Pem);
        }

        return MachineKey.Read(PathOf(CandidateName));
    }

    /// <summary>
    /// Saves the cluster, so that the machine can start without the token. After a crash between the writes, the stage keeps the
    /// machine from starting with a mixture of two clusters, and lets the same command join again.
    /// </summary>
    public void Join(JoinReply reply, MachineKey key, IPAddress address, JoinToken token)
    {
        Stage = Stage.Joining;

        // The cluster that this machine joins may be the one that its restore has left behind.
        HeldPath.Delete(OldMembersDirectory);
        Write("joined", reply.InitialCluster);
        Publish(address);
        Write(MemberName, key.Pem);
        bool isWorker = reply.Roster.Own.IsWorker;
        Write("trusted.pem", isWorker ? reply.Authority : ClusterCertificates.WithoutKey(reply.Authority));
        WriteOrDelete(AuthorityName, isWorker ? null : reply.Authority);
        Write(RosterName, reply.Roster.ToJson());
        ExternalEtcd.Save(reply.Etcd, EtcdDirectory);
        Protection = reply.Inviter.Protection;
        StoreHashOf(token);
        Stage = reply.InitialCluster.Length > 0 ? Stage.Admitted : Stage.Settled;
        Delete(CandidateName);
    }

    /// <summary>
    /// True if this token has admitted the machine. The same authority is no proof of the same cluster, because a cluster that was restored keeps its authority.
    /// </summary>
    public bool HasJoinedWith(JoinToken token) =>
        Stage != Stage.Left && StoredToken is { } stored && (stored == HashOf(token) || stored == token.ToString());

    internal void StoreHashOf(JoinToken token) => Write(TokenName, HashOf(token));

    /// <summary>True if the key is revoked, or belongs to another machine, of which this one is a copy.</summary>
    public bool NeedsNewKey(string machineId) => Stage == Stage.Removed || (FindRoster() is { } known && known.Own.Id != machineId);

    /// <summary>Lets a forced join use the same token again.</summary>
    public void NoteRemoval()
    {
        if (Stage != Stage.Left)
        {
            Stage = Stage.Removed;
        }
    }

    /// <summary>Records that the machine is out. Its token may then admit it anew, with a new key.</summary>
    public void Leave()
    {
        Stage = Stage.Left;
        Delete(TokenName);
    }

    /// <summary>Records that this machine has begun the cluster. It then counts as one that has joined.</summary>
    public void Begin(ClusterMember member) => Write("joined", Etcd is null ? $"{member.Name}={member.PeerUrl}" : "");

    private static string HashOf(JoinToken token) => $"sha256:{WorkerToken.HashOf(token.ToString())}";

    private static string Readable(string path) => DirectoryFormat.Refusal(path) is { } refusal ? throw new JoinException(refusal) : path;

    private string PathOf(string name) => Path.Combine(Location, name);

    private string? Read(string name) => File.Exists(PathOf(name)) ? File.ReadAllText(PathOf(name)).Trim() : null;

    private void WriteOrDelete(string name, string? text)
    {
        if (text is null)
        {
            Delete(name);
            return;
        }

        Write(name, text);
    }

    private void Delete(string name)
    {
        if (Path.Exists(PathOf(name)))
        {
            Change(name, () =>
            {
                File.Delete(PathOf(name));
                Durable.SyncNames(Location);
            });
        }
    }

    private void Change(string name, Action change)
    {
        if (!Spare.Covers(name))
        {
            change();
            return;
        }

        Spare.Drop();
        change();
        Spare.Save();
    }

    private void Write(string name, string text)
    {
        if (Read(name) == text.Trim())
        {
            return;
        }

        Directory.CreateDirectory(Location, PrivateFiles.DirectoryMode);
        Change(name, () => AtomicFile.Write(PathOf(name), Encoding.UTF8.GetBytes(text)));
    }
}
