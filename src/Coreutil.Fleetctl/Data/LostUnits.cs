using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleetctl.Following;

namespace Coreutil.Fleetctl.Data;

/// <summary>Restores the units whose data is on lost machines, each after those that it needs. A second run does only the rest.</summary>
/// <param name="named">The IDs of the lost machines. Empty: all that are forgotten or removed.</param>
internal sealed class LostUnits(IFleetApi api, AppletContext context, DataNames names, string[] named, CancellationToken cancel)
{
    /// <summary>
    /// Returns false if a restore has failed, which ends no other, if a unit stays down without its data, or if all the missing data is on
    /// silent machines.
    /// </summary>
    public async Task<bool> RestoreAsync(Func<string, DataRequest> requestOf)
    {
        var units = await api.ListUnitsAsync(cancel);
        var jobs = units.ToDictionary(unit => unit.Name, names.JobOf);
        var absent = await ListAbsentAsync(jobs);
        var answering = (await api.ListMachinesAsync(cancel)).Select(machine => machine.Id).Except(absent.Select(one => one.Machine));
        if (named.Intersect(answering).FirstOrDefault() is { } alive)
        {
            throw new FleetApiException($"{Legend(alive)} answers, so its data is not lost: restore a unit by its name");
        }

        var saved = absent.Where(one => one.IsLost && one.Job.Application.Backup is not null).Select(one => one.Job.Name);
        var graph = new DependencyGraph(jobs, jobs.Keys);
        var failed = new List<string>();
        foreach (string unit in saved.OrderBy(graph.RankOf))
        {
            // A restore takes tied units along, and a machine may have come back.
            if ((await ListAbsentAsync(jobs)).Any(one => one.Job.Name == unit && one.IsLost) && !await TryAsync(requestOf(unit)))
            {
                failed.Add(unit);
            }
        }

        var rest = await ListAbsentAsync(jobs);
        var remaining = units.Where(unit => unit.MachineId is not null && rest.All(one => one.Job.Name != unit.Name));
        var replicas = Array.FindAll(rest, one => one.IsLost && OtherCopies.HasReplica(one.Job, remaining.Select(unit => jobs[unit.Name])));
        await TellReplicasAsync(replicas);
        rest = [.. rest.Except(replicas)];
        await TellRestAsync([.. rest.OrderByDescending(one => graph.RankOf(one.Job.Name))]);
        if (absent.Length == 0 || (named.Length > 0 && !absent.Any(one => one.IsLost)))
        {
            await context.Out.WriteLineAsync("No unit has its data on such a machine.");
            return true;
        }

        if (failed.Count > 0)
        {
            await context.Error.WriteLineAsync($"These restores have failed: {string.Join(' ', failed)}");
        }

        var unrestored = rest.Where(one => one.IsLost).Select(one => one.Job.Name).Except(failed);
        bool areAllBack = await FinalState.JudgeAsync(api, context, unrestored, cancel) == ExitCode.Success;
        return areAllBack && failed.Count == 0 && absent.Any(one => one.IsLost);
    }

    private async Task<Absent[]> ListAbsentAsync(Dictionary<string, Job> jobs)
    {
        var present = (await api.ListMachinesAsync(cancel)).Select(machine => machine.Id).ToHashSet();
        var selected = names.Copies.Select(copy => copy.Data).ToHashSet();
        var absent =
            from copy in await api.Data.ListDataAsync(withSizes: false, cancel)
            where copy.State == DataCopy.Current && !present.Contains(copy.MachineId) && selected.Contains(copy.Data)
            from job in copy.Users.Select(user => jobs.GetValueOrDefault(user.Unit)).OfType<Job>()
            where IsKeeper(job, DataPlace.Parse(copy.Data))
            let machine = FormerDisk.MachineOf(copy.MachineId)
            select new Absent(job, machine, IsLost: named.Length == 0 ? copy.IsLost : named.Contains(machine));
        return [.. absent.DistinctBy(one => one.Job.Name)];

        // A unit stays on record for a directory that its file no longer names.
        static bool IsKeeper(Job job, DataPlace place) => DataView.PlacesOf(job).Contains(place) && DataView.RoleOf(job, place) switch
        {
            DataRole.Command => job.Application.Backup is not null,
            var role => role == DataRole.Owner,
        };
    }

    private async Task<bool> TryAsync(DataRequest request)
    {
        try
        {
            await new DataRuns(api, context, names, cancel).RunAsync(request);
            return true;
        }
        catch (FleetApiException failure)
        {
            await context.Error.WriteLineAsync($"Error restoring {request.Unit}: {failure.Message}\n{failure.Advice}".TrimEnd());
            return false;
        }
    }

    private async Task TellReplicasAsync(Absent[] replicas)
    {
        foreach (string name in replicas.Select(one => one.Job.Name))
        {
            await context.Out.WriteLineAsync(
                $"{name} is a replica, and needs no restore. When a further machine has joined: {Hint.Line("data use --empty", name)}");
        }
    }

    private async Task TellRestAsync(Absent[] rest)
    {
        foreach (var job in rest.Where(one => one.IsLost && one.Job.Application.Backup is null).Select(one => one.Job))
        {
            // A follower must give up its data first, but can start only after its peer.
            string command = Hint.Line("data use --empty", job.Requirements.Peers.IsEmpty ? null : "--no-block", job.Name);
            await context.Out.WriteLineAsync($"{job.Name} has no backups, and so no snapshot. To start it without its data: {command}");
        }

        foreach (var units in rest.Where(one => !one.IsLost).GroupBy(one => one.Machine, one => one.Job.Name))
        {
            await context.Error.WriteLineAsync(
                $"{Legend(units.Key)} has the data of {string.Join(", ", units)}, and may come back. "
                + $"If it is switched off for good: {Hint.Line("data restore --lost --force", units.Key)}");
        }
    }

    private string Legend(string machineId) => names.Legend(machineId, isFull: false);

    /// <summary>A unit whose current copy is out of reach.</summary>
    /// <param name="IsLost">The command counts that machine as lost.</param>
    private sealed record Absent(Job Job, string Machine, bool IsLost);
}
