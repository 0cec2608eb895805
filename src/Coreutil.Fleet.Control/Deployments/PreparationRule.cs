using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>Decides which unit needs a <see cref="Preparation"/>, and reads the answers of the machines.</summary>
internal static class PreparationRule
{
    /// <summary>Returns null if the unit needs nothing, or if the machine has no agent that would answer.</summary>
    public static Preparation? Of(Job job, string? machineId, ClusterState state, string purpose, string attempt)
    {
        if (machineId is null || !state.HasAgent(machineId) || !state.Machines[machineId].IsNative)
        {
            return null;
        }

        bool isNeeded = job.Application.HasSupplies && !job.HasRun;
        return isNeeded ? new(job.Name, job.Version.On(machineId), machineId, purpose, attempt) : null;
    }

    /// <summary>Returns the worst answer so far, or null if all machines are ready.</summary>
    public static WaitReason? FindMissing(IEnumerable<Preparation> preparations, ClusterState state) =>
        preparations.Select(one => FindMissing(one, state)).OfType<WaitReason>().MaxBy(missing => (missing.IsFinal, missing.HasFailed));

    private static WaitReason? FindMissing(Preparation order, ClusterState state)
    {
        var (unit, machineId) = (order.Unit, order.Machine);
        var note = state.SupplyNotes.GetValueOrDefault(order.Name)?.GetValueOrDefault(machineId);
        if (note?.Hash != order.Ticket)
        {
            note = new(order.Ticket, "waits for its downloads and secrets", IsFinal: false);
        }

        var reason = new OperationReason(ReasonCode.NotPrepared, $"{unit} {note.Text} (on Machine({machineId}))", unit, machineId);
        return note.IsReady ? null : new(reason, note.HasFailed, note.IsFinal);
    }
}
