using System.Collections.Immutable;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Join;

/// <summary>Lets invited machines join the cluster. The port is open only while an invitation is valid.</summary>
internal sealed partial class JoinPort(ClusterMember member, ClusterDirectory cluster, ILogger log, TimeProvider time) : IAsyncDisposable
{
    private const int MostConnections = 512;
    private const int MostConnectionsOfCaller = 16;
    private const int LongestRequest = 16 * 1024;
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _pauseAfterRefusal = TimeSpan.FromSeconds(1);
    private readonly Invitations _invitations = new(time);
    private readonly SemaphoreSlim _turn = new(1);
    private readonly EtcdHttpClient _http = new(new EtcdClientOptions { Endpoints = [member.RootSocket] });
    private readonly X509Certificate2 _authority = ClusterCertificates.Read(cluster.Authority);
    private ImmutableHashSet<string> _admitted = [];
    private WebApplication? _port;

    /// <summary>The names of the members are their machine IDs. A copy of a machine is then refused, because fleet could not tell the two apart.</summary>
    public bool AreNamesMachineIds { get; init; }

    private MembersApi Members => new(_http);

    /// <summary>Creates an invitation for one machine, and opens the port.</summary>
    public async Task<JoinToken> InviteAsync(CancellationToken cancel)
    {
        _port ??= await OpenAsync(cancel);
        LogInvited(log, member.JoinPort, Invitations.Validity.TotalMinutes);
        return new(ClusterCertificates.FingerprintOf(_authority), _invitations.Add());
    }

    /// <summary>Returns the peer URLs of the invited machines that have started and count for the quorum.</summary>
    public async Task<ImmutableArray<string>> FindJoinedAsync(CancellationToken cancel) =>
        _admitted.IsEmpty ? [] : [.. (await Members.ListVotersAsync(cancel)).Where(known => HasStarted(known) && _admitted.Contains(known.IdText)).Select(known => known.PeerUrls[0])];

    /// <summary>Updates this member's peer URL in the cluster, because the other members connect to it.</summary>
    public async Task PublishAddressAsync(string memberId, CancellationToken cancel)
    {
        var known = await Members.ListAsync(cancel);
        if (known.Any(other => other.IdText == memberId && !other.PeerUrls.SequenceEqual([member.PeerUrl])))
        {
            await Members.UpdateAsync(memberId, [member.PeerUrl], cancel);
        }
    }

    /// <summary>Removes invited members that never started, and closes the port after the last invitation has expired.</summary>
    /// <returns>True if an invitation is still valid.</returns>
    public async Task<bool> SweepAsync(CancellationToken cancel)
    {
        var (peerUrls, areLeft) = _invitations.End();
        try
        {
            foreach (var known in peerUrls.Length == 0 ? [] : await Members.ListAsync(cancel))
            {
                if (!HasStarted(known) && known.PeerUrls.Intersect(peerUrls, StringComparer.Ordinal).Any())
                {
                    await Members.RemoveAsync(known.IdText, cancel);
                    LogGivenUp(log, known.PeerUrls[0]);
                }
            }
        }
        catch (Exception failure) when (failure is EtcdApiException or EtcdUnavailableException)
        {
            LogNotRemoved(log, string.Join(',', peerUrls), failure.Message);
        }

        if (!areLeft)
        {
            await ClosePortAsync();
        }

        return areLeft;
    }

    public async ValueTask DisposeAsync()
    {
        await ClosePortAsync();
        _http.Dispose();
        _authority.Dispose();
        _turn.Dispose();
    }

