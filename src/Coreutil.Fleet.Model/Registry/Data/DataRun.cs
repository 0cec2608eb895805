using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Registry.Data;

public enum DataRunKind
{
    Backup,
    Verify,
    Restore,
    Move,
}

/// <param name="Id">Chosen by the client, so that a repeated request begins no second run.</param>
public sealed record DataRequest(string Id, DataRunKind Kind, string Unit)
{
    /// <summary>Null: the newest one.</summary>
    public string? Snapshot { get; init; }

    /// <summary>The unit whose snapshot is restored, if that is another one.</summary>
    public string? Source { get; init; }

    /// <summary>The destination. Null: a restore stays on its machine if it can, and otherwise the scheduler's rules choose.</summary>
    public string? MachineId { get; init; }

    /// <summary>For a move without a destination: the machines that the data must leave.</summary>
    public string[] Leave { get => field ?? []; init; }

    /// <summary>A backup accepts the present files, a restore passes over a silent machine, and a move may leave files behind.</summary>
    public bool IsForced { get; init; }

    /// <summary>Refuses unknown files at the destination even if <see cref="IsForced"/>, which then only passes a machine.</summary>
    public bool KeepsUnknownFiles { get; init; }

    public bool IsDryRun { get; init; }

    public DataOptions Options { get => field ?? DataOptions.None; init; }

    /// <summary>The command of fleetctl that makes such a request.</summary>
    [JsonIgnore]
    public string Verb => Options.Path is null ? $"data {Kind.ToString().ToLowerInvariant()}" : "data restore --path";

    [JsonIgnore]
    public string Title => Hint.Of(Verb, Unit);

    [JsonIgnore]
    public bool StopsUnits => Kind is DataRunKind.Restore or DataRunKind.Move;

    /// <summary>True if the run of the other request does what this one asks. A backup must begin after its request.</summary>
    public bool Continues(DataRequest other) => Kind != DataRunKind.Backup
        && Leave.All(other.Leave.Contains) && Options == other.Options
        && (Kind, Snapshot, Source, MachineId, IsForced) == (other.Kind, other.Snapshot, other.Source, other.MachineId, other.IsForced);
}

/// <param name="Id">Differs for each step of each run.</param>
/// <param name="Data">The <see cref="DataPlace.Key"/> of each volume and directory.</param>
public sealed record DataStep(string Id, DataAction Action, string Unit, string Machine, string[] Data)
{
    /// <summary>The machine's answer, once the step is done.</summary>
    public DataResult? Result { get; init; }

    /// <inheritdoc cref="DataTask.Since"/>
    public DateTimeOffset? Since { get; init; }
}

/// <summary>One backup, verification, restore or move. A move that has nothing to do has no steps.</summary>
/// <param name="Units">The units that pause, stop or move together.</param>
/// <param name="From">The machine or former disk with the current copy. Null if the unit has never had one.</param>
public sealed record DataRun(DataRequest Request, DateTimeOffset Time, string[] Units, string To, DataStep[] Steps, string? From = null)
{
    /// <summary>The number of finished steps.</summary>
    public int Done { get; init; }

    /// <summary>The units that must be healthy in the end.</summary>
    public string[] Healthy { get => field ?? []; init; }

    public bool IsOver { get; init; }

    public string? Error { get; init; }

    [JsonIgnore]
    public DataStep Current => Steps[Done];

    [JsonIgnore]
    public bool StopsUnits => Request.StopsUnits;

    [JsonIgnore]
    public string Title => Request.Title;

    [JsonIgnore]
    public bool IsWhole => (uint)Done <= Steps.Length && !Steps.Contains(null) && !Units.Concat(Healthy).Contains(null);

    public bool HasReached(DataAction action) => Steps.Take(Done + 1).Any(step => step.Action == action);

    /// <summary>
    /// True if the machine must not load the unit now. That includes units which have come since the plan and name the data, because
    /// what they write after the final backup would be lost.
    /// </summary>
    public bool Holds(Job job, string machineId)
    {
        if (job.IsGlobal || !HasReached(DataAction.Stop) || HasReached(DataAction.Start))
        {
            return false;
        }

        var places = Steps.SelectMany(step => step.Data).Select(DataPlace.Parse);
        bool isBeside = machineId == From || machineId == To;
        return Units.Contains(job.Name) || (isBeside && job.Requirements.Data.Any(data => places.Any(data.Place.Overlaps)));
    }
}
