using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// A deployment runs its jobs before it gives the services their files. A migration would so choose the machine of new data, and the
/// service might not fit there. So the job goes where the service would go now, and the service follows the job's data later.
/// </summary>
internal static class ComingOwners
{
    /// <summary>Returns null if the job's data gets no service in its deployment, or if no machine fits both.</summary>
    /// <param name="fits">Whether the job itself can run on a machine.</param>
    public static MachineState? ChooseFor(Job job, ClusterState state, Board board, Func<MachineState, bool> fits)
    {
        if (Find(job, state) is not [var first, ..] owners)
        {
            return null;
        }

        // Each replica has its own copy, so any of their machines will do.
        if (owners.Any(other => DataView.AreApart(first, other)))
        {
            bool isAnyPlaced = owners.Any(owner => owner.TargetMachine is not null);
            return isAnyPlaced ? null : board.Choose(job.Service, job.Requirements.Resources, one => fits(one) && owners.Any(FitsOn(one)));
        }

        if (owners.Select(owner => owner.TargetMachine).OfType<string>().FirstOrDefault() is { } home)
        {
            return state.Machines.GetValueOrDefault(home) is { } machine && fits(machine) ? machine : null;
        }

        return Schedule.Choose(first, state, board, one => fits(one) && owners.All(FitsOn(one)));

        Func<Job, bool> FitsOn(MachineState machine) => owner => board.On(machine.Id).FindObstacle(owner) is null;
    }

    /// <summary>Returns the sticky services that name the job's data only in the files that they are yet to get.</summary>
    private static Job[] Find(Job job, ClusterState state)
    {
        bool isJobWithData = job.Requirements is { IsOneTime: true, Data.IsEmpty: false };
        if (!isJobWithData || state.DeploymentOf(job.Name) is not { IsRestoring: false } deployment)
        {
            return [];
        }

        var places = DataView.PlacesOf(job);
        return
        [
            .. from step in deployment.Plan.Steps
               where step is { RunsOnce: false, Target: not TargetState.Inactive }
               let present = state.Jobs.GetValueOrDefault(step.Unit)
               where present?.TargetMachine is null || !Owns(present)
               let file = state.FindFile(step.To)
               where file is not null
               let planned = present?.With(file) ?? Job.Deployed(step.Unit, file, step.Target)
               where Owns(planned) && !DataView.AreApart(job, planned)
               select WithoutAbsentPeers(planned),
        ];

        bool Owns(Job other) => DataView.PlacesOf(other)
            .Any(place => DataView.RoleOf(other, place) == DataRole.Owner && places.Any(place.Overlaps));

        Job WithoutAbsentPeers(Job owner)
        {
            var placed = owner.Requirements.Peers.Where(peer => state.Jobs.GetValueOrDefault(peer)?.TargetMachine is not null);
            return owner with { Requirements = owner.Requirements with { Peers = owner.Requirements.Peers.Intersect(placed) } };
        }
    }
}
