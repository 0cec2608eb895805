using System.Collections.Immutable;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Access;

/// <summary>
/// Starts the member of a roster, and replaces it by a new one on the same machine if its data is damaged or missing. That is safe only
/// beside a majority that works without it, because such a majority has every acknowledged write. The data goes aside before the cluster
/// changes. Each interruption therefore leaves a member without data, whose next start continues here.
/// </summary>
/// <param name="listOthers">Returns the other members as this machine has last seen them.</param>
/// <param name="command">The command that manages this machine.</param>
internal sealed partial class MemberRefill(RosterFile file, Func<Host[]> listOthers, string command, ILogger log, TimeProvider time)
{
    private const string NoData = "it has no data";

    /// <summary>The alert lasts this long.</summary>
    private static readonly TimeSpan _noteLife = TimeSpan.FromHours(1);

    private readonly RegistryKeys _paths = new(file.Prefix);

    /// <exception cref="EtcdStartException">The member cannot start, or cannot be refilled at present.</exception>
    public async Task<EtcdServer> StartAsync(EtcdConfig config, CancellationToken cancel)
    {
        // A member that has diverged may have the only copy of some writes, so only a person may give its data up.
        if (listOthers() is [] || config.ForcesNewCluster || EtcdServer.HasDiverged(config))
        {
            return await StartAsIsAsync(config, file, cancel);
        }

        // First case: the disk has gone back to a member that an earlier refill has replaced.
        if (await TryStartSuccessorAsync(config, cancel) is { } successor)
        {
            return successor;
        }

        // Second case: an earlier run has recorded a loss. If no refill is possible now, the member can still start. A leader then
        // sends it the entries.
        string? recordedLoss = RemovedMember.HasRunIn(config) ? null : EtcdServer.FindKnownDamage(config);
        if (recordedLoss is not null && await TryRefillAsync(config, recordedLoss, cancel) is { } refilled)
        {
            return refilled;
        }

        try
        {
            // Without data, or with the empty log of an interrupted refill, the first node would otherwise begin a second cluster.
            return await StartAsIsAsync(config with { JoinsExistingCluster = true }, file, cancel);
        }
        catch (EtcdStartException failure) when (failure.Damage is not null || failure.HasNoPlace)
        {
            // Third case: the data is unreadable or missing, so only a refill can start the member.
            string damage = failure.Damage ?? NoData;
            try
            {
                return await RefillAsync(config, damage, cancel);
            }
            catch (JoinException obstacle)
            {
                throw Refuse(damage, obstacle);
            }
        }
    }

    /// <summary>
    /// Returns a new member if the data is that of a removed one, although the machine has got a later one. That happens when a disk goes
    /// back to a time before a refill. Returns null otherwise.
    /// </summary>
    public async Task<EtcdServer?> TryStartSuccessorAsync(EtcdConfig config, CancellationToken cancel)
    {
        if (listOthers() is [] || !RemovedMember.HasRunIn(config) || EtcdServer.HasDiverged(config))
        {
            return null;
        }

        try
        {
            string removed = DataDirectoryBackup.ReadMemberId(config.EffectiveDataDirectory, config.WalDirectory);
            return await RefillAsync(config, "its data is from before its last refill", cancel, removed);
        }
        catch (Exception obstacle) when (obstacle is JoinException or IOException)
        {
            // Most likely the machine itself was removed, which the caller reports.
            return null;
        }
    }

    /// <summary>Returns the new path of the data, or null if there was none. A log on another disk is copied there first.</summary>
    private static string? SetAside(EtcdConfig config)
    {
        string member = Path.Combine(config.EffectiveDataDirectory, "member");
        if (Directory.Exists(config.WalDirectory))
        {
            string copy = Directory.CreateDirectory(Path.Combine(member, "wal-dir"), PrivateFiles.DirectoryMode).FullName;
            PrivateFiles.CopyAll(config.WalDirectory, copy);
            Durable.SyncNames(copy);
            Durable.SyncNames(member);
            Array.ForEach(Directory.GetFiles(config.WalDirectory, "*.wal"), File.Delete);
            Durable.SyncNames(config.WalDirectory);
        }

        return EarlierData.MoveAside(member);
    }

    private Task<EtcdServer> StartAsIsAsync(EtcdConfig config, RosterFile known, CancellationToken cancel) =>
        EtcdServer.StartAsync(MemberRules.Apply(config with { ManagingCommand = command }, known, time, listOthers), log, time, cancel);

    private EtcdStartException Refuse(string damage, JoinException obstacle) => new(
        $"this member of etcd cannot start, because {damage}. It refills itself from the others at a later start, "
        + $"but now {obstacle.Message}. Start the missing members, or run '{command} restore' if most of them are lost for good",
        obstacle);

