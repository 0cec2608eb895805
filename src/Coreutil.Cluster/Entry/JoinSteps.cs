using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Releases;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Entry;

/// <summary>
/// Joins a cluster. A trial comes first, in which both sides check all that they can. The machine leaves its earlier cluster only when the
/// new one has admitted it, so a refusal changes nothing.
/// </summary>
/// <param name="report">Receives a line for each note.</param>
public sealed class JoinSteps(ClusterDirectory cluster, ClusterMember member, string machineId, Action<string> report, TimeProvider time)
{
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    /// <summary>Throws if the machine cannot take what the answer to the trial offers.</summary>
    internal Func<Offer, Task> CheckOfferAsync { get; init; } = _ => Task.CompletedTask;

    internal Func<Task> LeaveOldClusterAsync { get; init; } = () => Task.CompletedTask;

    /// <summary>The daemons of the earlier cluster still run, and have their ports.</summary>
    internal bool DaemonsRun { get; init; }

    /// <summary>Waits until a member answers, because only then does the machine know its address. Returns the rest of the time.</summary>
    public static async Task<MemberChoices> WaitForNetworkAsync(
        MemberChoices choices, ClusterDirectory cluster, Action<string> report, TimeProvider time, CancellationToken cancel)
    {
        if (choices.Join is not { } target || target.Patience <= TimeSpan.Zero || cluster.HasJoinedWith(target.Token))
        {
            return choices;
        }

        long begun = time.GetTimestamp();
        for (int tries = 0; time.GetElapsedTime(begun) < target.Patience && (await FindOpenAsync(target, cancel)).Length == 0; tries++)
        {
            if (tries == 0)
            {
                report($"waiting until {string.Join(" or ", target.All.AsEnumerable())} answers");
            }

            await Task.Delay(_pause, time, cancel);
        }

        return choices with { Join = target with { Patience = target.Patience - time.GetElapsedTime(begun) } };
    }

    /// <exception cref="JoinException">This machine did not join. The message tells what to do.</exception>
    internal async Task RunAsync(JoinTarget target, CancellationToken cancel)
    {
        var key = cluster.KeyToJoin(target.Token, machineId);
        var reply = await RepeatAsync(target, key, cancel);
        await LeaveOldClusterAsync();
        cluster.Join(reply, key, member.Address, target.Token);
    }

    private static async Task<JoinTarget[]> FindOpenAsync(JoinTarget target, CancellationToken cancel)
    {
        var states = await Task.WhenAll(target.All.Select(one => HostProbe.AskAsync(one.Url, cancel)));
        return [.. target.All.Where((_, index) => states[index] == PortState.Open)];
    }

    private async Task<JoinReply> RepeatAsync(JoinTarget target, MachineKey key, CancellationToken cancel)
    {
        var told = new HashSet<string>(StringComparer.Ordinal);
        for (long begun = time.GetTimestamp(); ; await Task.Delay(_pause, time, cancel))
        {
            var failures = new List<JoinException>();
            foreach (var one in (target.Next is null ? [] : await FindOpenAsync(target, cancel)).DefaultIfEmpty(target))
            {
                try
                {
                    return await AskAsync(one with { Networks = target.Networks }, key, cancel);
                }
                catch (JoinException failure)
                {
                    failures.Add(failure);
                }
            }

            string causes = string.Join("; ", failures.Select(failure => failure.Message).Distinct());
            if (!failures.Any(failure => failure.MayPass) || time.GetElapsedTime(begun) >= target.Patience)
            {
                throw new JoinException(causes, failures[0]);
            }

            if (told.Add(causes))
            {
                report($"trying again: {causes}");
            }
        }
    }

    private async Task<JoinReply> AskAsync(JoinTarget target, MachineKey key, CancellationToken cancel)
    {
        using var ports = new TrialPorts(member, DaemonsRun);
        if (!ports.HasApiPort)
        {
            throw new JoinException($"cannot listen on port {member.ApiPort}: stop the program there, or give a node another --port");
        }

        // A machine without a member does not need the peer port, and an external etcd may have it.
        string peerUrl = ports.HasPeerPort ? member.PeerUrl : "";
        var request = new JoinRequest(target.Token.Secret, cluster.Claim(), member.Name, peerUrl, member.AsHost(machineId, key))
        {
            Networks = target.Networks,
        };
        request = request with { Proof = cluster.FindKey()?.Sign(request.TextToSign()), Version = ProgramVersion.Current };
        var sent = time.GetUtcNow();
        var trial = await JoinClient.AskAsync(target, request with { IsTrial = true }, cancel);
        await CheckMembersAsync(trial, sent, cancel);
        await CheckOfferAsync(new(trial.Roster.Own.IsWorker, trial.Etcd) { Grant = trial.Roster.Own.Grant });
        await FirstPorts.NoteObstacleAsync(trial.HasPrivatePorts ? PrivatePorts.On : null, report, cancel);
        return await JoinClient.AskAsync(target, request, cancel);
    }

    /// <summary>Only the member that has answered is known to run, so a closed port of another one is just a note.</summary>
    private async Task CheckMembersAsync(JoinReply trial, DateTimeOffset sent, CancellationToken cancel)
    {
        var inviter = trial.Inviter;
        if (ReleaseRule.FindObstacle(ProgramVersion.Current, [new(inviter.Member.Address, inviter.Version)]) is { } obstacle)
        {
            throw new JoinException(obstacle);
        }

        var clock = CheckRules.OfClock(inviter, sent, time.GetUtcNow());
        var members = trial.Roster.Members.Prepend(inviter.Member).DistinctBy(other => other.Id);
        var ports = await Task.WhenAll(members.Select(other => MachineChecks.TryPortsAsync(other, trial.Etcd is null, cancel)));
        if (ports[0].Level != Level.Ok)
        {
            throw new JoinException(ports[0].Text) { MayPass = true };
        }

        CheckResult.Note([.. ports, clock, CheckRules.OfVersion(inviter.Member.Address, inviter.Version)], report);
    }
}
