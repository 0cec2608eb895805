using Coreutil.Cluster.Join;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;

namespace Coreutil.Cluster.Setup;

/// <summary>Tries the settings for an external etcd before they are saved, so that a wrong option leaves the machine as it was.</summary>
internal static class ExternalStore
{
    /// <param name="hasData">The built-in etcd of this machine has data.</param>
    /// <exception cref="SetupException">The etcd cannot be used.</exception>
    public static async Task CheckAsync(
        ClusterDirectory cluster, EtcdChoices choices, bool hasData, string prefix, CancellationToken cancel)
    {
        if (choices.Over(cluster.Etcd) is not { } etcd)
        {
            return;
        }

        if (cluster.Etcd is null && (cluster.JoinedCluster is not null || (hasData && cluster.Address is not null)))
        {
            throw new SetupException(
                "this machine belongs to a cluster with built-in members: docs/guides/move-registry.md tells how to move its fleet");
        }

        var roster = await TryAsync(etcd, prefix, cancel);
        string? own = cluster.Roster?.Own.Key;
        if (cluster.JoinedCluster is null && roster.Members.FirstOrDefault(member => member.Key != own) is { } other)
        {
            throw new SetupException($"{etcd.Urls} has a cluster already: run 'coreutil setup invite' on a member such as {other.Address}");
        }
    }

    /// <summary>Reads the roster with these settings, and writes a short-lived key.</summary>
    /// <exception cref="SetupException">The etcd cannot be used.</exception>
    public static async Task<Roster> TryAsync(ExternalEtcd etcd, string prefix, CancellationToken cancel)
    {
        var staged = Directory.CreateTempSubdirectory("coreutil-etcd");
        try
        {
            ExternalEtcd.Save(etcd, staged.FullName);
            using var http = new EtcdHttpClient(etcd.OptionsIn(staged.FullName));
            var paths = new RegistryKeys(prefix);
            var keys = new RegistryHome(http, paths, ApiVersion.V3, TimeProvider.System).Keys(isMember: false);
            var roster = await new RosterStore(keys, paths).ReadAsync(cancel);
            await keys.SetAsync(paths.Trial, "true", new(Ttl: TimeSpan.FromSeconds(10)), cancel);
            return roster;
        }
        catch (TlsFilesException unusable)
        {
            string reason = unusable.InnerException?.Message ?? unusable.Message;
            throw new SetupException($"--etcd-ca-file, --etcd-cert-file and --etcd-key-file need usable PEM files: {reason}", unusable);
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            string reason = Explain(failure, etcd, prefix);
            throw new SetupException($"cannot use {etcd.Urls} with {etcd.DescribeCredentials()}: {reason}", failure);
        }
        finally
        {
            staged.Delete(recursive: true);
        }
    }

    private static string Explain(Exception failure, ExternalEtcd etcd, string prefix) => failure switch
    {
        EtcdUnavailableException when etcd.Urls.Contains("https:", StringComparison.Ordinal) =>
            $"{failure.Message}; check the URLs, --etcd-ca-file, and whether etcd demands --etcd-cert-file",
        EtcdUnavailableException => $"{failure.Message}; check the URLs, and whether they need https",
        RegistryConflictException => $"{failure.Message}; setup needs the client port of etcd 3.4 or later, and uses its API v3",
        _ => $"{failure.Message}; check --etcd-user and its password, and its right to read and write below {prefix}",
    };
}
