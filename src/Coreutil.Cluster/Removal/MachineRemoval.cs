using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Core.Terminals;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;

namespace Coreutil.Cluster.Removal;

/// <summary>
/// Takes a drained or dead machine out of the cluster. Its entry in the roster stays, so a second run finds the machine and repeats
/// the steps, each of which does no harm when it is done already.
/// </summary>
/// <param name="report">Receives a line for each step and each warning.</param>
public sealed class MachineRemoval(
    ClusterPlace place, ClusterStore store, IFleetApi fleet, Action<string> report, ProgressLine? progress, TimeProvider time)
{
    /// <summary>Longer than the usual <c>agent_ttl</c>, and than the usual time that systemd gives a unit to stop.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan _longestElection = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// Returns true if the machine's fleetd runs. A machine that has just died is still registered, so one whose port is silent counts only
    /// if it sends another heartbeat.
    /// </summary>
    public async Task<bool> IsAliveAsync(ListedMachine machine, CancellationToken cancel)
    {
        ulong? beat = await ReadBeatAsync(machine, cancel);
        if (beat is null || machine.Host is { IsRemoved: true })
        {
            return false;
        }

        if (EntryOf(machine) is { IsWellFormed: true } host && await HostProbe.AskAsync(new(host.ApiUrl), cancel) == PortState.Open)
        {
            return true;
        }

        report($"{machine.Label} does not answer: waiting until its registration expires");
        await UntilAsync("the registration expires", async () => await ReadBeatAsync(machine, cancel) != beat, _patience, cancel);
        return await ReadBeatAsync(machine, cancel) is not null;
    }

    /// <summary>Asks the machine to stop its remaining units, and waits until it has left.</summary>
    public async Task DismissAsync(ListedMachine machine, CancellationToken cancel)
    {
        if (machine.Host is { } host)
        {
            await store.Roster.WriteAsync(host with { State = HostState.Leaving }, cancel);
        }

        if (machine.Host is not null && await UntilGoneAsync(machine, cancel))
        {
            report($"{machine.Label} has stopped its units");
            return;
        }

        report($"warning: {machine.Label} has not stopped its remaining units: "
            + "run /usr/lib/coreutil/stop-services there (without a package it is in /opt/lib)");
    }

    /// <summary>
    /// Revokes and forgets the machine, and replaces the key for secrets. Returns the names of the secrets that the machine may know.
    /// It repeats these steps during an election, because a machine that leaves cannot ask again with its revoked key.
    /// </summary>
    /// <exception cref="JoinException">The removal is not complete.</exception>
    public async Task<string[]> FinishAsync(ListedMachine machine, CancellationToken cancel)
    {
        if (machine.Member?.Member is { } member)
        {
            await RemoveMemberAsync(member, cancel);
            report($"removed member {member.IdText} of etcd");
        }

        for (long? firstFailure = null; ; await Task.Delay(_pause, time, cancel))
        {
            try
            {
                return await ShutOutAsync(machine, cancel);
            }
            catch (Exception failure) when (failure is FleetApiException || ClusterStore.IsFailure(failure))
            {
                if (time.GetElapsedTime(firstFailure ??= time.GetTimestamp()) > _longestElection)
                {
                    throw;
                }
            }
        }
    }

    private async Task<string[]> ShutOutAsync(ListedMachine machine, CancellationToken cancel)
    {
        if (EntryOf(machine) is { IsWellFormed: true } host)
        {
            await store.Roster.WriteAsync(host with { State = HostState.Removed, Name = machine.Known.Name }, cancel);
        }

        string[] unregistered = await store.CloseRosterIfCompleteAsync(cancel);
        await ForgetAsync(machine, cancel);
        if (unregistered.Length > 0)
        {
            throw new JoinException(
                $"{machine.Label} is removed, but its key still counts until all members have registered theirs: "
                + $"{Unregistered.Advise(unregistered, place.Applet)}, then run this command again");
        }

        return await ReplaceKeyAsync(machine, cancel);
    }

    /// <summary>Lets the machine's units start elsewhere, and removes it from all lists.</summary>
    /// <exception cref="JoinException">The machine still writes to the store.</exception>
    private async Task ForgetAsync(ListedMachine machine, CancellationToken cancel)
    {
        ulong? beat = await ReadBeatAsync(machine, cancel);
        if (beat is not null)
        {
            report($"waiting until the registration of {machine.Label} expires; the key for secrets is replaced then");
        }

        if (!await UntilGoneAsync(machine, cancel) && await ReadBeatAsync(machine, cancel) == beat)
        {
            // The machine has chosen the time to live of its registration, and must not stay listed by that.
            await store.Keys.DeleteIfPresentAsync(store.Paths.MachineObject(machine.Id), cancel);
        }

        if (await ReadBeatAsync(machine, cancel) is not null || !await UntilGoneAsync(machine, cancel))
        {
            throw new JoinException(
                $"{machine.Label} still sends heartbeats, so it has credentials for etcd: stop its fleetd or change them, "
                + "then run this command again");
        }

        await fleet.ForgetMachineAsync(machine.Id, cancel);
        if ((await fleet.FindAbsencesAsync(cancel))?.Drained.Contains(machine.Id) == true)
        {
            await fleet.Operations.UndrainAsync(machine.Id, cancel);
        }

        if ((machine.Member?.Member.IdText ?? machine.Host?.MemberId) is { } memberId)
        {
            await store.Keys.DeleteIfPresentAsync(store.Paths.Member(memberId), cancel);
        }
    }

    /// <summary>Replaces the key for secrets. Returns the names of the secrets that the machine may know.</summary>
    /// <exception cref="JoinException">A machine or a secret cannot get the new key.</exception>
    private async Task<string[]> ReplaceKeyAsync(ListedMachine machine, CancellationToken cancel)
    {
        var facts = await ClusterFacts.ReadAsync(store, place.Applet, cancel);
        var outsiders =
            facts.Registry.Machines.Values.Where(other => other.SecretKeyId is not null && !facts.Roster.Hosts.ContainsKey(other.Id));
        if (outsiders.FirstOrDefault() is { } outsider)
        {
            throw new JoinException(
                $"the key for secrets stays, because {outsider.PublicIp} has a copy of it and is not in the roster: "
                + "let that machine join as a worker, then run this command again");
        }

        if (await store.Secrets.ReplaceAsync(cancel) is { Length: > 0 } closed)
        {
            throw new JoinException(
                $"the key for secrets is replaced, but this member cannot open a value of {string.Join(", ", closed)}: "
                + "set these secrets again, and change all others");
        }

        report("replaced the key for secrets");
        bool isWorker = machine.Host is { IsWorker: true, Key.Length: > 0 };
        return await store.Secrets.FindKnownAsync(isWorker ? machine.Id : null, cancel);
    }

    /// <summary>Returns the machine's entry of the roster. For a machine that has registered none, it is one without a key.</summary>
    private static Host EntryOf(ListedMachine machine)
    {
        string? memberId = machine.Member?.Member.IdText;
        return machine.Host
            ?? new(machine.Id, machine.Known.Address, ClusterMember.DefaultPort, Key: "", IsWorker: memberId is null, MemberId: memberId);
    }

    /// <summary>The removal of the leader causes an election, and may be carried out although its answer is lost.</summary>
    private async Task RemoveMemberAsync(Member member, CancellationToken cancel)
    {
        string failure = "";
        if (!await UntilAsync("etcd has removed the member", TryRemoveAsync, _longestElection, cancel))
        {
            throw new JoinException($"etcd has not removed member {member.IdText} ({failure}): run this command again");
        }

        async Task<bool> TryRemoveAsync()
        {
            try
            {
                await store.Members!.RemoveAsync(member.IdText, cancel);
                return true;
            }
            catch (Exception refused) when (refused is EtcdApiException or EtcdUnavailableException)
            {
                failure = refused.Message;
                return refused is EtcdApiException { Status: HttpStatusCode.Gone or HttpStatusCode.NotFound };
            }
        }
    }

    private async Task<ulong?> ReadBeatAsync(ListedMachine machine, CancellationToken cancel) =>
        (await store.Keys.FindAsync(store.Paths.MachineObject(machine.Id), new(), cancel))?.ModifiedIndex;

    /// <summary>Asks fleetd, because it refuses to forget a machine that it still lists.</summary>
    private Task<bool> UntilGoneAsync(ListedMachine machine, CancellationToken cancel)
    {
        return UntilAsync($"{machine.Label} has left", IsGoneAsync, _patience, cancel);

        async Task<bool> IsGoneAsync() => (await fleet.ListMachinesAsync(cancel)).All(other => other.Id != machine.Id);
    }

    /// <summary>Returns false if the time is over.</summary>
    private async Task<bool> UntilAsync(string goal, Func<Task<bool>> isReached, TimeSpan limit, CancellationToken cancel)
    {
        using var step = progress?.Begin(() => PlainText.Of($"Waiting until {goal}"));
        for (long begun = time.GetTimestamp(); time.GetElapsedTime(begun) < limit; await Task.Delay(_pause, time, cancel))
        {
            try
            {
                if (await isReached())
                {
                    return true;
                }
            }
            catch (FleetApiException) when (time.GetElapsedTime(begun) < limit / 2)
            {
                // fleetd refuses requests while etcd elects a leader.
            }
        }

        return false;
    }
}
