using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>Names a new unit that an application has under its prefix, because the user has probably forgotten <c>--app</c>.</summary>
internal sealed class TwinRule : IAdmissionRule
{
    /// <summary>True if <c>--app</c> would turn the name into that of the other unit, or of another instance of it.</summary>
    public static bool IsTwin(string name, Job other) => other.App is { } app && other.Service == $"{app}-{Instance.ServiceOf(name)}";

    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        var created = outcome.Changed.Where(job => job.App is null && !proposal.Before.Jobs.ContainsKey(job.Name));
        string[] services = [.. created.Where(job => AppDataRule.IsJudged(job, proposal)).Select(job => job.Service).Distinct()];
        if (services.Length == 0 || proposal.Kind == ProposalKind.SingleUnit)
        {
            return [];
        }

        return
            from app in outcome.Units.Values.Select(job => job.App).OfType<string>().Distinct()
            from service in services
            where outcome.Units.GetValueOrDefault($"{app}-{service}")?.App == app
            let text = $"{service} is a new unit beside {app}-{service}, and does not have its data: if you mean that one, add --app {app}"
            select new Violation(service, text) { Weight = Weight.Note };
    }
}
