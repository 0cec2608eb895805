using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary><c>Connect=</c> reaches a service, and not that of another application by accident.</summary>
internal sealed class ConnectRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        bool isConcerned = proposal.Removed.Count > 0 || outcome.Changed.Any(job => !job.Application.Connections.IsEmpty);
        if (!isConcerned || proposal.Kind is ProposalKind.FilesOnly or ProposalKind.SingleUnit)
        {
            return [];
        }

        var services = outcome.Units.Values.Where(HasPort).ToLookup(job => UnitName.Prefix(job.Name));
        return FindUnreachable(outcome, services).Concat(FindAbandoned(outcome, services));
    }

    private static bool HasPort(Job? job) => job?.Requirements.Service.EndpointPort is not null;

    private static IEnumerable<Violation> FindUnreachable(Outcome outcome, ILookup<string, Job> services) =>
        from job in outcome.Changed
        from connection in job.Application.Connections
        let target = services[connection.Service].FirstOrDefault()
        let reason = WhyUnreachable(target, job.App)
        where reason is not null
        select new Violation($"{job.Service} {connection.Service}", $"{job.Name}: Connect={connection} {reason}", job.Name)
        {
            // A unit that is started alone may come before what it needs, but must not reach the data of another application.
            Weight = outcome.Proposal.IsDeployment || target is not null ? Weight.IfNew : Weight.Note,
        };

    private static IEnumerable<Violation> FindAbandoned(Outcome outcome, ILookup<string, Job> services)
    {
        var removed = outcome.Proposal.Removed.Where(name => HasPort(outcome.Proposal.Before.Jobs.GetValueOrDefault(name)));
        var gone = removed.Select(UnitName.Prefix).Where(service => !services[service].Any(Outcome.CanRun)).ToHashSet();
        return
            from job in outcome.Units.Values
            from connection in job.Application.Connections
            where job.TargetState != TargetState.Inactive && gone.Contains(connection.Service)
            let text = $"{job.Service} has Connect={connection}, which reaches nothing until {connection.Service} runs again"
            select new Violation(text, text) { Weight = Weight.Note };
    }

    private static string? WhyUnreachable(Job? target, string? app)
    {
        if (target is null)
        {
            return "names no service with Port=: deploy that too, or give it Port=auto";
        }

        // An adopted unit has no prefix, so its name is also the short name of a file that this application lacks.
        bool isAccident = app is not null && target.App is { } owner && owner != app
            && !target.Name.StartsWith($"{owner}-", StringComparison.Ordinal);
        return isAccident ? $"would reach the application {target.App}: deploy the file of this one too" : null;
    }
}
