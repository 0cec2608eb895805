using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Settings;
using Coreutil.Http;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Join;

/// <summary>Lets invited machines join the cluster. The port is open only while an invitation or a reusable token is valid.</summary>
internal sealed partial class JoinPort(ClusterMember member, ClusterDirectory cluster, Admission admission, ILogger log, TimeProvider time)
    : IAsyncDisposable
{
    private const int MostConnections = 512;
    private const int MostConnectionsOfCaller = 16;
    private const int LongestRequest = 16 * 1024;
    private static readonly TimeSpan _pauseAfterRefusal = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longestAnswer = TimeSpan.FromSeconds(5);
    private readonly Invitations _invitations = new(time);

    // A removed member still has the authority's key, so only this machine's own certificate proves who answers.
    private readonly X509Certificate2 _certificate = ClusterCertificates.Read(File.ReadAllText(cluster.Tls.CertificateFile));
    private readonly Turns _turns = new();
    private HttpServer? _port;
    private bool _servesTokens;

    /// <summary>Creates an invitation for one machine, and opens the port.</summary>
    public async Task<JoinToken> InviteAsync(Offer offer, CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        _port ??= await OpenAsync(cancel);
        LogInvited(log, member.JoinPort, Invitations.Validity.TotalMinutes);
        return new(ClusterCertificates.FingerprintOf(_certificate), _invitations.Add(offer));
    }

    /// <summary>Opens the port for reusable tokens, or closes it unless an invitation needs it.</summary>
    public async Task ServeTokensAsync(bool serves, CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        _servesTokens = serves;
        _port ??= serves ? await OpenAsync(cancel) : null;
        await CloseIfUnusedAsync();
    }

    /// <summary>Removes invited members that never started, and closes the port after the last invitation has expired.</summary>
    /// <returns>True if an invitation is still valid.</returns>
    public async Task<bool> SweepAsync(CancellationToken cancel)
    {
        var (peerUrls, areLeft) = _invitations.End();
        try
        {
            foreach (string peerUrl in await admission.RemoveUnstartedAsync(peerUrls, cancel))
            {
                LogGivenUp(log, peerUrl);
            }
        }
        catch (Exception failure) when (failure is EtcdApiException or EtcdUnavailableException)
        {
            LogNotRemoved(log, string.Join(',', peerUrls), failure.Message);
        }

        using var turn = await _turns.TakeAsync(cancel);
        await CloseIfUnusedAsync();
        return areLeft;
    }

    public async ValueTask DisposeAsync()
    {
        await ClosePortAsync();
        _certificate.Dispose();
    }

    private async Task<HttpServer> OpenAsync(CancellationToken cancel)
    {
        try
        {
            return await HttpServer.StartAsync(Configure, AdmitAsync, cancel);
        }
        catch (Exception busy) when (busy is IOException or SocketException)
        {
            string advice = "end the other invitation or program there, or give a node another --port";
            throw new JoinException(
                $"cannot listen on port {member.JoinPort} for machines that join: {busy.GetBaseException().Message}; {advice}", busy);
        }
    }

    private void Configure(KestrelServerOptions kestrel)
    {
        kestrel.Limits.MaxConcurrentConnections = MostConnections;
        kestrel.Limits.MaxRequestBodySize = LongestRequest;
        kestrel.Listen(member.Listener, member.JoinPort, listen =>
        {
            listen.Use(new CallerLimit(MostConnectionsOfCaller).Around);
            listen.UseHttps(new TlsHandshakeCallbackOptions
            {
                OnConnection = _ => ValueTask.FromResult(new SslServerAuthenticationOptions { ServerCertificate = _certificate }),
            });
        });
    }

    private async Task AdmitAsync(HttpContext http)
    {
        var (status, text) = await DecideAsync(http);
        http.Response.StatusCode = status;
        await http.Response.WriteAsync(text, http.RequestAborted);
    }

    private async Task<(int Status, string Text)> DecideAsync(HttpContext http)
    {
        var caller = http.Connection.RemoteIpAddress!;
        try
        {
            var asked = await JsonSerializer.DeserializeAsync(http.Request.Body, JoinJson.Default.JoinRequest, http.RequestAborted)
                ?? throw new JsonException("this is not a request to join");
            string? refusal = _invitations.Refuse(asked);
            var offer =
                refusal is null ? _invitations.OfferFor(asked) : await admission.FindReusableAsync(asked.Secret, http.RequestAborted);
            if (offer is null)
            {
                LogRefused(log, caller, refusal!);
                await Task.Delay(_pauseAfterRefusal, time, http.RequestAborted);
                return (StatusCodes.Status403Forbidden, refusal!);
            }

            var reply = await admission.AdmitAsync(asked, offer, caller, http.RequestAborted);
            if (!reply.IsTrial)
            {
                LogAdmitted(log, offer.HasMember ? asked.PeerUrl : asked.Host.Address, offer.IsWorker ? "worker" : "member", caller);
            }

            return (StatusCodes.Status200OK, JsonSerializer.Serialize(reply, JoinJson.Default.JoinReply));
        }
        catch (JsonException malformed)
        {
            return (StatusCodes.Status400BadRequest, malformed.Message);
        }
        catch (Exception failure) when (failure is JoinException or FleetStartException || ClusterStore.IsFailure(failure))
        {
            LogRefused(log, caller, failure.Message);
            return (StatusCodes.Status503ServiceUnavailable, failure.Message);
        }
    }

    private Task CloseIfUnusedAsync() => _servesTokens || !_invitations.IsEmpty ? Task.CompletedTask : ClosePortAsync();

    private async Task ClosePortAsync()
    {
        using var patience = new CancellationTokenSource(_longestAnswer, time);
        await (_port?.StopAsync(patience.Token) ?? Task.CompletedTask);
        await (_port?.DisposeAsync() ?? ValueTask.CompletedTask);
        _port = null;
    }

    [LoggerMessage(EventId = 2, Level = LogLevel.Information, Message = "invited one machine to join on port {Port} in the next {Minutes} minutes")]
    private static partial void LogInvited(ILogger logger, int port, double minutes);

    [LoggerMessage(EventId = 3, Level = LogLevel.Information, Message = "{Machine} is a {Role} from now on (asked from {Caller})")]
    private static partial void LogAdmitted(ILogger logger, string machine, string role, IPAddress caller);

    [LoggerMessage(EventId = 4, Level = LogLevel.Warning, Message = "refused {Caller}, which asked to join: {Reason}")]
    private static partial void LogRefused(ILogger logger, IPAddress caller, string reason);

    [LoggerMessage(EventId = 5, Level = LogLevel.Warning, Message = "removed member {PeerUrl}: it was invited and has never started")]
    private static partial void LogGivenUp(ILogger logger, string peerUrl);

    [LoggerMessage(EventId = 6, Level = LogLevel.Warning, Message = "cannot check whether {PeerUrls} has joined: {Reason}; see 'etcdctl member list'")]
    private static partial void LogNotRemoved(ILogger logger, string peerUrls, string reason);
}
