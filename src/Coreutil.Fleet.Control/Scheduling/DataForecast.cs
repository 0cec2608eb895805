using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <param name="Text">Continues a sentence that begins with the unit's name.</param>
/// <param name="IsWaiting">The unit does not start.</param>
public sealed record DataNotice(string Unit, string Text, bool IsWaiting)
{
    /// <summary>The service that has the same data on another machine. A command for that service prints the notice too.</summary>
    public string? Owner { get; init; }

    /// <inheritdoc cref="DataWait.Keeper"/>
    [JsonIgnore]
    public string? Keeper { get; init; }

    /// <summary>The text without its advice.</summary>
    [JsonIgnore]
    public string Cause { get; init; } = Text;
}

/// <summary>Finds the wanted units that lack their data, or will lack it once they are placed.</summary>
internal static class DataForecast
{
    /// <summary>A command asks right after its change, so the answer must not depend on whether the engine has acted yet.</summary>
    public static DataNotice[] Of(ClusterState state)
    {
        if (state.Data.IsEmpty)
        {
            return [];
        }

        state = DataWriters.AfterStops(state);
        if (state.Jobs.Values.Any(job => IsUnsettled(job, state)))
        {
            var decisions = Schedule.Decide(state);
            var recording = new DataRecording(state.With(decisions), now: default);
            recording.Follow([.. decisions.Select(decision => decision.UnitName)]);
            state = recording.State;
        }

        var board = new Lazy<Board>(() => new(state));
        var wanted = state.Jobs.Values.Where(job => !job.IsGlobal && job.TargetState != TargetState.Inactive);
        return [.. wanted.Select(job => FindNotice(job, state, board)).OfType<DataNotice>()];
    }

    private static bool IsUnsettled(Job job, ClusterState state) =>
        job.TargetMachine is { } machineId ? DataPull.WhyLeave(job, machineId, state) is not null : job.NeedsMachine;

    public static DataNotice? FindNotice(Job job, ClusterState state, Lazy<Board> board)
    {
        string? machineId = job.TargetMachine ?? Schedule.Choose(job, state, board.Value)?.Id;
        var wait = machineId is null ? FindWait(job, state, board.Value) : DataTexts.FindStuck(job, state);
        if (wait is not null)
        {
            return new(job.Name, wait.Cause, IsWaiting: true) { Keeper = wait.Keeper };
        }

        var notice = machineId is null ? FindRisk(job, state) : FindWarning(job, machineId, state);
        return notice is null ? null : notice with { Owner = FindDistantOwner(job, machineId, state) };
    }

    private static DataNotice? FindRisk(Job job, ClusterState state) =>
        DataTexts.FindRisk(job, state) is { } risk ? new(job.Name, risk, IsWaiting: false) : null;

    private static DataNotice? FindWarning(Job job, string machineId, ClusterState state) =>
        DataTexts.FindWarning(job, machineId, state, "starts") is { } warning
            ? new(job.Name, CopyAdvice.Describe(warning, state), IsWaiting: false) { Cause = warning.Cause }
            : null;

    private static string? FindDistantOwner(Job job, string? machineId, ClusterState state) => DataView.Of(job, state)
        .SelectMany(view => view.Uses)
        .FirstOrDefault(use => use is { Role: DataRole.Owner, IsPlaced: true } && use.Unit != job.Name && use.Machine != machineId)?.Unit;

    /// <summary>A unit whose peer has no machine yet waits for its data only if that peer does.</summary>
    private static DataWait? FindWait(Job job, ClusterState state, Board board)
    {
        var peers = Dependents.Of(job.Name, name => state.Jobs.GetValueOrDefault(name)?.Requirements.Peers ?? []);
        var leaders = peers.Prepend(job.Name).Select(state.Jobs.GetValueOrDefault).OfType<Job>()
            .Where(one => one.NeedsMachine && one.Requirements.Peers.All(board.IsPlaced));
        foreach (var leader in leaders)
        {
            if (Schedule.FindWaitForData(leader, state, board) is { } wait)
            {
                return leader.Name == job.Name ? wait : wait with { Cause = $"follows {leader.Name}, which {wait}" };
            }
        }

        return null;
    }
}
