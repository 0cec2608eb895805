using Coreutil.Core.Go;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Failover;

/// <summary>Says what becomes of each service without some machines. The scheduler itself decides which units find another one.</summary>
/// <param name="canMove">False if no engine could act, for lack of a quorum.</param>
/// <param name="moveDelay">The time until the engine gives a silent machine up.</param>
internal sealed class ServiceOutages(ClusterState state, string[] lost, bool hasQuorum, bool canMove, TimeSpan moveDelay)
{
    private const string KeepReplicas = "keep Instances=3 healthy, with Conflicts= among them";

    private readonly Board _board = new(state);

    /// <inheritdoc cref="Quorum.HidesLoss"/>
    public bool SeemsCutOff { get; init; }

    public required OnlyCopies OnlyCopies { get; init; }

    private ClusterState After => field ??= Forecast.Settle(state with { Machines = state.Machines.RemoveRange(lost), Move = null });

    private Board BoardAfter => field ??= new(After);

    /// <summary>Returns the healthy copies of a service.</summary>
    public IEnumerable<(Job Job, string Machine)> CopiesOf(IEnumerable<Job> instances) =>
        from job in instances
        from id in job.IsGlobal ? _board.MachinesOf(job) : [job.TargetMachine ?? ""]
        where state.Machines.ContainsKey(id) && Readiness.IsPresumedHealthy(state, Instance.Of(job, id))
        select (job, id);

    /// <summary>The subject is an instance if only that one is missed, because it has data of its own.</summary>
    public IEnumerable<Outage> Find(IGrouping<string, Job> service)
    {
        var isLost = CopiesOf(service).ToLookup(copy => lost.Contains(copy.Machine));
        if (!isLost.Contains(false))
        {
            var outages = isLost[true].Select(copy => OfLast(copy.Job, copy.Machine, service.Count()));
            return outages.OrderBy(outage => outage.Recovery).Take(1);
        }

        if (SeemsCutOff && isLost[false].All(copy => state.IsFenced(copy.Job.Name, copy.Machine)))
        {
            return [Outage.Lasting(service.Key, "it is fenced, and its machine would seem to be cut off", "keep three members healthy")];
        }

        if (service.First().Requirements.Service.HasPrimary)
        {
            Instance[] missed = [.. isLost[true].Select(copy => Instance.Of(copy.Job, copy.Machine))];
            return OfReplicas(service.Key, missed, remaining: isLost[false].Count()) is { } outage ? [outage] : [];
        }

        return isLost[true].Where(copy => copy.Job is { Requirements.IsSticky: true, IsGlobal: false })
            .Select(copy => OfData(copy.Job.Name, copy.Job));
    }

    private Outage? OfReplicas(string service, Instance[] missed, int remaining)
    {
        if (!hasQuorum)
        {
            return Outage.Lasting(service, "no primary can be chosen or followed without etcd");
        }

        if (missed.Length == 0)
        {
            return null;
        }

        if (remaining == 1)
        {
            return Outage.Lasting(service, "no healthy standby would remain, and synchronous commits need one", KeepReplicas);
        }

        return missed.Any(instance => Primaries.Is(state, instance))
            ? new(service, Recovery.Promotion, "until a standby takes over", "its primary is here")
            : new(service, Recovery.Standby, "until the primary notices", "synchronous commits may wait for its standby here");
    }

    private Outage OfLast(Job job, string machineId, int instances)
    {
        if (job.IsGlobal)
        {
            return Outage.Lasting(job.Service, "it is healthy on no other machine", $"see {Hint.Of("why", job.Name)}");
        }

        if (_board.GroupOf(job, machineId).Prepend(job).FirstOrDefault(one => one.Requirements.IsSticky) is { } keeper)
        {
            return OfData(job.Service, keeper);
        }

        if (!canMove)
        {
            return Outage.Lasting(job.Service, "nothing moves without etcd");
        }

        if (!After.Machines.ContainsKey(After.Jobs[job.Name].TargetMachine ?? ""))
        {
            string reason = Schedule.WhyNowhere(After.Jobs[job.Name], After, BoardAfter, isShort: true);
            string remedy = job.Requirements.MachineId is null ? "add a machine" : "remove MachineID=";
            return Outage.Lasting(job.Service, $"no other machine fits ({reason})", remedy);
        }

        var delay = moveDelay + (state.FenceWaitOf(job.Name, machineId) ?? TimeSpan.Zero);
        string data = job.Requirements.Data.Any(one => one.Place.IsLasting) ? ", without its data" : "";
        string cause = $"it moves to {DataTexts.Label(After.Jobs[job.Name].TargetMachine!, state)}{data}";
        string advice = instances == 1 ? "run a template with Instances=2" : "keep the instances healthy and apart, with Conflicts=";
        string duration = $"about {GoDuration.Format(delay)} and its start";
        if (OnlyCopies.Describe(job, After.Machines[After.Jobs[job.Name].TargetMachine!]) is { } lack)
        {
            (duration, cause) = ($"{duration}, if its registry or server answers", $"{cause}, but {lack}");
        }

        return new(job.Service, Recovery.Move, duration, cause, job.Requirements.Service.IsWithdrawn ? advice : null);
    }

    private Outage OfData(string subject, Job keeper)
    {
        string cause = $"{keeper.Name} stays with its data, by {keeper.Requirements.StickySetting}";
        if (state.IsOfPreview(keeper))
        {
            return Outage.Lasting(subject, $"{cause}, and a preview has no backups");
        }

        var saver = OtherCopies.FindSaver(keeper, state.Jobs.Values.Where(job => job.TargetMachine == keeper.TargetMachine));
        string? advice = saver is null ? $"add Backup= to {keeper.Service}" : null;
        return Outage.Lasting(subject, cause, keeper.Requirements.Service.HasPrimary ? KeepReplicas : advice) with
        {
            NeedsBackup = true,
            LastBackup = state.Backups.GetValueOrDefault((saver ?? keeper).Name)?.Snapshots.FirstOrDefault()?.Time,
        };
    }
}
