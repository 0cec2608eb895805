using System.Net;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Tls;

namespace Coreutil.Cluster.Join;

/// <summary>The files of a node that describe its cluster, in addition to the store. Only root can read them.</summary>
public sealed class ClusterDirectory(string dataDirectory)
{
    private const int ClaimBytes = 16;
    private readonly string _path = Readable(Path.Combine(dataDirectory, "cluster"));

    /// <summary>The TLS settings for the members' ports, where only members can connect.</summary>
    public TlsSettings Tls => new(MemberFile, MemberFile, TrustedFile, RequiresClientCertificate: true);

    public string Authority => File.ReadAllText(AuthorityFile);

    /// <summary>The address where other members reach this one. Null: the node has always been alone and has invited no machine.</summary>
    public IPAddress? Address => Read("address") is { } text && IPAddress.TryParse(text, out var address) ? address : null;

    /// <summary>The cluster that this node joined, as it was then. Null: the node may begin its own cluster.</summary>
    public string? JoinedCluster => Read("joined");

    /// <summary>
    /// The file from which fleetd derives the key for secrets. It is the authority with its private key, because every member of every
    /// release has got that file at its join.
    /// </summary>
    public string SecretKeyFile => AuthorityFile;

    private string AuthorityFile => Path.Combine(_path, "authority.pem");

    /// <summary>The authority's certificate without its key, for programs that only check certificates.</summary>
    private string TrustedFile => Path.Combine(_path, "trusted.pem");

    private string MemberFile => Path.Combine(_path, "member.pem");

    /// <summary>
    /// Creates a new certificate for this member at each start, because its address may have changed. For a new cluster, it also creates the authority.
    /// </summary>
    public void Prepare(IPAddress address)
    {
        if (!File.Exists(AuthorityFile))
        {
            Write("authority.pem", ClusterCertificates.MakeAuthority());
        }

        Write("trusted.pem", ClusterCertificates.WithoutKey(Authority));
        Write("member.pem", ClusterCertificates.Issue(Authority, address));
        if (Address is not null)
        {
            Publish(address);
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
    /// Saves the cluster, so that the node can start without the token. "joined" is written first. After a crash between the writes, the node must not start
    /// its own cluster.
    /// </summary>
    public void Join(JoinReply reply, IPAddress address, JoinToken token)
    {
        Write("joined", reply.InitialCluster);
        Publish(address);
        Write("authority.pem", reply.Authority);
        Write("token", token.ToString());
    }

    /// <summary>
    /// True if this token has admitted the machine. The same authority is no proof of the same cluster, because a cluster that was restored keeps its authority.
    /// </summary>
    public bool HasJoinedWith(JoinToken token) => Read("token") == token.ToString();

    /// <summary>Records that this member has begun the cluster. It then counts as one that has joined.</summary>
    public void Begin(ClusterMember member) => Write("joined", $"{member.Name}={member.PeerUrl}");

    private static string Readable(string path) => DirectoryFormat.Refusal(path) is { } refusal ? throw new JoinException(refusal) : path;

    private string? Read(string name) => Path.Combine(_path, name) is var path && File.Exists(path) ? File.ReadAllText(path).Trim() : null;

    private void Write(string name, string text)
    {
        Directory.CreateDirectory(_path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        AtomicFile.Write(Path.Combine(_path, name), Encoding.UTF8.GetBytes(text));
    }
}
