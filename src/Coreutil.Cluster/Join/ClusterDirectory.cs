using System.Net;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Tls;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

/// <summary>The files of a machine that describe its cluster, in addition to the store. Only root can read them.</summary>
public sealed class ClusterDirectory(string dataDirectory)
{
    private const int ClaimBytes = 16;
    private const string AuthorityName = "authority.pem";
    private const string MemberName = "member.pem";
    private const string CandidateName = "candidate.pem";
    private const string RosterName = "roster.json";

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

    /// <summary>Null until this release has prepared the machine.</summary>
    public RosterFile? Roster => File.Exists(RosterPath) ? RosterFile.Read(RosterPath) : null;

    public bool IsWorker => Roster?.Own.IsWorker == true;

    public string EtcdDirectory => PathOf("etcd");

    /// <summary>The members that a restore has left behind, and the keys that they accept.</summary>
    public string OldMembersDirectory => PathOf("old-members");

    /// <summary>Null if the cluster has built-in members.</summary>
    public ExternalEtcd? Etcd => ExternalEtcd.Read(EtcdDirectory);

    /// <summary>
    /// Creates a new certificate for this machine at each start, because its address may have changed. For a new cluster, it also creates
    /// the authority.
    /// </summary>
    /// <param name="prefix">fleet's <c>etcd_key_prefix</c>.</param>
    public void Prepare(ClusterMember member, string machineId, string prefix)
    {
        var known = Roster;
        if (!IsWorker)
        {
            if (!File.Exists(PathOf(AuthorityName)))
            {
                Write(AuthorityName, ClusterCertificates.MakeAuthority());
            }

            Write("trusted.pem", ClusterCertificates.WithoutKey(Authority));
        }

        var key = File.Exists(PathOf(MemberName)) ? Key : MachineKey.Make();
        Write(MemberName, ClusterCertificates.Issue(IsWorker ? null : Authority, key, member.Address));
        var own = IsWorker ? known!.Own : member.AsHost(machineId, key);
        Write(RosterName, new RosterFile(prefix, own, known?.IsClosed ?? false, known?.Members ?? []).ToJson());
        if (Address is not null)
        {
            Publish(member.Address);
        }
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
    public MachineKey KeyToJoin(JoinToken token)
    {
        if (HasJoinedWith(token) && File.Exists(PathOf(MemberName)))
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
    /// Saves the cluster, so that the machine can start without the token. "joined" is written first, because after a crash between the
    /// writes the machine must not start its own cluster. "token" is written last, so the same command then joins again.
    /// </summary>
    public void Join(JoinReply reply, MachineKey key, IPAddress address, JoinToken token)
    {
        // The cluster that this machine joins may be the one that its restore has left behind.
        HeldPath.Delete(OldMembersDirectory);
        Write("joined", reply.InitialCluster);
        Publish(address);
        Write(MemberName, key.Pem);
        bool isWorker = reply.Roster?.Own.IsWorker == true;
        Write("trusted.pem", isWorker ? reply.Authority : ClusterCertificates.WithoutKey(reply.Authority));
        WriteOrDelete(AuthorityName, isWorker ? null : reply.Authority);
        WriteOrDelete(RosterName, reply.Roster?.ToJson());
        ExternalEtcd.Save(reply.Etcd, EtcdDirectory);
        Write("token", token.ToString());
        File.Delete(PathOf(CandidateName));
    }

    /// <summary>
    /// True if this token has admitted the machine. The same authority is no proof of the same cluster, because a cluster that was restored keeps its authority.
    /// </summary>
    public bool HasJoinedWith(JoinToken token) => Read("token") == token.ToString();

    /// <summary>Records that this machine has begun the cluster. It then counts as one that has joined.</summary>
    public void Begin(ClusterMember member) => Write("joined", Etcd is null ? $"{member.Name}={member.PeerUrl}" : "");

    private static string Readable(string path) => DirectoryFormat.Refusal(path) is { } refusal ? throw new JoinException(refusal) : path;

    private string PathOf(string name) => Path.Combine(Location, name);

    private string? Read(string name) => File.Exists(PathOf(name)) ? File.ReadAllText(PathOf(name)).Trim() : null;

    private void WriteOrDelete(string name, string? text)
    {
        if (text is null)
        {
            File.Delete(PathOf(name));
            return;
        }

        Write(name, text);
    }

    private void Write(string name, string text)
    {
        Directory.CreateDirectory(Location, PrivateFiles.DirectoryMode);
        AtomicFile.Write(PathOf(name), Encoding.UTF8.GetBytes(text));
    }
}
