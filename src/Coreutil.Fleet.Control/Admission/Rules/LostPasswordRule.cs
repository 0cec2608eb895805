using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Ingress.Routing;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>Only <c>none</c> takes the password from a route, so neither an old file nor a misspelt setting opens it.</summary>
internal sealed class LostPasswordRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var present = outcome.Proposal.Before.Jobs;
        var replaced = outcome.Changed.Where(job => present.GetValueOrDefault(job.Name)?.Unit != job.Unit);
        foreach (var (job, route) in LostPasswords.Find(present.Values, replaced.Where(job => !job.Application.Site.IsOpenOnPurpose)))
        {
            string text = $"{job.Name}: {route} would lose its password: add RoutePassword= with the secret, or with none to open it";
            yield return new(route.Address, text, job.Name);
        }
    }
}
