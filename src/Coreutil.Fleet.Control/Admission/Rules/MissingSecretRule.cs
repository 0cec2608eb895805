using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>
/// A deployment has the secrets of its routes and logins. Its units would start without them: a machine that has a download asks
/// for no login, so that fault would show only in a failover.
/// </summary>
internal sealed class MissingSecretRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        if (outcome.Proposal.Kind != ProposalKind.Deployment)
        {
            return [];
        }

        // A template's login may have %i, so its instances are judged in its place.
        return
            from job in outcome.Changed
            let logins = UnitName.IsTemplate(job.Name) ? [] : ListNeededLogins(job.Application, outcome.Proposal)
            from secret in job.Application.RouteSecrets.Concat(logins)
            where outcome.Proposal.Before.CurrentSecret(secret) is null
            select new Violation(secret, $"{job.Name}: {SecretVersion.WhyMissing(secret)}", job.Name) { Weight = Weight.Always };
    }

    /// <summary>A rollback needs no login for an image or a download of which a present member has a copy.</summary>
    private static IEnumerable<string> ListNeededLogins(ApplicationSettings unit, Proposal proposal)
    {
        bool usesCopies = proposal.IsRollback && Origin.Of(unit).All(HasCopy);
        return unit.Logins.Where(login => !usesCopies || login == unit.Backup?.Secret);

        bool HasCopy(Origin origin) => proposal.Before.ListPresentCopies().Any(copy => copy.Origin == origin.Key && copy.Files is not []);
    }
}
