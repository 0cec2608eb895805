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
    public static async Task PrepareAsync(
        ClusterDirectory cluster, EtcdChoices choices, bool hasData, string prefix, CancellationToken cancel)
    {
        if (choices.Over(cluster.Etcd) is not { } etcd)
        {
            return;
        }

        if (cluster.Etcd is null && (cluster.JoinedCluster is not null || (hasData && cluster.Address is not null)))
        {
            throw new SetupException("this machine belongs to a cluster with built-in members: docs/etcd3.md tells how to move its fleet");
        }

        var roster = await TryAsync(etcd, prefix, cancel);
        string? own = cluster.Roster?.Own.Key;
        if (cluster.JoinedCluster is null && roster.Members.FirstOrDefault(member => member.Key != own) is { } other)
        {
            throw new SetupException($"{etcd.Urls} has a cluster already: run 'coreutil setup invite' on a member such as {other.Address}");
        }

        ExternalEtcd.Save(etcd, cluster.EtcdDirectory);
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
            throw new SetupException($"cannot use the files of --etcd-ca-file, --etcd-cert-file and --etcd-key-file: {reason}", unusable);
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            throw new SetupException(
                $"cannot use {etcd.Urls} with {etcd.DescribeCredentials()}: {failure.Message}; "
                + $"fleet needs etcd 3.4 or later, and the right to read and write below {prefix}",
                failure);
        }
        finally
        {
            staged.Delete(recursive: true);
        }
    }
}
