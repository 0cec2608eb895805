using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>
/// Gives a service the desired state of a new cluster when it gains or loses its timer, socket or path: loaded with one, and launched
/// without. A state that a user has set stays. So does one whose change would run a command or take a site down.
/// </summary>
internal static class TriggeredStates
{
    /// <param name="undone">The plan that a rollback undoes, or null.</param>
    public static void AddTo(StepOverrides overrides, DeployScope scope, DeployPlan? undone, RegistrySnapshot snapshot)
    {
        var before = snapshot.Jobs.Values.Where(job => job.Requirements.Triggered is not null).ToLookup(job => job.Requirements.Triggered);
        var after = DeploySteps.FindTriggered(snapshot.Jobs, scope.Files, overrides.Removed);
        var adopted = scope.Adopted.ToHashSet();

        // After a rollback or a failed deployment, the state of these may not fit their triggers.
        var unsettled = AppRecords.Of(snapshot).Values.SelectMany(app => app.Switched).ToHashSet();

        // A rollback returns each service to its former state, whichever triggers stay or come back.
        var former = undone?.Steps.Where(step => step.FromTarget is not null).ToLookup(step => step.Unit, step => step.FromTarget);
        var units = scope.Proposal.UnitsAfter;
        foreach (var job in snapshot.Jobs.Values.Where(IsCandidate))
        {
            bool hasFile = scope.Files.ContainsKey(job.Name) || scope.Files.ContainsKey(job.Service);
            bool hasTrigger = after.Contains(job.Name);
            bool hasChanged = before.Contains(job.Name) != hasTrigger;
            var next = units[job.Name];

            // A command that has lost its trigger earlier is launched when it becomes a service.
            bool endsAsCommand = job.App is not null && !hasTrigger && IsCommand(job) && !IsCommand(next);
            bool isDue = hasFile ? hasChanged || endsAsCommand || unsettled.Contains(job.Id) : hasChanged && hasTrigger;
            var usual = hasTrigger ? TargetState.Loaded : TargetState.Launched;
            var wanted = former is null ? usual : former[job.Name].FirstOrDefault() ?? job.TargetState;
            if (!isDue || job.TargetState == wanted)
            {
                continue;
            }

            if (job.IsStopped || job.IsSetByUser || !job.IsDeployed)
            {
                overrides.Remarks.Add(DescribeKept(job));
            }
            else if (wanted == TargetState.Launched && undone is null && IsCommand(next))
            {
                string start = Hint.Of("start", job.Name);
                overrides.Remarks.Add($"{job.Name} is a command without a timer, socket or path, and does not run until {start}.");
            }
            else if (wanted == TargetState.Loaded && undone is null && !next.Application.Routes.IsEmpty && !IsCommand(next))
            {
                overrides.Remarks.Add($"{job.Name} stays launched beside its timer, socket or path, because it has Route=.");
            }
            else
            {
                overrides.Targets[job.Name] = wanted;
                StopPrunedSockets(overrides, before[job.Name]);
            }
        }

        bool IsCandidate(Job job) => job is { TargetState: not TargetState.Inactive, IsExtra: false }
            && (job.App == scope.App || adopted.Contains(job.Name))
            && UnitName.Suffix(job.Name) == "service" && !overrides.Removed.Contains(job.Name);
    }

    /// <summary>A job does not count, because <c>Once=true</c> asks for its run.</summary>
    private static bool IsCommand(Job job) => job.Requirements.IsOneshot && !job.Application.IsJob;

    /// <summary>A socket is removed only after success, but until it stops it holds the port that its service now opens itself.</summary>
    private static void StopPrunedSockets(StepOverrides overrides, IEnumerable<Job> triggers)
    {
        var pruned = triggers.Where(job => job.TargetState == TargetState.Launched && overrides.Removed.Contains(job.Name));
        foreach (var socket in pruned.Where(job => UnitName.Suffix(job.Name) == "socket"))
        {
            overrides.Targets[socket.Name] = TargetState.Loaded;
        }
    }

    private static string DescribeKept(Job job) => job.TargetState == TargetState.Launched
        ? $"{job.Name} stays launched, because a user has started it. After 'fleetctl stop' only its timer, socket or path starts it."
        : $"{job.Name} does not start, because a user has stopped or only loaded it. 'fleetctl start' starts it.";
}
