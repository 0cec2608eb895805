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
    public static string Describe(Job job, string line, string other)
    {
        bool areSiblings = DataView.AreSiblings(job.Name, other);
        string tie = areSiblings ? "" : "tie them with MachineOf= in [X-Fleet], or ";

        // Conflicts= alone would divide the clients of the instances among their copies.
        bool wouldSplit = areSiblings && job.Requirements is { IsSticky: true, Service: { EndpointPort: not null, HasPrimary: false } };
        return $"{job.Name} shares {line} with {other}, but each machine has its own: {tie}give each its own, with %i in the name"
            + (wouldSplit ? "" : " or with Conflicts=");
    }

    /// <summary>Continues the advice of a refusal, unless the file has a setting that contradicts <c>Sticky=false</c>.</summary>
    public static string AdviseCache(Job job) => job.Application is { HasBackupLine: false, KeepsImageVolumes: false }
        ? ". For a cache or a network file system, write Sticky=false"
        : "";

    /// <summary>True if each instance uses a path of its own in a common directory.</summary>
    public static bool HasPathOfInstance(Job job, DataClaim claim) =>
        claim.Setting != DataClaim.Volume && job.Unit.Text.Split(' ', '\n').Any(word => IsPathOfInstance(word, claim));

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
                bool hasOwnPath = HasPathOfInstance(job, claim);
                newRivals = newRivals.Where(other => other.Service != job.Service || !hasOwnPath);

                var harmed = newRivals.FirstOrDefault(other => !MayBeMeant(job, other, changed.Contains(other.Name), outcome.Proposal));
                if ((harmed ?? rivals.FirstOrDefault()) is { } rival)
                {
                    var weight = harmed is null ? Weight.Note : Weight.IfNew;
                    string text = rival.Service == job.Service && harmed is null
                        ? $"{job.Name} shares {claim} with {rival.Name}, but each machine has its own: only instances on one machine "
                            + "see the same files, and %i in the name gives each instance its own"
                        : Describe(job, $"{claim}", rival.Name) + (claim.Data!.Kind == DataKind.Volume ? "" : AdviseCache(job));

                    // The two names of a rename may both be loaded, but the start of the second one is a new violation.
                    bool startsBesideOtherName = job.TargetState == TargetState.Launched && renames.Value.Contains((job.Name, rival.Name));
                    yield return new($"{job.Name} {claim.Place} {startsBesideOtherName}", text, job.Name) { Weight = weight };
                }
            }
        }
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

        // Nobody can add a line to the files of a rollback. A single request may lack the unit that ties the two.
        return (proposal.IsRollback && isInSameCommand) || (proposal.Kind == ProposalKind.SingleUnit && job.Service != other.Service);
    }
}
