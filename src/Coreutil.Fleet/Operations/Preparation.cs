using System.Text.Json.Serialization;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Operations;

/// <summary>
/// The order that a machine gets the downloads and secrets of a file before the unit stops anywhere. The engine keeps these orders in one
/// key, and copies them to the assignments. The agent answers with a <see cref="SupplyNote"/>.
/// </summary>
/// <param name="Purpose">The kind of the operation, because two of them can wait for the same unit.</param>
/// <param name="Attempt">Differs for each operation, so that a retry neither waits for a pause nor reads an old answer.</param>
public sealed record Preparation(string Unit, string Hash, string Machine, string Purpose, string Attempt)
{
    /// <summary>The name of the answer. No unit has it, because it does not end with a type.</summary>
    [JsonIgnore]
    public string Name => $"{Unit}.{Purpose}";

    /// <summary>Stands for the hash in the answer.</summary>
    [JsonIgnore]
    public string Ticket => $"{Hash}/{Attempt}";

    /// <summary>Returns null if the unit needs nothing, or if the machine has no agent that would answer.</summary>
    internal static Preparation? Of(Job job, string? machineId, ClusterState state, string purpose, string attempt)
    {
        if (machineId is null || !state.HasAgent(machineId) || state.Machines[machineId].Revision < OperationRules.Revision)
        {
            return null;
        }

        bool isNeeded = job.Application.HasSupplies && !job.HasRun;
        return isNeeded ? new(job.Name, job.Version.On(machineId), machineId, purpose, attempt) : null;
    }

    /// <summary>Returns the worst answer so far, or null if all machines are ready.</summary>
    internal static WaitReason? FindMissing(IEnumerable<Preparation> preparations, ClusterState state) =>
        preparations.Select(one => one.FindMissing(state)).OfType<WaitReason>().MaxBy(missing => (missing.IsFinal, missing.HasFailed));

    private WaitReason? FindMissing(ClusterState state)
    {
        var note = state.SupplyNotes.GetValueOrDefault(Name)?.GetValueOrDefault(Machine);
        if (note?.Hash != Ticket)
        {
            note = new(Ticket, "waits for its downloads and secrets", IsFinal: false);
        }

        var reason = new OperationReason(ReasonCode.NotPrepared, $"{Unit} {note.Text} (on Machine({Machine}))", Unit, Machine);
        return note.IsReady ? null : new(reason, note.HasFailed, note.IsFinal);
    }
}
