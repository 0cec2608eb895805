using System.Collections.Immutable;
using Coreutil.Cluster.Access;
using Coreutil.Cluster.Setup;
using Coreutil.Core.Files;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Proxy;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Hosts;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Discovery;

/// <summary>Runs etcd as a member or as a proxy, and changes the role when the process loses or gets a place in the cluster.</summary>
/// <param name="onReady">Called each time when a role has started.</param>
public sealed partial class EtcdRoles(Action onReady, ILogger logger, TimeProvider time)
{
    private volatile EtcdServer? _server;

    /// <summary>False if a thread of a running member hangs. A start and a proxy have no threads of their own to ask.</summary>
    public bool IsAlive() => _server?.IsAlive() != false;

    /// <exception cref="EtcdStartException">No cluster was found, or a role cannot start.</exception>
    public async Task RunAsync(EtcdConfig config, Joining joining, CancellationToken cancel)
    {
        if (ReadRoster(joining) is { } roster)
        {
            await RunInRosterAsync(config with { FleetSocket = InstalledServices.FleetSocket }, joining, roster, cancel);
            return;
        }

        JoinPlan? plan = await FindFirstRoleAsync(config, joining, cancel);
        while (plan is not null)
        {
            plan = plan.ProxyTo is { } peers
                ? await RunProxyAsync(plan, peers, cancel)
                : await RunMemberAsync(plan.Config, await EtcdServer.StartAsync(plan.Config, logger, time, cancel), cancel);
        }
    }

    private static RosterFile? ReadRoster(Joining joining)
    {
        try
        {
            return joining.RosterFile.Length > 0 ? RosterFile.Read(joining.RosterFile) : null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EtcdStartException($"cannot use --roster-file {joining.RosterFile}: {failure.Reason()}", failure);
        }
    }

    /// <summary>Only an invitation gives a machine of a roster another role.</summary>
    private async Task RunInRosterAsync(EtcdConfig config, Joining joining, RosterFile roster, CancellationToken cancel)
    {
        if (!roster.Own.IsWorker)
        {
            await RunMembersAsync((await FindFirstRoleAsync(config, joining, cancel)).Config, joining, roster, cancel);
            await RemovedMember.RunAsync(config, onReady, logger, time, cancel);
            return;
        }

        await using (await WorkerProxy.StartAsync(config, roster, logger, time, cancel))
        {
            onReady();
            await Task.Delay(Timeout.InfiniteTimeSpan, time, cancel);
        }
    }

    /// <summary>Returns when the cluster has removed this machine's member.</summary>
    private async Task RunMembersAsync(EtcdConfig config, Joining joining, RosterFile roster, CancellationToken cancel)
    {
        // etcd cannot read the files of root, so systemd puts a copy of the last seen members beside the roster.
        var others = roster.ListOtherMembers(Path.Join(Path.GetDirectoryName(joining.RosterFile), InstalledServices.SeenMembers));
        var refill = new MemberRefill(roster, () => others, "coreutil setup", logger, time);
        if (!RemovedMember.HasRunIn(config))
        {
            await RunMemberAsync(config, await refill.StartAsync(config, cancel), cancel);
        }

        while (await refill.TryStartSuccessorAsync(config, cancel) is { } successor)
        {
            await RunMemberAsync(config, successor, cancel);
        }
    }

    /// <summary>The data directory determines the role. The flags determine it only if there is no data directory.</summary>
    private async Task<JoinPlan> FindFirstRoleAsync(EtcdConfig config, Joining joining, CancellationToken cancel)
    {
        bool wasMember = EtcdServer.HasRunIn(config);
        bool wasProxy = EtcdProxy.HasRunIn(config);
        if (wasMember && wasProxy)
        {
            throw new EtcdStartException(
                $"invalid datadir {config.EffectiveDataDirectory}: both member and proxy directories exist. "
                + "Move aside the directory of the role that this process should no longer have");
        }

        if (!wasMember && !wasProxy)
        {
            return await ClusterJoin.ResolveAsync(config, joining, time, logger, cancel);
        }

        if (joining.DiscoveryUrl.Length > 0 || joining.SrvDomain.Length > 0)
        {
            LogDiscoveryIgnored(logger, wasProxy ? "the proxy" : "a cluster", config.EffectiveDataDirectory);
        }

        return new JoinPlan(config, wasProxy ? [] : null);
    }

    /// <summary>Runs a proxy. Returns the next role: a member, when the cluster has a free place for this standby.</summary>
    private async Task<JoinPlan?> RunProxyAsync(JoinPlan plan, ImmutableArray<string> peers, CancellationToken cancel)
    {
        await using (await EtcdProxy.StartAsync(plan.Config, peers, logger, time, cancel))
        {
            onReady();
            await (plan.WaitsForPlace
                ? OldPeers.WaitForPlaceAsync(plan.Config, peers, time, cancel)
                : Task.Delay(Timeout.InfiniteTimeSpan, time, cancel));
        }

        Directory.Delete(Path.Combine(plan.Config.EffectiveDataDirectory, "proxy"), recursive: true);
        return await OldPeers.JoinAsync(plan.Config, peers, time, logger, cancel);
    }

    /// <summary>
    /// Runs a member. Returns the next role: a standby like in etcd 0.4, if the cluster removed this member because of its settings.
    /// </summary>
    private async Task<JoinPlan?> RunMemberAsync(EtcdConfig config, EtcdServer server, CancellationToken cancel)
    {
        ImmutableArray<string>? standbyFor;
        await using (server)
        {
            _server = server;
            onReady();
            await server.Completion.WaitAsync(cancel);
            _server = null;
            standbyFor = server.StandbyFor;
        }

        if (standbyFor is not { } peers)
        {
            return null;
        }

        LogStandingBy(logger, config.EffectiveDataDirectory);
        EtcdServer.PutAside(config);
        return new JoinPlan(config, peers, WaitsForPlace: true);
    }

    [LoggerMessage(
        EventId = 5, Level = LogLevel.Warning,
        Message = "etcdmain: discovery token ignored since {Who} has already been initialized in {Directory}")]
    private static partial void LogDiscoveryIgnored(ILogger logger, string who, string directory);

    [LoggerMessage(
        EventId = 6, Level = LogLevel.Warning,
        Message = "etcdmain: this member lost its place in the cluster and stands by as a proxy until a place is free; "
            + "its data was moved to {Directory}")]
    private static partial void LogStandingBy(ILogger logger, string directory);
}
