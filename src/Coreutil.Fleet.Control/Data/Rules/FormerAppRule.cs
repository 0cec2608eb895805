using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>
/// The data of an application stays its own after its units are destroyed. The same file without <c>--app</c> is refused. Any other unit
/// gets a note, because that is the way to hand data over.
/// </summary>
internal sealed class FormerAppRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        foreach (var job in outcome.Changed.Where(job => AppDataRule.IsJudged(job, outcome.Proposal)))
        {
            foreach (var claim in DataClaim.Of(job).Where(claim => !outcome.HasUsed(job, claim)))
            {
                foreach (var use in outcome.UsesOf(claim).Where(use => use.App is not null && use.App != job.App))
                {
                    if (!outcome.Units.ContainsKey(use.Unit) && !Serves(job, claim, use.App, outcome))
                    {
                        yield return Describe(job, claim, use.Unit, use.App!);
                    }
                }

                if (FindOutsider(job, claim, outcome) is { } outsider)
                {
                    string text = $"{job.Name}: {claim} has the data of the destroyed {outsider}, and the unit will use it";
                    yield return new(job.Name, text) { Weight = Weight.Note };
                }
            }
        }
    }

    /// <summary>True for a command, such as a dump, on data that the application still has under another unit's name.</summary>
    private static bool Serves(Job job, DataClaim claim, string? app, Outcome outcome) =>
        job.Requirements.IsOneTime && outcome.FindSharing(job, claim).Any(use => use.Job.App == app);

    /// <summary>The prefix of an application can give a volume the name that a destroyed unit without an application has used.</summary>
    private static string? FindOutsider(Job job, DataClaim claim, Outcome outcome)
    {
        if (job.App is null || claim.Data?.Kind != DataKind.Volume)
        {
            return null;
        }

        var uses = outcome.UsesOf(claim).Where(use => use.Unit.Length > 0).ToList();
        bool isLeft = uses.TrueForAll(use => use.App is null && !outcome.Proposal.Before.Jobs.ContainsKey(use.Unit));
        return isLeft ? uses.FirstOrDefault()?.Unit : null;
    }

    private static Violation Describe(Job job, DataClaim claim, string user, string app)
    {
        string key = $"{job.Name} {claim.Place}";
        string cause = $"{job.Name}: {claim} has the data of the application {app}";
        if (job.App is null && Instance.ServiceOf(user) == $"{app}-{job.Service}")
        {
            return new(key, $"{cause}: add --app {app}, or give the file another name to take the data over", job.Name);
        }

        return new(key, $"{cause}, and the unit will use it") { Weight = Weight.Note };
    }
}
