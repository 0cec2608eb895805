using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Entry;

/// <summary>Refuses the options that do not fit what a machine is, or what its invitation will make it.</summary>
internal static class RoleRule
{
    /// <exception cref="JoinException">An option does not fit.</exception>
    public static void Check(Offer role, bool enablesV3, bool hasIngress, PortChoices ports)
    {
        if (ports.IsGiven && role.IsWorker)
        {
            throw new JoinException("a worker follows the cluster's --private-ports: give that to a member, and leave it out here");
        }

        if (enablesV3 && !role.HasMember)
        {
            throw new JoinException("--enable-v3 is for the built-in etcd, of which this machine is no member: leave it out here");
        }

        if (hasIngress && role.IsWorker)
        {
            throw new JoinException(IngressConfig.NotOnWorker);
        }
    }

    /// <summary>The members ignore what a worker with a token says of itself, so its user must not believe that it counts.</summary>
    /// <exception cref="JoinException">The token does not give this metadata.</exception>
    public static void CheckMetadata(Offer role, string? metadata)
    {
        if (role.Grant is { } grant && FleetConfigReader.ParseMetadata(metadata ?? "").Except(grant.ReadMetadata()).Any())
        {
            throw new JoinException(
                "the token fixes the metadata of this worker, because metadata attracts units: leave out --metadata here, "
                + $"or join with a token that was created with --metadata {ShellWord.QuoteIfNeeded(metadata!)}");
        }
    }
}
