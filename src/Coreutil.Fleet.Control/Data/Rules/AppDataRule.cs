using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>No unit shares the directories, volumes or keys of an application by accident.</summary>
internal sealed class AppDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        foreach (var job in outcome.Changed.Where(outcome.Proposal.MayStart))
        {
            foreach (var claim in DataClaim.Of(job))
            {
                // A unit of fleet 1.0 is kept only from the data of a strict unit, which that release did not have.
                var foreign = outcome.FindSharing(job, claim).Where(use => use.Job.App != job.App)
                    .Where(use => outcome.Proposal.ChecksDataOf(job) || (use.Job.Requirements.IsStrict && claim.IsStateDirectoryOrVolume));
                foreach (var (other, taken) in foreign.DistinctBy(use => use.Job.Service))
                {
                    var weight = job.App is null ? WeighOutsider(job, other, taken, outcome) : WeighMember(job, other, claim, outcome);
                    // A global unit, such as a shipper of logs, cannot say by MachineOf= that it shares on purpose.
                    bool isHelper = job.IsGlobal != other.IsGlobal && claim.Data is not null && !claim.ForbidsSecondWriter(job, other);
                    if (weight is not null)
                    {
                        string key = $"{job.Name} {claim.Place} {other.App}";
                        string text = Describe(job, other, claim, outcome);
                        yield return new(key, text, job.Name) { Weight = isHelper ? Weight.Note : weight.Value };
                    }
                }
            }
        }
    }

    /// <summary>True if <c>--app</c> would turn the name into that of the other unit, or of another instance of it.</summary>
    public static bool IsTwin(string name, Job other) => other.App is { } app && other.Service == $"{app}-{Instance.ServiceOf(name)}";

    /// <summary>A unit of an application may go on sharing with a unit outside all applications, such as its backup.</summary>
    private static Weight? WeighMember(Job job, Job other, DataClaim claim, Outcome outcome)
    {
        var present = outcome.Proposal.Before.Jobs.GetValueOrDefault(outcome.PresentNameOf(job));
        bool hadClaim = present is not null && DataClaim.Of(present).Contains(claim);
        if (other.App is null && hadClaim)
        {
            return null;
        }

        bool takesNewData = claim.IsStateDirectoryOrVolume && !outcome.HasUsed(job, claim);
        return outcome.Proposal.IsDeployment || takesNewData ? Weight.IfNew : Weight.Note;
    }

    /// <summary>Returns null if a unit outside all applications shares on purpose.</summary>
    private static Weight? WeighOutsider(Job job, Job other, DataClaim taken, Outcome outcome)
    {
        // A unit that was destroyed or unloaded may return to what it has shared before.
        var weight = outcome.HasUsed(job, taken) ? Weight.Note : Weight.IfNew;
        if (IsTwin(job.Name, other) && taken.Data?.IsLasting != false)
        {
            return weight;
        }

        if (job.Requirements.IsOneTime || outcome.Ties.AreTied(job, other) || WriterRule.NeverMeet(job, other))
        {
            return null;
        }

        return taken.IsDataOf(other) ? weight : Weight.Note;
    }

    private static string Describe(Job job, Job other, DataClaim claim, Outcome outcome)
    {
        string owner = other.App is null ? other.Name : $"{other.Name} of the application {other.App}";
        string cause = $"{job.Name}: {claim} is in use by {owner}";
        if (claim.Data is { IsLasting: false })
        {
            return $"{cause}: add :ro, which also works for a socket, or choose another path";
        }

        if (job.App is not null)
        {
            return outcome.Proposal.FindPreviewOf(job) is null && outcome.HasUsed(job, claim)
                ? $"{cause}, which has taken that data over: first run {Hint.Of("destroy", other.Name)}"
                : $"{cause}: write @APP@ into it, as in {claim.Setting}={WithApp(claim)}";
        }

        if (job.IsGlobal)
        {
            return $"{cause}: if it only reads there, leave out StateDirectory=, or add :ro to the volume";
        }

        string way = IsTwin(job.Name, other) ? $"add --app {other.App}" : $"share it with MachineOf={other.Name}";
        return $"{cause}: {way}, or choose another one";
    }

    private static string WithApp(DataClaim claim) => claim.Setting switch
    {
        DataClaim.Key => $"/@APP@{claim.Path}",
        DataClaim.Volume => claim.Path.Insert(claim.Path.LastIndexOf('/') + 1, "@APP@-"),
        _ => $"@APP@-{claim.Path}",
    };
}
