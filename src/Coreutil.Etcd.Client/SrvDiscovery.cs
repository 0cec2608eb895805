using System.Collections.Immutable;
using Coreutil.Core.Net;

namespace Coreutil.Etcd.Client;

/// <summary>Finds the client URLs of a cluster by its domain. <c>_etcd-client-ssl._tcp</c> gives URLs with TLS, and <c>_etcd-client._tcp</c> without.</summary>
public static class SrvDiscovery
{
    /// <exception cref="SrvLookupException">Neither name has records.</exception>
    /// <param name="suffix">Follows the name of the service, for a domain with several clusters.</param>
    public static async Task<ImmutableArray<string>> FindAsync(
        SrvResolver resolver, string domain, CancellationToken cancel, string suffix = "")
    {
        var found = ImmutableArray.CreateBuilder<string>();
        var failures = new List<string>();
        foreach (var (service, scheme) in ((string, string)[])[("_etcd-client-ssl", "https"), ("_etcd-client", "http")])
        {
            await AddAsync(resolver, $"{service}{suffix}._tcp.{domain}", scheme, found, failures, cancel);
        }

        return failures.Count < 2 ? found.ToImmutable() : throw new SrvLookupException($"dns lookup errors: {failures[0]} and {failures[1]}");
    }

    private static async Task AddAsync(
        SrvResolver resolver, string name, string scheme, ImmutableArray<string>.Builder found, List<string> failures, CancellationToken cancel)
    {
        try
        {
            var hosts = (await resolver.LookUpAsync(name, cancel)).Where(record => record.HasHost).ToArray();
            found.AddRange(hosts.Select(record => $"{scheme}://{record.Target}:{record.Port}"));
            if (hosts.Length == 0)
            {
                failures.Add($"lookup {name}: the domain says that it has no such service");
            }
        }
        catch (SrvLookupException failure)
        {
            failures.Add(failure.Message);
        }
    }
}
