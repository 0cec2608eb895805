using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;

namespace Coreutil.Cluster.Access;

/// <summary>
/// Applies the roster to a member of etcd. The member reads it from its own store, so a change holds as soon as it is applied, and needs no
/// other daemon.
/// </summary>
public sealed class MemberRules : IPeerRules
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(8);

    private readonly RosterFile _file;
    private readonly Roster _atJoin;
    private readonly RegistryKeys _paths;
    private readonly TimeProvider _time;
    private readonly MissedMembers _missed;
    private readonly KeyFilter _clients;
    private readonly KeyFilter _servers;
    private volatile IMemberStore? _store;
    private volatile Parsed? _parsed;

    private MemberRules(RosterFile file, TimeProvider time, MissedMembers missed)
    {
        (_file, _atJoin, _paths, _time, _missed) = (file, file.Roster, new(file.Prefix), time, missed);
        _clients = new(key => RosterFor(key).RefuseMachine(key)) { IsToldWhy = key => Current.StandingOf(key) == Standing.Removed };
        _servers = new(key => RosterFor(key).RefuseMember(key));
    }

    public string GuardedKey => _paths.Root;

    /// <summary>The ports open only after <see cref="RunAsync"/> has got the store.</summary>
    private IMemberStore Store => _store!;

    /// <summary>A new member replays the log from its beginning, where the present members may be missing.</summary>
    private Roster Current
    {
        get
        {
            if (_store is not { HasJoined: true })
            {
                return _atJoin;
            }

            // The version is read first. A roster that is newer than its version is only parsed once more.
            ulong version = Store.VersionOf(_paths.Roster);
            if (_parsed is not { } parsed || parsed.Version != version)
            {
                _parsed = parsed = new(version, Roster.Read(Store.ReadAll(_paths.Roster), _paths));
            }

            return parsed.Roster;
        }
    }

    /// <summary>Returns the configuration of a member that follows the roster.</summary>
    /// <param name="listSeen">Returns the other members that this machine's fleetd has last seen, through any member.</param>
    public static EtcdConfig Apply(EtcdConfig config, RosterFile file, TimeProvider time, Func<Host[]>? listSeen = null)
    {
        config = config.WithCheckedHosts();
        var rules = new MemberRules(file, time, new(file, config.PeerTls, listSeen ?? (() => [])));
        return config with
        {
            PeerRules = rules,
            PeerTls = config.PeerTls with { Clients = rules._clients, Servers = rules._servers },
            UnitKeyRules = new UnitKeyRules(rules._paths, file.Own.Id, () => rules.Store, () => rules.Current.Hosts.Keys),
        };
    }

    public async Task RunAsync(IMemberStore store, CancellationToken cancel)
    {
        _store = store;
        Func<Task>[] duties = [ReviewAsync, () => RevokeRemovedAsync(cancel), () => RecordOwnMemberAsync(cancel)];
        await Task.WhenAll([.. duties.Select(duty => RepeatAsync(duty, cancel)), FindMissedAsync(cancel)]).EndAsync();
    }

    public PeerRights RightsOf(ShownKey key)
    {
        var roster = RosterFor(key);
        return roster.StandingOf(key) switch
        {
            Standing.Member => new PeerRights.Full(),
            Standing.Worker => new PeerRights.Worker(roster.Find(key)!.Id),
            Standing.Removed => new PeerRights.Removed(),
            _ => new PeerRights.None(),
        };
    }

    public bool MayWrite(string worker, FileChange change) =>
        Current.Hosts.GetValueOrDefault(worker) is { IsRemoved: false } host
        && new WorkerRights(host, _paths, Store.Read).MayWrite(change.Key, change.Value, change.PrevValue);

    private Roster RosterFor(ShownKey key)
    {
        var (own, missed) = (Current, _missed.Roster);
        return own.Find(key) is null && missed.Find(key) is not null ? missed : own;
    }

    private async Task RepeatAsync(Func<Task> work, CancellationToken cancel)
    {
        for (; ; )
        {
            await Task.Delay(_period, _time, cancel);
            await work();
        }
    }

    /// <summary>The pause grows, because each question costs a handshake, and a cluster can lack a leader for days.</summary>
    private async Task FindMissedAsync(CancellationToken cancel)
    {
        var pause = _period;
        for (; ; )
        {
            await Task.Delay(pause, _time, cancel);
            bool hasAsked = await _missed.UpdateAsync(Current, Store.HasLeader, cancel);
            pause = hasAsked ? TimeSpan.FromTicks(Math.Min(2 * pause.Ticks, _longestPause.Ticks)) : _period;
        }
    }

    private Task ReviewAsync()
    {
        _clients.Review();
        _servers.Review();
        return Task.CompletedTask;
    }

    /// <summary>
    /// Revokes the machines whose members were removed in another way, as by <c>etcdctl member remove</c> or <c>--force-new-cluster</c>.
    /// The latter also gives this member a new ID, so its own entry is left to the next <c>coreutil setup</c>.
    /// </summary>
    private async Task RevokeRemovedAsync(CancellationToken cancel)
    {
        foreach (var host in Current.Members.Where(host => host.Key != _file.Own.Key && Store.IsRemoved(host.MemberId ?? "")))
        {
            string revoked = Roster.WriteHost(host with { State = HostState.Removed });
            await Store.TrySwapAsync(_paths.RosterEntry(host.Id, isWorker: false), Roster.WriteHost(host), revoked, cancel);
        }
    }

    /// <summary>A <see cref="MemberRefill"/> leaves the machine's entry without a member.</summary>
    private async Task RecordOwnMemberAsync(CancellationToken cancel)
    {
        if (Store.HasJoined && Current.Members.FirstOrDefault(host => host.Key == _file.Own.Key) is { MemberId: null } own)
        {
            string recorded = Roster.WriteHost(own with { MemberId = Store.MemberId });
            await Store.TrySwapAsync(_paths.RosterEntry(own.Id, isWorker: false), Roster.WriteHost(own), recorded, cancel);
        }
    }

    private sealed record Parsed(ulong Version, Roster Roster);
}
