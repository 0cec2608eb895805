using System.Net;
using System.Net.Http.Json;
using System.Net.Sockets;
using Coreutil.Core.Net;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

/// <summary>The member where a machine joins a cluster, and the token that permits it.</summary>
public sealed record JoinTarget(string Host, int Port, JoinToken Token)
{
    /// <param name="address"><c>HOST</c> or <c>HOST:PORT</c>.</param>
    /// <param name="token">The text of a <see cref="JoinToken"/>.</param>
    /// <returns>Null if the address or the token is invalid.</returns>
    public static JoinTarget? Parse(string address, string token) =>
        Uri.TryCreate($"{Uri.UriSchemeHttps}://{address}", UriKind.Absolute, out var url) && url.PathAndQuery == "/" && url.UserInfo.Length == 0 && JoinToken.Parse(token) is { } sound
            ? new(url.DnsSafeHost, url.IsDefaultPort ? ClusterMember.DefaultPort + 2 : url.Port, sound)
            : null;

    /// <summary>Returns the address that this machine uses to reach the member, or null if there is no route.</summary>
    public IPAddress? FindOwnAddress() => LocalAddress.Towards(Host, Port);

    public override string ToString() => $"{Host}:{Port}";
}

/// <summary>Asks a member to add this machine. The token is sent only to a member of the cluster that created it.</summary>
internal static class JoinClient
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(15);

    /// <summary>Joins, and saves the cluster.</summary>
    /// <exception cref="JoinException">This machine did not join. The message tells what to do.</exception>
    public static async Task JoinAsync(
        ClusterDirectory cluster, ClusterMember member, string machineId, JoinTarget target, CancellationToken cancel)
    {
        var key = cluster.KeyToJoin(target.Token);
        var reply = await JoinAsync(member, member.AsHost(machineId, key), target, cluster.Claim(), cancel, cluster.FindKey());
        cluster.Join(reply, key, member.Address, target.Token);
    }

    /// <param name="earlier">The key with which this machine has belonged to a cluster, or null.</param>
    internal static async Task<JoinReply> JoinAsync(
        ClusterMember member, Host? host, JoinTarget target, string claim, CancellationToken cancel, MachineKey? earlier = null)
    {
        // A member adds only machines that it can reach. Keep the port for members open during the request.
        using var port = new TcpListener(member.Listener, member.PeerPort);
        var request = new JoinRequest(target.Token.Secret, claim, member.Name, member.PeerUrl, host);
        request = request with { Proof = earlier?.Sign(request.TextToSign()) };
        try
        {
            port.Start();
        }
        catch (SocketException)
        {
            // A machine without a member does not need the port, and an external etcd may have it.
            request = request with { PeerUrl = "" };
        }

        return await AskAsync(target, request, cancel);
    }

    private static async Task<JoinReply> AskAsync(JoinTarget target, JoinRequest request, CancellationToken cancel)
    {
        string? shown = null;
        using var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = { RemoteCertificateValidationCallback = (_, certificate, _, _) => (shown = certificate is null ? "" : ClusterCertificates.FingerprintOf(certificate)) == target.Token.Fingerprint },
        };
        using var http = new HttpClient(handler) { Timeout = _patience };
        var url = new UriBuilder(Uri.UriSchemeHttps, target.Host, target.Port).Uri;
        try
        {
            using var reply = await http.PostAsJsonAsync(url, request, JoinJson.Default.JoinRequest, cancel);
            return reply.IsSuccessStatusCode && await reply.Content.ReadFromJsonAsync(JoinJson.Default.JoinReply, cancel) is { } joined
                ? joined
                : throw new JoinException($"{target} refuses: {(await reply.Content.ReadAsStringAsync(cancel)).Trim()}");
        }
        catch (HttpRequestException failure) when (shown is not null && shown != target.Token.Fingerprint)
        {
            throw new JoinException(
                $"{target} does not belong to the cluster that created this token, so the token was not sent: compare both with the printed invitation; if they are right, another machine answers instead of the member",
                failure);
        }
        catch (Exception failure) when (failure is HttpRequestException || (failure is TaskCanceledException && !cancel.IsCancellationRequested))
        {
            string cause = failure is HttpRequestException ? GoNetError.Describe(failure, url) : "no answer";
            throw new JoinException(
                $"cannot join at {target}: {cause}; the port is open only while an invitation is valid: invite this machine there again, and see that no firewall closes the port", failure);
        }
    }
}
