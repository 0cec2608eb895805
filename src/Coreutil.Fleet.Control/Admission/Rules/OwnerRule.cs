using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A deployment touches no unit of another application. A user who may have forgotten <c>--app</c> gets a note.</summary>
internal sealed class OwnerRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome) => FindForeign(outcome).Concat(FindTwins(outcome));

    private static IEnumerable<Violation> FindTwins(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        var created = outcome.Changed.Where(job => job.App is null && !proposal.Before.Jobs.ContainsKey(job.Name));
        string[] services = [.. created.Where(proposal.ChecksDataOf).Select(job => job.Service).Distinct()];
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

    private static IEnumerable<Violation> FindForeign(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        if (!proposal.IsDeployment)
        {
            yield break;
        }

        var services = outcome.Changed.Select(job => job.Service).Concat(proposal.Removed.Select(Instance.ServiceOf)).ToHashSet();
        var foreign = proposal.Before.Jobs.Values.Where(job => job.App is not null && job.App != proposal.App);
        foreach (var job in foreign.Where(job => services.Contains(job.Service)))
        {
            string advice = proposal.App is null ? $"add --app {job.App}" : "rename the file or the application";
            yield return new(job.Name, $"{job.Name} belongs to the application {job.App}: {advice}", job.Name) { Weight = Weight.Always };
        }
    }
}
