using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Registry;

namespace Coreutil.Applets.Fleetctl;

/// <summary>Follows the moves of a drain or a rebalance, and prints each one.</summary>
internal sealed class MoveRun(
    IFleetApi api, AppletContext context, ImmutableArray<MachineEntry> machines, StopLimits limits, CancellationToken cancel)
{
    /// <summary>The engine enforces the timeout, and fleetctl waits this much longer for its verdict.</summary>
    private static readonly TimeSpan _margin = TimeSpan.FromSeconds(10);

    public static string Describe(Move move, ImmutableArray<MachineEntry> machines) =>
        $"{string.Join(", ", move.Units)} from {Legend(move.From, machines)} to {Legend(move.To, machines)}";

    /// <summary>Returns the last report, when no unit can leave the machines any more.</summary>
    /// <exception cref="FleetApiException">The drain is halted or was ended, or a move takes too long.</exception>
    public async Task<MoveReport> DrainAsync(string[] ids)
    {
        var watch = new OperationWatch(context, "The drain continues in the cluster until 'fleetctl undrain'.");
        for (Move? seen = null; ;)
        {
            var report = await watch.UntilAsync(
                limit => api.Operations.PlanMovesAsync(ids, most: 1, limits.MaxUnavailable, limit),
                now => IsOver(now) || IsNews(now.Current, seen) ? null : WhyOpen(now),
                limits.Timeout + _margin,
                cancel);
            if (IsUndrained(report))
            {
                throw new FleetApiException("somebody has ended the drain with 'fleetctl undrain'");
            }

            if (FindHalt(report, ids) is { } halt)
            {
                throw new FleetApiException(await DescribeHaltAsync(halt, report, watch))
                {
                    Advice = "The drain is halted, and the machine takes no units. Remove the cause, then drain again.",
                };
            }

            if (IsEmpty(report))
            {
                return report;
            }

            var move = report.Current!;
            if (!move.IsSame(seen))
            {
                bool isOwn = move is { IsDrain: true, Failure: null } && ids.Contains(move.From);
                await context.Out.WriteLineAsync($"{(isOwn ? "Moving" : "Waiting for the move of")} {Describe(move, machines)}");
            }

            seen = move;
        }

        bool IsOver(MoveReport report) => IsUndrained(report) || FindHalt(report, ids) is not null || IsEmpty(report);

        bool IsUndrained(MoveReport report) => !ids.All(report.Drained.Contains);

        bool IsEmpty(MoveReport report) => report is { Planned.IsEmpty: true, Stopping: null } && FindBusy(report) is null
            && !ids.Contains(report.Current?.From) && !ids.Contains(report.Current?.To);
    }

    /// <summary>Proposes each move itself, so that no unit moves long after the command has ended. Returns the number of moves.</summary>
    public async Task<int> RebalanceAsync(int most)
    {
        var watch = new OperationWatch(context, "The rebalance ends with the present move.");
        var request = new RebalanceRequest(limits, Moved: []);
        int made = 0;
        long lastMove = context.Time.GetTimestamp();
        while (made < most && await ProposeAsync(request, watch) is { } proposed)
        {
            if (await FollowAsync(proposed, watch))
            {
                request = request with { Moved = request.Moved.AddRange(proposed.Units) };
                made++;
                lastMove = context.Time.GetTimestamp();
            }
            else if (context.Time.GetElapsedTime(lastMove) > limits.Timeout)
            {
                string reason = $"the engine does not admit the move of {Describe(proposed, machines)}";
                throw new FleetApiException($"{reason} (after {GoDuration.Format(limits.Timeout)})")
                {
                    Advice = $"'fleetctl why {proposed.Units[0]}' tells whether it may stop.",
                };
            }
        }

        return made;
    }

    private static string Legend(string id, ImmutableArray<MachineEntry> machines) => MachineLegend.Of(id, machines, isFull: false);

    /// <summary>Each stage of a move has the whole timeout.</summary>
    private static bool IsNews(Move? move, Move? seen) =>
        move is { IsProposed: false } && !(move.IsSame(seen) && move.HasLeft == seen!.HasLeft);

    /// <summary>An engine of caacb7b halts no drain, and keeps the failed move instead.</summary>
    private static HaltedDrain? FindHalt(MoveReport report, string[] ids) => report switch
    {
        { Halted: { } halted } => Array.Find(halted, drain => ids.Contains(drain.Machine)),
        { Current: { IsDrain: true, Failure: { } failure } back } => new(back.To, failure),
        _ => null,
    };

    private static string WhyOpen(MoveReport report) => report switch
    {
        { Waiting: { } reason } => reason,
        { Current: { } move } => $"{move.Units[0]} has not stayed healthy yet",
        { Stopping: { } unit } => $"{unit} is still stopping",
        _ => FindBusy(report)?.Reason ?? "no engine has begun the next move",
    };

    private static Stay? FindBusy(MoveReport report) => report.Stays.FirstOrDefault(stay => stay.IsBusy);

    /// <summary>The engine halts a drain just before it sends the units back, so the way back may not be in the report yet.</summary>
    private async Task<string> DescribeHaltAsync(HaltedDrain halt, MoveReport report, OperationWatch watch)
    {
        if (report.Current is { Failure: null } move && move.From == halt.Machine)
        {
            report = await UntilAsync(watch, now => move.IsSame(now.Current) && now.Current!.Failure is null);
        }

        return report.Current is { } back && back.Failure == halt.Reason ? await FollowBackAsync(back, watch) : halt.Reason;
    }

    /// <summary>
    /// Returns the move of this rebalance, or of another operation that is under way. Returns null if the machines are balanced.
    /// </summary>
    private async Task<Move?> ProposeAsync(RebalanceRequest request, OperationWatch watch)
    {
        // A refusal of the first request ends the command at once. The watch would take it for an outage.
        var report = await api.Operations.RebalanceAsync(request, cancel);
        if (MustWait(report))
        {
            report = await watch.UntilAsync(
                limit => api.Operations.RebalanceAsync(request, limit), now => MustWait(now) ? WhyOpen(now) : null, limits.Timeout, cancel);
        }

        return report.Current;

        // The way back of an earlier operation is no failure of this one.
        static bool MustWait(MoveReport report) => report is { Current: null, Planned.IsEmpty: false } or { Current.Failure: not null };
    }

    /// <summary>Returns false if the engine has not admitted the move.</summary>
    private async Task<bool> FollowAsync(Move move, OperationWatch watch)
    {
        var report = await UntilAsync(watch, now => move.IsSame(now.Current) && now.Current!.IsProposed);
        if (!move.IsSame(report.Current) && report.Current?.Failure is null && await IsOnOldMachineAsync(move))
        {
            return false;
        }

        await context.Out.WriteLineAsync($"Moving {Describe(move, machines)}");
        await UntilAsync(watch, now => move.IsSame(now.Current) && !now.Current!.HasLeft);
        report = await UntilAsync(watch, now => move.IsSame(now.Current));
        if (report.Current is { Failure: not null } back)
        {
            throw new FleetApiException(await FollowBackAsync(back, watch))
            {
                Advice = $"'fleetctl logs --machine {move.To} UNIT' shows the cause.",
            };
        }

        return await IsOnOldMachineAsync(move)
            ? throw new FleetApiException($"{move.Units[0]} has returned to {Legend(move.From, machines)}: see 'fleetctl status'")
            : true;
    }

    /// <summary>Waits until the units of a failed move are back, and describes the failure.</summary>
    private async Task<string> FollowBackAsync(Move back, OperationWatch watch)
    {
        if (back.From == back.To)
        {
            return back.Failure!;
        }

        string failure = $"{back.Failure}, so it goes back to {Legend(back.To, machines)}";
        try
        {
            await UntilAsync(watch, now => back.IsSame(now.Current) && now.Waiting is not null);
            return failure;
        }
        catch (FleetApiException late)
        {
            return $"{failure}; {late.Message}";
        }
    }

    private async Task<bool> IsOnOldMachineAsync(Move move) => (await api.FindUnitAsync(move.Units[0], cancel))?.MachineId == move.From;

    private Task<MoveReport> UntilAsync(OperationWatch watch, Func<MoveReport, bool> isOpen) => watch.UntilAsync(
        limit => api.Operations.PlanMovesAsync([], most: 0, limits.MaxUnavailable, limit),
        now => isOpen(now) ? WhyOpen(now) : null,
        limits.Timeout + _margin,
        cancel);
}
