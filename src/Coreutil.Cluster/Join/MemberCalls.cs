using System.Net;
using Coreutil.Etcd.Client;
using Coreutil.Fleet;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

/// <summary>Asks the fleetd of other members on behalf of this machine. Each side knows the other by its key, at any address.</summary>
public sealed class MemberCalls : IDisposable
{
    internal const string View = "view";
    internal const string Move = "move";
    internal const string Leave = "leave";

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _patienceToConnect = TimeSpan.FromSeconds(10);

    private readonly HttpClient _http;

    public MemberCalls(ClusterDirectory cluster)
    {
        Members = cluster.OtherMembers;
        var handler = EtcdTls.CreateHandler(new()
        {
            Endpoints = [],
            CaFile = cluster.Tls.TrustedCaFile,
            CertFile = cluster.Tls.CertificateFile,
            KeyFile = cluster.Tls.KeyFile,
            Servers = new(new Roster(Members, isClosed: true).RefuseMember),
        });
        handler.ConnectTimeout = _patienceToConnect;
        _http = new(handler) { Timeout = _patience };
    }

    public Host[] Members { get; }

    /// <exception cref="JoinException">The member does not answer.</exception>
    public async Task<MemberView> ViewAsync(Host member, CancellationToken cancel)
    {
        using var reply = await AskAsync(member, View, cancel);
        return (await reply.Content.ReadFromJsonAsync(JoinJson.Default.MemberView, cancel))!;
    }

    /// <summary>Lets the cluster know this machine at another address.</summary>
    /// <inheritdoc cref="AskAnyAsync"/>
    public async Task MoveAsync(ClusterMember wanted, bool daemonsRun, CancellationToken cancel)
    {
        using var ports = new TrialPorts(wanted, daemonsRun);
        using var reply = await AskAnyAsync($"{Move}?to={Uri.EscapeDataString($"{new IPEndPoint(wanted.Address, wanted.Port)}")}", cancel);
    }

    /// <summary>Lets a member remove this machine. The body of the answer lasts as long as the removal.</summary>
    /// <inheritdoc cref="AskAnyAsync"/>
    public Task<HttpResponseMessage> LeaveAsync(bool isForced, CancellationToken cancel) =>
        AskAnyAsync(isForced ? $"{Leave}?force" : Leave, cancel);

    public void Dispose() => _http.Dispose();

    /// <exception cref="JoinException">A member has refused. With <see cref="JoinException.MayPass"/>, none could decide.</exception>
    private async Task<HttpResponseMessage> AskAnyAsync(string request, CancellationToken cancel)
    {
        var failures = new List<string>();
        foreach (var member in Members)
        {
            try
            {
                return await AskAsync(member, request, cancel);
            }
            catch (JoinException failure) when (failure.MayPass)
            {
                failures.Add(failure.Message);
            }
        }

        throw new JoinException(string.Join("; ", failures.DefaultIfEmpty("this machine knows no other member"))) { MayPass = true };
    }

    private async Task<HttpResponseMessage> AskAsync(Host member, string request, CancellationToken cancel)
    {
        var url = new Uri($"{member.ApiUrl}{FleetDaemon.MachinePath}{request}");
        try
        {
            using var message = new HttpRequestMessage(HttpMethod.Post, url);
            var reply = await _http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead, cancel);
            if (reply.IsSuccessStatusCode)
            {
                return reply;
            }

            using (reply)
            {
                string reason = await reply.Content.ReadAsStringAsync(cancel);
                throw new JoinException($"{member.Address} refuses: {reason}") { MayPass = reply.StatusCode != HttpStatusCode.Conflict };
            }
        }
        catch (Exception failure) when (failure is HttpRequestException or TaskCanceledException && !cancel.IsCancellationRequested)
        {
            string cause = failure is HttpRequestException ? GoNetError.Describe(failure, url) : "no answer";
            throw new JoinException($"{url.Authority}: {cause}", failure) { MayPass = true };
        }
    }
}
