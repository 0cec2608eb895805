using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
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
            let logins = UnitName.IsTemplate(job.Name) ? [] : job.Application.Logins
            from secret in job.Application.RouteSecrets.Concat(logins)
            where outcome.Proposal.Before.CurrentSecret(secret) is null
            select new Violation(secret, $"{job.Name}: {SecretVersion.WhyMissing(secret)}", job.Name) { Weight = Weight.Always };
    }
}
