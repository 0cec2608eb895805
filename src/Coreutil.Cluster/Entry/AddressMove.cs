using Coreutil.Cluster.Join;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Entry;

/// <summary>Tells the cluster the new address of this machine, before the machine changes a file.</summary>
internal static class AddressMove
{
    /// <param name="tellsItself">The machine can register its address after its start, so it needs no member that answers now.</param>
    /// <exception cref="JoinException">The cluster keeps the old address.</exception>
    public static async Task AskAsync(
        ClusterDirectory cluster, ClusterMember wanted, bool daemonsRun, bool tellsItself, CancellationToken cancel)
    {
        if (cluster.Roster is { } known && MayBeCopy(known, daemonsRun) && await HostProbe.ShowsKeyAsync(known.Own, cancel))
        {
            throw new JoinException(
                $"a machine with the same key runs at {known.Own.Address}, so this one is a copy: "
                + "give it another machine ID, and let it join with --force");
        }

        using var members = new MemberCalls(cluster);
        try
        {
            await members.MoveAsync(wanted, daemonsRun, cancel);
        }
        catch (JoinException failure) when (failure.MayPass && !tellsItself)
        {
            throw new JoinException(
                $"the cluster still knows this machine as {cluster.Address}, because no member with a quorum has answered "
                + $"({failure.Message}): if the members have new addresses too, see \"New addresses\" in setup(8)",
                failure);
        }
        catch (JoinException failure) when (failure.MayPass)
        {
            // The start reports it if the cluster does not take the address then.
        }
    }

    /// <summary>The answer at the old address is this machine's own only while it has that address, and its daemons run.</summary>
    internal static bool MayBeCopy(RosterFile known, bool daemonsRun) => !daemonsRun || known.HasLostAddress();
}
