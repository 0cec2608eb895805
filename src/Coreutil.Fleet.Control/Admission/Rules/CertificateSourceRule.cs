using System.Net;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A new or changed file has an <c>https</c> address only if something can provide its certificate.</summary>
internal sealed class CertificateSourceRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        if (outcome.Proposal.Kind == ProposalKind.FilesOnly)
        {
            return [];
        }

        return
            from job in outcome.Changed
            from route in SecureRoutesOf(job)
            where !CanBeOrdered(route.Host, outcome.Proposal.Before) && !HasOwnCertificate(route.Host, outcome)
            select Violation.OfChangedFile(job, Describe(job, route));
    }

    private static IEnumerable<Route> SecureRoutesOf(Job job) =>
        job.Application.Routes.Concat(job.Application.Site.Redirects).Where(route => route.IsSecure);

    /// <summary>The ingress that has ordered a stored certificate may be away for a while.</summary>
    private static bool CanBeOrdered(string host, RegistrySnapshot before) => before.Secrets.ContainsKey(CertificateRules.SecretOf(host))
        || (!IPAddress.IsValid(host) && before.Machines.Values.Any(machine => machine.Ingress is { HasAcme: true }));

    /// <summary>One certificate serves all routes of a host, also those of other units.</summary>
    private static bool HasOwnCertificate(string host, Outcome outcome) => outcome.Units.Values
        .Any(job => job.Application.RouteCertificate is not null && SecureRoutesOf(job).Any(route => route.Host == host));

    private static string Describe(Job job, Route route)
    {
        string plain = job.Application.Routes.Contains(route) ? $"Route={route with { IsSecure = false }}" : "Route=http://…";
        string order = IPAddress.IsValid(route.Host) ? "name a host in place of the address" : "give an ingress --acme-email";
        return $"{job.Service}: nothing can provide a certificate for {route}, so browsers would refuse it: {order}, "
            + $"add RouteCertificate=SECRET with your own, or write {plain}";
    }
}
