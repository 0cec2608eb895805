using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Admission.DataRules;

/// <summary>
/// Sticky services write to the same data only if their files say whether they share it or have one copy each. A command, such as a
/// dump, needs no such setting, because the scheduler brings it to the data.
/// </summary>
internal sealed class SharedDataRule : IAdmissionRule
{
    public static string Describe(string unit, string line, string other) =>
        $"{unit} shares {line} with {other}, but each machine has its own: "
        + (DataView.AreSiblings(unit, other) ? "" : "tie them with MachineOf= in [X-Fleet], or ")
        + "give each its own, with %i in the name or with Conflicts=";

    public static bool IsWriter(Job job) => job is { IsGlobal: false, Requirements: { IsSticky: true, IsOneTime: false } }
        && job.TargetState != TargetState.Inactive;

    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var changed = outcome.Changed.Select(job => job.Name).ToHashSet(StringComparer.Ordinal);
        var renames = new Lazy<HashSet<(string, string)>>(() => [.. FindRenames(outcome.Proposal)]);
        foreach (var job in outcome.Changed.Where(IsWriter))
        {
            foreach (var claim in DataClaim.DataOf(job))
            {
                var rivals = outcome.FindSharing(job, claim).Where(use => use.Claim.Place == claim.Place).Select(use => use.Job)
                    .Where(other => IsWriter(other) && !Outcome.NeverMeet(job, other) && !outcome.AreTied(job, other));

                // A unit that was destroyed or unloaded may return to what it has shared before.
                var newRivals = outcome.HasUsed(job, claim)
                    ? rivals.Where(other => renames.Value.Contains((job.Name, other.Name)) || HasReplaced(other, job, outcome.Proposal))
                    : rivals;
                bool canStayApart = CanInstancesStayApart(job, claim, outcome);
                newRivals = newRivals
                    .Where(other => other.Service != job.Service || (claim.ForbidsSecondWriter(job, other) && !canStayApart));

                var harmed = newRivals.FirstOrDefault(other => !MayBeMeant(job, other, changed.Contains(other.Name), outcome.Proposal));
                if ((harmed ?? rivals.FirstOrDefault()) is { } rival)
                {
                    var weight = harmed is null ? Weight.Warning : Weight.IfNew;
                    string text = rival.Service == job.Service && harmed is null
                        ? $"{job.Name} shares {claim} with {rival.Name}, but each machine has its own: only instances on one machine "
                            + "see the same files, and %i in the name gives each instance its own"
                        : Describe(job.Name, $"{claim}", rival.Name);

                    // The two names of a rename may both be loaded, but the start of the second one is a new violation.
                    bool startsBesideOtherName = job.TargetState == TargetState.Launched && renames.Value.Contains((job.Name, rival.Name));
                    yield return new($"{job.Name} {claim.Place} {startsBesideOtherName}", text, job.Name) { Weight = weight };
                }
            }
        }
    }

    /// <summary>
    /// True if the instances of a template neither mix nor split the data of a common state directory, so that earlier releases ran them
    /// well: each uses a path of its own in it, or each gets a machine of its own, and no <c>Port=</c> divides the clients among them.
    /// </summary>
    private static bool CanInstancesStayApart(Job job, DataClaim claim, Outcome outcome)
    {
        if (claim.Setting == DataClaim.Volume)
        {
            return false;
        }

        if (job.Unit.Text.Split(' ', '\n').Any(word => IsPathOfInstance(word, claim)))
        {
            return true;
        }

        var (before, needs) = (outcome.Proposal.Before, job.Requirements);
        int machines = before.Machines.Values
            .Count(machine => !before.Drained.Contains(machine.Id) && needs.FirstUnmetMetadata(machine.Metadata) is null);
        var siblings = outcome.FindSharing(job, claim).Where(use => use.Job.Service == job.Service);
        bool hasEnoughMachines = outcome.Proposal.Kind == ProposalKind.FilesOnly || siblings.Take(machines).Count() < machines;
        return hasEnoughMachines && needs.Service.EndpointPort is null;
    }

    private static bool IsPathOfInstance(string word, DataClaim claim)
    {
        string[] parts = word.Split([$"/{claim.Path}/", "STATE_DIRECTORY"], count: 2, StringSplitOptions.None);
        return parts is [_, var below]
            && (below.Contains("%i", StringComparison.OrdinalIgnoreCase) || below.Contains("%n", StringComparison.OrdinalIgnoreCase));
    }

    /// <summary>Returns both names of each earlier rename, in both orders. Those units have had the data only in turn.</summary>
    private static IEnumerable<(string, string)> FindRenames(Proposal proposal)
    {
        foreach (var step in proposal.Before.Deployments.Values.SelectMany(deployment => deployment.Plan.Steps))
        {
            if (step.Renames is { } old)
            {
                yield return (old.Unit, step.Unit);
                yield return (step.Unit, old.Unit);
            }
        }
    }

    /// <summary>True after a rename by hand: the old unit is destroyed, and a deployment without its file has made the other.</summary>
    private static bool HasReplaced(Job other, Job old, Proposal proposal)
    {
        if (old.App is null || old.App != other.App || proposal.Before.Jobs.ContainsKey(old.Name))
        {
            return false;
        }

        var creation = proposal.Before.Deployments.Values.Select(one => one.Plan).LastOrDefault(plan => plan.Creates(other.Name));
        return creation?.Files is { } files && !files.ContainsKey(old.Name) && !files.ContainsKey(old.Service);
    }

    private static bool MayBeMeant(Job job, Job other, bool isInSameCommand, Proposal proposal)
    {
        // A user hands data over by stopping one unit and starting another.
        if (other.IsStopped)
        {
            return true;
        }

        // Two files that come together both ask for the data. One file for two instances does not.
        return job.Service != other.Service && (isInSameCommand || proposal.Kind == ProposalKind.SingleUnit);
    }
}
