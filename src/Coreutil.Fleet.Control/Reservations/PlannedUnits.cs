using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Reservations;

/// <summary>Judges a command for single units against the two states that a deployment can end in: done and restored.</summary>
internal static class PlannedUnits
{
    /// <summary>False also if the present state refuses the command, because no wait is needed to say so.</summary>
    public static bool IsHarmed(Deployment deployment, Proposal proposal, ClusterState state)
    {
        var steps = deployment.Plan.Steps.Where(step => step.Machine is null).ToLookup(step => step.Unit);
        bool isHarmed = proposal.Changed.Any(job => ReplacesFile(job) || JoinsPruned(job))
            || Collides(isDone: true)
            || Collides(isDone: false);
        return isHarmed && AdmissionRules.Judge(proposal).Refusal is null;

        // The plan does not know such an instance, so it would stay, and keep the route or the data from the successor.
        bool JoinsPruned(Job job) => !state.Jobs.ContainsKey(job.Name) && deployment.Plan.Removals.Any(one => one.Unit == job.Service);

        bool ReplacesFile(Job job)
        {
            string hash = SecretPins.Apply(job.Name, job.Unit, proposal.Before.CurrentSecret).Hash;
            bool isNew = job.Unit != state.Jobs.GetValueOrDefault(job.Name)?.Unit;
            return isNew && steps[job.Name].Any(step => hash != step.From && hash != step.To);
        }

        bool Collides(bool isDone)
        {
            var later = proposal with { Before = proposal.Before with { Jobs = End(deployment.Plan, state, isDone).Jobs } };
            return AdmissionRules.Judge(later).Refusal is not null || LosesRoom(deployment.Plan, proposal, state, isDone);
        }
    }

    /// <summary>True if the deployment's units would lack memory beside those of the proposal.</summary>
    public static bool LosesRoom(Deployment deployment, Proposal proposal, ClusterState state) =>
        LosesRoom(deployment.Plan, proposal, state, isDone: true);

    private static bool LosesRoom(DeployPlan plan, Proposal proposal, ClusterState state, bool isDone)
    {
        if (proposal.Changed.All(job => job.Requirements.Resources.Reserved == 0))
        {
            return false;
        }

        var own = plan.Steps.Select(step => step.Unit).ToHashSet();
        var ended = End(plan, state, isDone);
        var placed = Forecast.Settle(state with { Jobs = proposal.UnitsAfter });
        var endedBeside = End(plan, placed, isDone);
        bool losesPlace = Forecast.FindLoss(placed, endedBeside) is not null && Forecast.FindLoss(state, ended) is null;
        return losesPlace || CountUnplaced(endedBeside) > CountUnplaced(ended);

        int CountUnplaced(ClusterState one) => Forecast.Settle(one).Jobs.Values.Count(job => job.NeedsMachine && own.Contains(job.Name));
    }

    /// <summary>Returns the cluster with the new or with the old files of a plan.</summary>
    private static ClusterState End(DeployPlan plan, ClusterState state, bool isDone)
    {
        var jobs = state.Jobs.ToBuilder();
        foreach (var step in plan.Steps.Where(step => step.Machine is null))
        {
            if (state.FindFile(isDone ? step.To : step.From ?? step.To) is { } file)
            {
                var present = jobs.GetValueOrDefault(step.Unit);
                jobs[step.Unit] = present?.With(file) ?? Job.Deployed(step.Unit, file, step.Target) with { App = plan.App };
            }
        }

        return state with { Jobs = jobs.ToImmutable() };
    }
}
