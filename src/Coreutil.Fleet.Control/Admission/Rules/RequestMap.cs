using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>Says which unit would get a request, as an ingress chooses it. A route stands for the request to its own address.</summary>
internal sealed class RequestMap(IEnumerable<Job> jobs)
{
    // Of several files with one address, that with a password counts.
    private readonly ILookup<string, Owner> _byHost = jobs.Where(job => !job.IsExtra)
        .SelectMany(job => job.Application.Routes, (job, route) => new Owner(job, route))
        .OrderBy(owner => !owner.IsProtected)
        .DistinctBy(owner => owner.Route.Address)
        .ToLookup(owner => owner.Route.Host);

    public IEnumerable<Owner> Owners => _byHost.SelectMany(owners => owners);

    /// <summary>A host with routes of its own uses none of its wildcard.</summary>
    public IEnumerable<Owner> OwnersOf(string host) => _byHost[_byHost.Contains(host) ? host : $"*.{host.Split('.', 2)[^1]}"];

    public IEnumerable<Owner> OwnedBy(string service) => Owners.Where(owner => owner.Job.Service == service);

    public Owner? Find(Route request) =>
            OwnersOf(request.Host).Where(owner => owner.Covers(request)).MaxBy(owner => owner.Route.Prefix.Length);

    public sealed record Owner(Job Job, Route Route)
    {
        public bool IsProtected => Job.Application.Site.Password is not null;

        public bool Covers(Route request) => $"{request.Prefix}/".StartsWith($"{Route.Prefix}/", StringComparison.Ordinal);
    }
}
