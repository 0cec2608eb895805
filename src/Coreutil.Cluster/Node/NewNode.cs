using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;

namespace Coreutil.Cluster.Node;

/// <summary>What a node does only when it begins a cluster.</summary>
public static class NewNode
{
    /// <summary>Gives the cluster its ports. Call it before the first start of fleetd, so that no unit comes first.</summary>
    /// <param name="report">Receives a note if this machine cannot filter.</param>
    /// <exception cref="JoinException">The store has not taken the setting.</exception>
    public static async Task ChoosePortsAsync(NodeRequest request, Action<string> report, TimeProvider time, CancellationToken cancel)
    {
        var files = new ClusterDirectory(request.DataDirectory);
        bool isNew = files.Address is null && !NodeRequest.HasRunIn(request.DataDirectory);
        if (!isNew || FirstPorts.OfNode(request.Ports, request.Member.Address) is not { } ports)
        {
            return;
        }

        try
        {
            using var store = new ClusterStore(files, request.Member.RootSocket, time);
            await FirstPorts.WriteIfNewAsync(store, ports, cancel);
            await FirstPorts.NoteObstacleAsync((await store.Roster.ReadAsync(cancel)).PrivatePorts, report, cancel);
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            throw new JoinException($"cannot store the setting of the ports ({failure.Message}): start the node again", failure);
        }
    }
}
