using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>Refuses a unit that <see cref="WriterRule"/> would leave waiting, and notes other sharing by sticky services.</summary>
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

    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var rule = new WriterRule(outcome.Proposal.Before.Data, outcome.Ties, outcome.Proposal.Renamed.GetValueOrDefault);
        foreach (var job in outcome.Changed.Where(WriterRule.IsWriter))
        {
            foreach (var claim in DataClaim.DataOf(job))
            {
                var users = outcome.FindSharing(job, claim).Select(use => use.Job);
                if (rule.FindExcluding(job, claim.Data!, users) is { } excluding && !MayBeTiedLater(job, excluding, claim, outcome))
                {
                    yield return new($"{job.Name} {claim.Place}", DescribeRefusal(job, claim, excluding, outcome), job.Name);
                }
                else if ((rule.FindSharers(job, claim.Data!, users).FirstOrDefault() ?? FindStopped(job, claim, users, rule)) is { } other)
                {
                    yield return new($"{job.Name} {claim.Place} note", DescribeNote(job, claim, other), job.Name) { Weight = Weight.Note };
                }
            }
        }
    }

    /// <summary>A single request may lack the unit that ties the two. The engine lets the job wait until that comes.</summary>
    private static bool MayBeTiedLater(Job job, Job other, DataClaim claim, Outcome outcome) =>
        outcome.Proposal.Kind == ProposalKind.SingleUnit && job.Service != other.Service && !outcome.HasUsed(job, claim);

    /// <summary>A user hands data over by stopping one unit and starting another.</summary>
    private static Job? FindStopped(Job job, DataClaim claim, IEnumerable<Job> users, WriterRule rule) => users
        .Where(other => other.IsStopped && DataView.RoleOf(other, claim.Data!) == DataRole.Owner)
        .FirstOrDefault(other => rule.AreUnrelated(job, other));

    private static string DescribeRefusal(Job job, DataClaim claim, Job writer, Outcome outcome)
    {
        if (outcome.HasUsed(job, claim) && !outcome.Changed.Contains(writer))
        {
            return $"{job.Name} shares {claim} with {writer.Name}, which has taken that data over: "
                + $"first run {Hint.Of("stop", writer.Name)}, or tie them with MachineOf= in [X-Fleet]";
        }

        return Describe(job, $"{claim}", writer.Name) + (claim.Data!.Kind == DataKind.Volume ? "" : AdviseCache(job));
    }

    private static string DescribeNote(Job job, DataClaim claim, Job other)
    {
        string cause = $"{job.Name} shares {claim} with {other.Name}";
        if (other.Service == job.Service)
        {
            return $"{cause}, but each machine has its own: only instances on one machine see the same files, "
                + "and %i in the name gives each instance its own";
        }

        return other.IsStopped ? $"{cause}, and takes that data over while the other is stopped" : Describe(job, $"{claim}", other.Name);
    }
}