    private async Task<WebApplication> OpenAsync(CancellationToken cancel)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxConcurrentConnections = MostConnections;
            kestrel.Limits.MaxRequestBodySize = LongestRequest;
            kestrel.Listen(member.Listener, member.JoinPort, listen =>
            {
                listen.Use(new CallerLimit(MostConnectionsOfCaller).Around);
                listen.UseHttps(new TlsHandshakeCallbackOptions
                {
                    // Use the authority's certificate, because the other machine knows only its fingerprint.
                    OnConnection = _ => ValueTask.FromResult(new SslServerAuthenticationOptions { ServerCertificate = _authority }),
                });
            });
        });
        var port = builder.Build();
        port.Run(AdmitAsync);
        try
        {
            await port.StartAsync(cancel);
            return port;
        }
        catch (IOException busy)
        {
            await port.DisposeAsync();
            throw new JoinException($"cannot listen on port {member.JoinPort} for machines that join: {busy.GetBaseException().Message}; end the other invitation or program there, or give a node another --port", busy);
        }
    }

    private async Task AdmitAsync(HttpContext http)
    {
        var (status, text) = await DecideAsync(http);
        http.Response.StatusCode = status;
        await http.Response.WriteAsync(text, http.RequestAborted);
    }

    private async Task<(int Status, string Text)> DecideAsync(HttpContext http)
    {
        string caller = $"{http.Connection.RemoteIpAddress}";
        try
        {
            var asked = await JsonSerializer.DeserializeAsync(http.Request.Body, JoinJson.Default.JoinRequest, http.RequestAborted);
            string? refusal = asked is null ? "this is not a request to join" : _invitations.Refuse(asked);
            if (refusal is not null)
            {
                LogRefused(log, caller, refusal);
                await Task.Delay(_pauseAfterRefusal, time, http.RequestAborted);
                return (StatusCodes.Status403Forbidden, refusal);
            }

            string members = await AddAsync(asked!, http.RequestAborted);
            LogAdmitted(log, asked!.PeerUrl, caller);
            return (StatusCodes.Status200OK, JsonSerializer.Serialize(new(cluster.Authority, members), JoinJson.Default.JoinReply));
        }
        catch (JsonException malformed)
        {
            return (StatusCodes.Status400BadRequest, malformed.Message);
        }
        catch (Exception failure) when (failure is JoinException or EtcdApiException or EtcdUnavailableException)
        {
            LogRefused(log, caller, failure.Message);
            return (StatusCodes.Status503ServiceUnavailable, failure.Message);
        }
    }

    /// <summary>
    /// Adds the machine to the cluster, unless an earlier attempt has already added it. Returns all members in the format of <c>--initial-cluster</c>.
    /// </summary>
    private async Task<string> AddAsync(JoinRequest asked, CancellationToken cancel)
    {
        await SeeAsync(asked.PeerUrl, cancel);
        await _turn.WaitAsync(cancel);
        try
        {
            var known = await Members.ListAsync(cancel);
            if (AreNamesMachineIds && known.FirstOrDefault(other => other.Name == asked.Name && !other.PeerUrls.Contains(asked.PeerUrl)) is { } twin)
            {
                throw new JoinException(
                    $"member {twin.IdText} at {twin.PeerUrls[0]} has the same machine ID: give the new machine another /etc/machine-id and reboot it, or remove that member");
            }

            if (known.FirstOrDefault(other => other.PeerUrls.Contains(asked.PeerUrl)) is not { } self)
            {
                self = await Members.AddAsync([asked.PeerUrl], cancel);
                known = await Members.ListAsync(cancel);
            }
            else if (HasStarted(self))
            {
                throw new JoinException(
                    $"member {self.IdText} at {asked.PeerUrl} has run already; if its data is lost, run 'etcdctl --endpoint {member.RootSocket} member remove {self.IdText}' on a member, and join again");
            }

            _admitted = _admitted.Add(self.IdText);
            return string.Join(',', known.Select(other => $"{(other.Id == self.Id ? asked.Name : other.IdText)}={other.PeerUrls[0]}"));
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <summary>Checks that the new member can be reached. Otherwise it would never get the log, and would not report why.</summary>
    private async Task SeeAsync(string peerUrl, CancellationToken cancel)
    {
        if (!Uri.TryCreate(peerUrl, UriKind.Absolute, out var url) || url.Scheme != Uri.UriSchemeHttps)
        {
            throw new JoinException($"{peerUrl} is not an https URL");
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(_patience);
        try
        {
            using var way = new Socket(SocketType.Stream, ProtocolType.Tcp);
            await way.ConnectAsync(url.DnsSafeHost, url.Port, limit.Token);
        }
        catch (Exception failure) when (failure is SocketException || (failure is OperationCanceledException && !cancel.IsCancellationRequested))
        {
            throw new JoinException(
                $"{member.Address} cannot connect to {url.Authority} ({(failure is SocketException ? failure.Message : "no answer")}): open this port on the new machine, or name another address of it with --address",
                failure);
        }
    }

    private async Task ClosePortAsync()
    {
        await (_port?.DisposeAsync() ?? ValueTask.CompletedTask);
        _port = null;
    }

    /// <summary>True if the member has started. A member publishes its name as soon as it has received the log.</summary>
    private static bool HasStarted(Member known) => known.Name.Length > 0;

    [LoggerMessage(EventId = 2, Level = LogLevel.Information, Message = "invited one machine to join on port {Port} in the next {Minutes} minutes")]
    private static partial void LogInvited(ILogger logger, int port, double minutes);

    [LoggerMessage(EventId = 3, Level = LogLevel.Information, Message = "{PeerUrl} is a member from now on (asked from {Caller})")]
    private static partial void LogAdmitted(ILogger logger, string peerUrl, string caller);

    [LoggerMessage(EventId = 4, Level = LogLevel.Warning, Message = "refused {Caller}, which asked to join: {Reason}")]
    private static partial void LogRefused(ILogger logger, string caller, string reason);

    [LoggerMessage(EventId = 5, Level = LogLevel.Warning, Message = "removed member {PeerUrl}: it was invited and has never started")]
    private static partial void LogGivenUp(ILogger logger, string peerUrl);

    [LoggerMessage(EventId = 6, Level = LogLevel.Warning, Message = "cannot check whether {PeerUrls} has joined: {Reason}; see 'etcdctl member list'")]
    private static partial void LogNotRemoved(ILogger logger, string peerUrls, string reason);
}