    /// <summary>Returns null if the other members do not allow a refill at present.</summary>
    private async Task<EtcdServer?> TryRefillAsync(EtcdConfig config, string damage, CancellationToken cancel)
    {
        try
        {
            return await RefillAsync(config, damage, cancel);
        }
        catch (JoinException obstacle)
        {
            LogPostponed(log, obstacle.Message);
            return null;
        }
    }

    /// <exception cref="JoinException">The other members do not allow it at present.</exception>
    /// <param name="removed">The ID of a member that the others must no longer have.</param>
    private async Task<EtcdServer> RefillAsync(EtcdConfig config, string damage, CancellationToken cancel, string? removed = null)
    {
        using var http = MemberClient.Open(listOthers(), config.PeerTls, file.IsClosed);
        Host[] hosts;
        ImmutableArray<Member> members;
        try
        {
            (hosts, _) = await new RosterStore(new KeysApi(http), _paths).ReadMembersAsync(isQuorum: true, cancel);
            string? recorded = Array.Find(hosts, host => host.Key == file.Own.Key)?.MemberId;
            if (removed is not null && (recorded is null || recorded == removed))
            {
                throw new JoinException("this machine has no later member");
            }

            members = await ReplaceAsync(http, config, hosts, damage, cancel);
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            throw new JoinException($"no majority of them accepts it ({failure.Message.ReplaceLineEndings(" ").Trim()})", failure);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EtcdStartException($"cannot move the damaged data in {config.EffectiveDataDirectory} aside: {failure.Reason()}");
        }

        var entries = members.Select(member => $"{(IsHere(member) ? config.Name : member.IdText)}={member.PeerUrls[0]}");
        var joining = config with { JoinsExistingCluster = true, InitialCluster = string.Join(',', entries) };

        // The members at this machine's join may all have left since.
        return await StartAsIsAsync(joining, file with { Members = hosts }, cancel);
    }

    /// <summary>Returns all members, with one at this machine that has never run.</summary>
    /// <param name="hosts">The result of a read that has needed the quorum.</param>
    private async Task<ImmutableArray<Member>> ReplaceAsync(
        EtcdHttpClient http, EtcdConfig config, Host[] hosts, string damage, CancellationToken cancel)
    {
        var (keys, api) = (new KeysApi(http), new MembersApi(http));
        var members = await api.ListAsync(cancel);
        var old = members.FirstOrDefault(IsHere);

        // A member gets its name at its first start. So an interrupted refill has added this one, and only its start is left.
        bool isAddedAlready = old is { Name: "" } && !EtcdServer.HasRunIn(config);
        if (isAddedAlready)
        {
            return members;
        }

        var own = await FindOwnEntryAsync(hosts, old, cancel);
        string? aside = SetAside(config);
        string note = aside is null ? damage : $"{damage}; the old data is in {aside}";
        LogRefilling(log, note);
        await keys.SetAsync(_paths.Refill(own.Id), note, new(_noteLife), cancel);
        if (old is not null)
        {
            // The members revoke the key of a machine whose entry names a removed member, so the ID goes first. The new member writes
            // its own ID there when it runs (MemberRules).
            if (!await new RosterStore(keys, _paths).TryReplaceAsync(own, own with { MemberId = null }, cancel))
            {
                throw new JoinException("another command is changing this machine");
            }

            await api.RemoveAsync(old.IdText, cancel);
            await keys.DeleteIfPresentAsync(_paths.Member(old.IdText), cancel);
        }

        var added = await api.AddAsync([own.PeerUrl], cancel);
        await keys.SetAsync(_paths.Member(added.IdText), own.Id, new(), cancel);
        return [.. members.Where(member => !IsHere(member)), added];
    }

    /// <summary>A copy of a machine has its key too, and must not replace the member of the original.</summary>
    private async Task<Host> FindOwnEntryAsync(Host[] hosts, Member? old, CancellationToken cancel)
    {
        var own = Array.Find(hosts, host => host.Key == file.Own.Key);
        if (own is not { State: HostState.Present } || (old is null && own.MemberId is not null))
        {
            throw new JoinException("this machine is no member of their cluster: invite it, and add --force to the printed command");
        }

        if (own.PeerUrl != file.Own.PeerUrl || file.HasLostAddress())
        {
            throw new JoinException($"this machine does not have the address {own.Address}, at which they know it");
        }

        return await HostProbe.AskAsync(new(own.PeerUrl), cancel) == PortState.Open
            ? throw new JoinException($"another program answers at {own.PeerUrl}")
            : own;
    }

    private bool IsHere(Member member) => member.PeerUrls.Contains(file.Own.PeerUrl);

    [LoggerMessage(
        EventId = 53, Level = LogLevel.Warning, Message = "etcdmain: this member refills itself from the others, because {Reason}")]
    private static partial void LogRefilling(ILogger logger, string reason);

    [LoggerMessage(EventId = 54, Level = LogLevel.Warning, Message = "etcdmain: this member cannot refill itself now, because {Reason}")]
    private static partial void LogPostponed(ILogger logger, string reason);
}
