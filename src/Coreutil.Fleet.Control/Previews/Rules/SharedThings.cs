using Coreutil.Fleet.Admission.Rules;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Previews.Rules;

/// <summary>Finds the hosts, services, keys and secrets that units of previews have in common with permanent units.</summary>
internal static class SharedThings
{
    public static IEnumerable<Sharing> Find(Job[] borrowers, Job[] owners)
    {
        if (borrowers.Length == 0 || owners.Length == 0)
        {
            return [];
        }

        return
        [
            .. FindHosts(borrowers, owners), .. FindServices(borrowers, owners), .. FindAnnouncements(borrowers, owners),
            .. FindKeys(borrowers, owners), .. FindSecrets(borrowers, owners), .. SharedDirectories.Find(borrowers, owners),
        ];
    }

    private static IEnumerable<Route> AddressesOf(Job job) => job.Application.Routes.Concat(job.Application.Site.Redirects);

    /// <summary>A host with routes of its own uses none of its wildcard, and otherwise the longest path wins.</summary>
    private static IEnumerable<Sharing> FindHosts(Job[] borrowers, Job[] owners)
    {
        var byHost = owners.SelectMany(AddressesOf, (job, route) => new RequestMap.Owner(job, route)).ToLookup(one => one.Route.Host);
        foreach (var (borrower, route) in borrowers.SelectMany(AddressesOf, (job, route) => (job, route)))
        {
            string wildcard = $"*.{route.Host.Split('.', 2)[^1]}";
            if (byHost[route.Host].FirstOrDefault(one => one.Covers(route)) is { } covering)
            {
                yield return new(borrower, covering.Job, "host", route.Host, $"it takes the visitors of {route.Address}")
                {
                    Harm = Harm.TakesVisitors,
                };
            }
            else if (byHost[route.Host].FirstOrDefault() is { } neighbour)
            {
                yield return new(borrower, neighbour.Job, "host", route.Host, "it gets the cookies of that site's visitors");
            }
            else if (byHost[wildcard].FirstOrDefault() is { } wide)
            {
                yield return new(borrower, wide.Job, "host", wildcard, $"that no longer gets the requests for {route.Host}");
            }
        }
    }

    private static IEnumerable<Sharing> FindServices(Job[] borrowers, Job[] owners)
    {
        var byName = owners.ToLookup(job => UnitName.Prefix(job.Name));
        return
            from borrower in borrowers
            from use in UsesOf(borrower)
            from owner in byName[use.Service].Take(1)
            select new Sharing(borrower, owner, "service", use.Service, use.Risk);

        static IEnumerable<(string Service, string Risk)> UsesOf(Job job) =>
        [
            .. job.Application.Connections.Select(one => (one.Service, "its code and its migrations can change that service's data")),
            .. job.Requirements.Replaces.Select(name => (UnitName.Prefix(name), "it can push that service off its machine")),
            .. job.Requirements.Needs.Concat(job.Requirements.Peers)
                .Select(name => (UnitName.Prefix(name), "it runs beside that service, and can move or stop with it")),
        ];
    }

    /// <summary>A load balancer usually takes all keys of one directory for the instances of one service.</summary>
    private static IEnumerable<Sharing> FindAnnouncements(Job[] borrowers, Job[] owners)
    {
        var byDirectory = owners.ToLookup(DirectoryOf);
        return
            from borrower in borrowers
            let directory = DirectoryOf(borrower)
            where directory is not null
            from owner in byDirectory[directory].Take(1)
            select new Sharing(borrower, owner, "service", directory, "whoever reads these keys of Announce= may send it visitors");
    }

    private static string? DirectoryOf(Job job) => Path.GetDirectoryName(job.Requirements.Service.Key);

    /// <summary>A key beside those of <c>Announce=</c> would count as an instance too.</summary>
    private static IEnumerable<Sharing> FindKeys(Job[] borrowers, Job[] owners)
    {
        return
            from borrower in borrowers
            from key in KeysOf(borrower)
            from owner in owners.Where(one => Uses(one, key)).Take(1)
            select new Sharing(borrower, owner, "key", key, "its code can change what that one keeps in etcd");

        static bool Uses(Job job, string key) => KeysOf(job).Any(own => IsWithin(own, key) || IsWithin(key, own))
            || (DirectoryOf(job) is { } directory && IsWithin(directory, key));

        static bool IsWithin(string key, string prefix) => prefix == "/" || $"{key}/".StartsWith($"{prefix}/", StringComparison.Ordinal);

        static IEnumerable<string> KeysOf(Job job) => new XFleetSection(job.Name, new(UnitText.Read(job.Unit.Text))).All(XFleetTable.Keys);
    }

    /// <summary>The page of <c>RouteErrorPage=</c> is public anyway.</summary>
    private static IEnumerable<Sharing> FindSecrets(Job[] borrowers, Job[] owners)
    {
        var users = owners.SelectMany(job => job.Application.SecretNames, (job, secret) => (Job: job, Secret: secret))
            .ToLookup(use => use.Secret, use => use.Job);
        return
            from borrower in borrowers
            from secret in borrower.Application.SecretNames
            from owner in users[secret].Where(owner => secret != owner.Application.Site.ErrorPage).Take(1)
            let risk = borrower.Application.Credentials.Contains(secret) ? "its code can read and use the value" : "one value opens both"
            select new Sharing(borrower, owner, "secret", secret, risk);
    }
}
