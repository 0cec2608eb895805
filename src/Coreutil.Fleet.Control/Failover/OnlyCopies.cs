using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Failover;

/// <summary>Finds the images and downloads that would have to come from their origin after the loss of a machine.</summary>
internal sealed class OnlyCopies(RegistrySnapshot snapshot)
{
    private ILookup<string, OriginCopy> Copies => field ??= snapshot.ListPresentCopies().ToLookup(copy => copy.Origin);

    /// <summary>The units that have each origin on their machine.</summary>
    private ILookup<string, Job> Users => field ??= snapshot.Jobs.Values
        .Where(job => job.Application.HasDownloads && !job.HasRun && snapshot.CurrentStateOf(job) != TargetState.Inactive)
        .SelectMany(job => Origin.Of(job.Application), (job, origin) => (origin.Key, Job: job))
        .ToLookup(use => use.Key, use => use.Job);

    /// <summary>Like <see cref="Describe"/>, for all machines that could take the unit. Without any, a second copy is of no use.</summary>
    public string? DescribeForAny(Job job)
    {
        // Nothing moves after the loss of the only member.
        bool isOnOnlyMember = snapshot.Machines.Values.Where(one => one.IsMember).ToArray() is [var only] && only.Id == job.TargetMachine;
        MachineState[] takers = [.. snapshot.Machines.Values.Where(CouldTake)];
        return takers is [] || isOnOnlyMember ? null : Describe(job, takers);

        bool CouldTake(MachineState machine) => machine.Id != job.TargetMachine && job.Requirements.IsMetBy(machine.Id)
            && !Placement.ChoosesOthers(job, machine) && Placement.FindLackOfEngine(job.Application.Container, machine) is null;
    }

    /// <summary>Says what only the unit's machine has, and why. Returns null if the takers can get all from the cluster.</summary>
    public string? Describe(Job job, params MachineState[] takers)
    {
        string home = job.TargetMachine!;
        foreach (var origin in Origin.Of(job.Application))
        {
            // A unit that cannot get its files moves on to a machine where another unit has them.
            bool runsElsewhere = Users[origin.Key].Any(user => user.TargetMachine != home);
            OriginCopy[] others = [.. Copies[origin.Key].Where(copy => copy.Machine != home && copy.Files is not [])];
            if (!runsElsewhere && !takers.Any(taker => others.Any(copy => MayUse(taker, copy))))
            {
                string reason = others is [] ? WhyNone(job, origin) : "the members' copy is not for that processor or that worker's token";
                return $"{snapshot.NameOf(home)} has the only copy of {origin} ({reason})";
            }
        }

        return null;

        bool MayUse(MachineState taker, OriginCopy copy) => copy.Serves(taker.Architecture) && taker.Grant?.Names(job.App) != false;
    }

    private string WhyNone(Job job, Origin origin)
    {
        if (!snapshot.Machines.Values.Any(machine => machine.IsMember))
        {
            return "only the members of 'coreutil setup' or 'coreutil node' keep copies";
        }

        if (snapshot.IsOfPreview(job))
        {
            return "the members keep none for a preview";
        }

        // The unit's own machine fails before the others, which then only report that the origin is gone.
        var failed = Copies[origin.Key].Where(copy => copy.Failure is not null).MaxBy(copy => copy.Machine == job.TargetMachine);
        return failed is null ? "no other member has copied it yet" : $"on {snapshot.NameOf(failed.Machine)}, {failed.Failure}";
    }
}
