using System.Security.Cryptography;
using System.Text;
using Coreutil.Fleet.Machines;

namespace Coreutil.Cluster.Join;

/// <summary>What an invited machine gets.</summary>
/// <param name="Etcd">The external etcd with the credentials for the machine. Null if the cluster has built-in members.</param>
public sealed record Offer(bool IsWorker = false, ExternalEtcd? Etcd = null)
{
    public bool HasMember => !IsWorker && Etcd is null;

    /// <summary>The limits of a worker with a token. Null for a machine that is trusted.</summary>
    public WorkerGrant? Grant { get; init; }

    /// <summary>The offer is that of a token for any number of workers, so no invitation waits for them.</summary>
    internal bool IsReusable { get; init; }
}

/// <summary>
/// The invitations of a node. Each one is for one machine. The first machine that sends the secret claims the invitation with its own random number. That
/// machine can then try again, and no other machine can use the invitation.
/// </summary>
public sealed class Invitations(TimeProvider time)
{
    public static readonly TimeSpan Validity = TimeSpan.FromMinutes(30);
    private readonly Lock _lock = new();
    private readonly List<Invitation> _given = [];

    public bool IsEmpty
    {
        get
        {
            lock (_lock)
            {
                return _given.Count == 0;
            }
        }
    }

    /// <summary>Creates an invitation and returns its secret.</summary>
    public string Add(Offer? offer = null)
    {
        string secret = JoinToken.MakeSecret();
        lock (_lock)
        {
            _given.Add(new(secret, offer ?? new(), time.GetTimestamp()));
        }

        return secret;
    }

    /// <summary>Returns why a machine may not join, or null.</summary>
    internal string? Refuse(JoinRequest request)
    {
        lock (_lock)
        {
            // Always compare all secrets, in constant time, so that the response time reveals nothing.
            var invitation = _given.Where(given => AreEqual(given.Secret, request.Secret)).ToArray().FirstOrDefault();
            if (invitation is null || IsOver(invitation))
            {
                return "the token is unknown or has expired: invite this machine again";
            }

            if (invitation.Claim is { } claim && !AreEqual(claim, request.Claim))
            {
                return "another machine has used this token: each machine needs its own invitation";
            }

            // A trial may still be refused, so it leaves the token to another machine, unless its answer has credentials.
            if (request.IsTrial && invitation.Offer.Etcd is null)
            {
                return null;
            }

            // From now on, the machine again has the full time to become a member.
            (invitation.Claim, invitation.Since) = (request.Claim, time.GetTimestamp());
            invitation.PeerUrls.Add(request.PeerUrl);
            return null;
        }
    }

    /// <summary>Returns the offer for a request that was not refused.</summary>
    internal Offer OfferFor(JoinRequest request)
    {
        lock (_lock)
        {
            return _given.First(given => AreEqual(given.Secret, request.Secret)).Offer;
        }
    }

    /// <summary>Removes expired invitations.</summary>
    /// <returns>The peer URLs of the machines that used them, and whether other invitations are left.</returns>
    public (string[] PeerUrls, bool AreLeft) End()
    {
        lock (_lock)
        {
            Invitation[] over = [.. _given.Where(IsOver)];
            _given.RemoveAll(over.Contains);
            return ([.. over.SelectMany(given => given.PeerUrls)], _given.Count > 0);
        }
    }

    private bool IsOver(Invitation given) => time.GetElapsedTime(given.Since) >= Validity;

    private static bool AreEqual(string left, string right) => CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(left), Encoding.UTF8.GetBytes(right));

    private sealed class Invitation(string secret, Offer offer, long since)
    {
        public string Secret => secret;

        public Offer Offer => offer;

        public long Since { get; set; } = since;

        public string? Claim { get; set; }

        /// <summary>The peer URLs of the machine. There are several if it has tried again with another address.</summary>
        public HashSet<string> PeerUrls { get; } = new(StringComparer.Ordinal);
    }
}
