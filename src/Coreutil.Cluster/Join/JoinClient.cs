using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Coreutil.Etcd.Client;

namespace Coreutil.Cluster.Join;

/// <summary>Sends a request to the port where machines join. The token is sent only to a member that it names.</summary>
internal static class JoinClient
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _patienceToConnect = TimeSpan.FromSeconds(10);

    /// <exception cref="JoinException">The member has refused, or does not answer. The message tells what to do.</exception>
    public static async Task<JoinReply> AskAsync(JoinTarget target, JoinRequest request, CancellationToken cancel)
    {
        bool isStranger = false;
        using var handler = new SocketsHttpHandler { UseProxy = false, ConnectTimeout = _patienceToConnect };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, _, _) =>
        {
            isStranger = shown is not X509Certificate2 certificate || !target.Token.Names(certificate);
            return !isStranger;
        };
        using var http = new HttpClient(handler) { Timeout = _patience };
        try
        {
            using var reply = await http.PostAsJsonAsync(target.Url, request, JoinJson.Default.JoinRequest, cancel);
            if (reply.IsSuccessStatusCode && await reply.Content.ReadFromJsonAsync(JoinJson.Default.JoinReply, cancel) is { } joined)
            {
                return joined;
            }

            string reason = (await reply.Content.ReadAsStringAsync(cancel)).Trim();
            throw new JoinException($"{target} refuses: {reason}") { MayPass = reply.StatusCode == HttpStatusCode.ServiceUnavailable };
        }
        catch (JsonException failure)
        {
            throw new JoinException($"the answer of {target} is not that of an adjacent release: upgrade that cluster first", failure);
        }
        catch (HttpRequestException failure) when (isStranger)
        {
            throw new JoinException(
                $"{target} does not belong to the cluster that created this token, so the token was not sent: "
                + "compare both with the printed invitation; if they are right, another machine answers instead of the member",
                failure);
        }
        catch (Exception failure) when (failure is HttpRequestException or TaskCanceledException && !cancel.IsCancellationRequested)
        {
            const string Advice = "the port is open only while an invitation is valid: "
                + "invite this machine there again, and see that no firewall closes the port";
            string cause = failure is HttpRequestException ? GoNetError.Describe(failure, target.Url) : "no answer";
            throw new JoinException($"cannot join at {target}: {cause}; {Advice}", failure) { MayPass = true };
        }
    }
}
