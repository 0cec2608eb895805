using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server.Proxy;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Access;

/// <summary>
/// Stands in for etcd on a worker. It serves the usual ports and root's socket, forwards all requests to the peer ports of the members, and
/// follows the changes of the members.
/// </summary>
public sealed partial class WorkerProxy : IAsyncDisposable
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stopping = new();
    private readonly string _saved;
    private readonly KeyFilter _servers;
    private readonly EtcdClientOptions _tls;
    private readonly ILogger _log;
    private readonly Dictionary<string, EtcdHttpClient> _clients = new(StringComparer.Ordinal);
    private RosterFile _file;
    private volatile Roster _roster;
    private EtcdProxy? _proxy;
    private Task _following = Task.CompletedTask;

    private WorkerProxy(EtcdConfig config, RosterFile file, ILogger log)
    {
        (_saved, _log) = (Path.Combine(config.EffectiveDataDirectory, "worker", "roster.json"), log);

        // The saved members are newer than those of the join, unless this machine has joined again since.
        var saved = RosterFile.TryRead(_saved);
        _file = saved?.Own.Key == file.Own.Key ? saved : file;
        _roster = _file.Roster;
        _servers = new(key => _roster.RefuseMember(key));
        var tls = config.PeerTls;
        _tls = new()
        {
            Endpoints = [],
            CaFile = tls.TrustedCaFile,
            CertFile = tls.CertificateFile,
            KeyFile = tls.KeyFile,
            Servers = _servers,
        };
    }

    private ImmutableArray<string> Endpoints => [.. _roster.Members.Select(member => member.PeerUrl)];

    /// <exception cref="EtcdStartException">A port cannot be opened.</exception>
    public static async Task<WorkerProxy> StartAsync(
        EtcdConfig config, RosterFile file, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        config = config.WithCheckedHosts();
        var worker = new WorkerProxy(config, file, log);
        config = config with { PeerTls = config.PeerTls with { Servers = worker._servers } };
        worker._proxy = await EtcdProxy.StartWithEndpointsAsync(config, worker.Endpoints, log, time, cancel);
        worker._following = worker.FollowAsync(time, worker._stopping.Token);
        return worker;
    }

    /// <summary>
    /// Chooses the list that most members give, and of those the newest. A removed member that still answers is therefore outvoted.
    /// </summary>
    internal static Host[]? Choose(IEnumerable<(Host[] Members, ulong Index)> answers) => answers
        .Where(answer => answer.Members.Length > 0)
        .GroupBy(answer => string.Join('\n', answer.Members.Select(Roster.WriteHost)))
        .OrderByDescending(same => same.Count())
        .ThenByDescending(same => same.Max(answer => answer.Index))
        .FirstOrDefault()?.First().Members;

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _following.EndAsync();
        await _proxy!.DisposeAsync();
        foreach (var client in _clients.Values)
        {
            client.Dispose();
        }

        _stopping.Dispose();
    }

    private async Task FollowAsync(TimeProvider time, CancellationToken cancel)
    {
        for (; ; )
        {
            var answers = await Task.WhenAll(Endpoints.Select(ClientOf).Select(member => AskAsync(member, cancel)));
            if (Choose(answers) is { } members && !members.SequenceEqual(_file.Members))
            {
                Adopt(members);
            }

            await Task.Delay(_period, time, cancel);
        }
    }

    private EtcdHttpClient ClientOf(string url) =>
        _clients.GetValueOrDefault(url) ?? (_clients[url] = new(_tls with { Endpoints = [new(url)] }));

    /// <summary>A member without a quorum gives no list, because its list may be old.</summary>
    private async Task<(Host[] Members, ulong Index)> AskAsync(EtcdHttpClient member, CancellationToken cancel)
    {
        try
        {
            return await new RosterStore(new KeysApi(member), new RegistryKeys(_file.Prefix)).ReadMembersAsync(isQuorum: true, cancel);
        }
        catch (Exception failure) when (failure is EtcdException or EtcdUnavailableException or EtcdProtocolException)
        {
            // The proxy logs a member that fails a request of its clients.
            return ([], 0);
        }
    }

    private void Adopt(Host[] members)
    {
        var before = Endpoints;
        _file = _file with { Members = members };
        _roster = _file.Roster;
        _servers.Review();
        if (!Endpoints.SequenceEqual(before))
        {
            _proxy!.ForwardTo(Endpoints);
        }

        foreach (string gone in _clients.Keys.Except(Endpoints).ToArray())
        {
            _clients[gone].Dispose();
            _clients.Remove(gone);
        }

        try
        {
            Directory.CreateDirectory(Path.GetDirectoryName(_saved)!);
            AtomicFile.WriteAllText(_saved, _file.ToJson());
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogNotSaved(_log, _saved, failure.Reason());
        }
    }

    [LoggerMessage(EventId = 8, Level = LogLevel.Warning, Message = "proxy: cannot save the present members in {File}: {Cause}")]
    private static partial void LogNotSaved(ILogger logger, string file, string cause);
}
