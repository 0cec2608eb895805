namespace Coreutil.Tests.Shared.Users;

/// <summary>No job runs twice, too early or only in part, and the command of a timer runs only by order.</summary>
internal sealed class CommandCheck
{
    private readonly HashSet<(string Unit, Tag Tag)> _done = [];
    private readonly HashSet<string> _startedByHand = [];

    public IEnumerable<string> Judge(Step step)
    {
        _startedByHand.RemoveWhere(unit => step.Before.Find(unit) is not { IsLaunched: true });
        Array.ForEach(step.Parts, NoteOrder);

        // With two users, an order to begin anew may also come after a run of the same step.
        var renewals = step.Other is null ? [] : Array.FindAll(step.Parts, part => BeginsAnew(part.Order));
        var renewed = renewals.SelectMany(part => part.Order.Units).ToHashSet();
        foreach (var start in step.Started.Where(start => !start.IsOfRun))
        {
            if (start.Tag.Role == Role.Job && !_done.Add((start.Unit, start.Tag)) && !renewed.Remove(start.Unit))
            {
                yield return $"twice: {start} has run before";
            }

            if (start.Tag.Role == Role.Triggered && !_startedByHand.Contains(start.Unit))
            {
                yield return $"unasked: {start} runs although nothing has fired";
            }

            if (FindLateDatabase(start, step) is { } database)
            {
                yield return $"order: {start} begins before {database}";
            }
        }

        Array.ForEach(Array.FindAll(renewals, part => part.Order.Verb != "restart"), NoteOrder);
        _done.RemoveWhere(run => step.After.Find(run.Unit) is null && step.Parts.Any(part => HasScaledAway(part, run.Unit)));
        bool mustWait = step.Parts.All(
            one => one.Order.Verb is "scale" or "deploy" or "rollback" or "drain" or "rebalance" or "secret set");

        // docs/reference/operations.md: a run that begins while the order to stop is on its way can be cut short.
        var stopped = step.Stopped.Except(step.Parts.All(one => one.Order.Verb == "deploy") ? [] : step.Started);
        foreach (var job in stopped.Where(start => mustWait && start.Tag.Role == Role.Job))
        {
            yield return $"cut: {job} is killed in mid-run";
        }
    }

    private static bool BeginsAnew(Order order) => order.Verb is "restart" or "destroy" || order.Arguments.Has("--replace");

    private static bool HasScaledAway(Step step, string unit) => step.Order.Verb == "scale" && step.Output.Has($"Destroyed {unit}\n");

    /// <summary>Each job and each web service depends on the first database.</summary>
    private static ProgramStart? FindLateDatabase(ProgramStart start, Step step)
    {
        bool IsNew(ProgramStart one) => step.Order.Files.Any(file => file.Tag == one.Tag) && step.Before.Find(one.Unit)?.Tag != one.Tag;

        bool isAlone = step.Other is null || (step.Other.Order.App ?? step.Order.App) != step.Order.App;
        bool isRelease = step is { Order.Verb: "deploy", Exit: 0, After.Off: null } && isAlone;
        if (!isRelease || start.Tag.Role is not (Role.Job or Role.Web) || !IsNew(start))
        {
            return null;
        }

        var first = Array.Find(step.Started, one => one.Tag.Role == Role.Database && (!one.Unit.Has("@") || one.Unit.Has("@1.")));
        return first is not null && IsNew(first) && first.Serial > start.Serial ? first : null;
    }

    // docs/reference/job-rules.md: a job runs again after restart, and after destroy and start.
    private void NoteOrder(Step step)
    {
        var order = step.Order;
        if (BeginsAnew(order))
        {
            _done.RemoveWhere(run => order.Units.Contains(run.Unit));
        }

        // An application that is destroyed as a whole also forgets the runs of its pruned jobs.
        // The other user may have deployed it again within the same step.
        bool isWhole = step.Exit == 0 && order.Arguments == $"--app {order.App}";
        if (order.Verb == "destroy" && (isWhole || step.After.Units.All(unit => unit.Owner != order.App)))
        {
            _done.RemoveWhere(run => run.Tag.App == order.App && step.After.Find(run.Unit) is null);
        }

        if (order.Verb is "scale" or "submit" or "load" or "start")
        {
            _done.RemoveWhere(run => (step.Before.Find(run.Unit) is null) != (step.After.Find(run.Unit) is null));
        }

        // The other user may have created the removed instance again within the same step.
        _done.RemoveWhere(run => HasScaledAway(step, run.Unit));

        if (order.Verb is "start" or "restart")
        {
            _startedByHand.UnionWith(order.Units);
        }
    }
}
