namespace Coreutil.Tests.Shared.Users;

/// <summary>The exit code 0 means the wanted state, and the machines run what the registry says.</summary>
internal sealed class ResultCheck
{
    // The desired states that the user has set. A deployment keeps them, also through a rename.
    private readonly HashSet<(string Unit, string Desired)> _setByHand = [];

    /// <summary>Returns what is wrong when the command ends.</summary>
    public IEnumerable<string> Judge(Step step)
    {
        var named = step.Order.Units.Select(step.After.Find).OfType<ListedUnit>();
        _setByHand.UnionWith(named.Select(StateOf));

        // Only a deployment gives a service another state when its trigger goes.
        var destroyed = step.Order.Units.Where(name => step.After.Find(name) is null).Select(step.Before.Find).OfType<ListedUnit>();
        _setByHand.UnionWith(step.After.Units.Where(unit => destroyed.Any(one => Triggers(one, unit))).Select(StateOf));
        var faults = step.Exit == 0 ? JudgeSuccess(step.Order, step.After, step.Output) : JudgeFailure(step);
        return faults.Select(fault => $"result: {fault}");
    }

    /// <summary>Call it when no command runs, because a rename passes through other states.</summary>
    public void ForgetEndedStates(Sight sight) => _setByHand.IntersectWith(sight.Units.Where(unit => !unit.IsTemplate).Select(StateOf));

    public static IEnumerable<string> JudgeRollback(Step release, Step rollback) =>
        from old in release.Before.Units
        where release.Exit == 0 && rollback.Exit == 0 && release.Output.Has(" is done.") && release.Order.Arguments.Has("--app")
        where old.Owner == release.Order.App && old.Tag.IsService && release.Before.Runs(old)
        where rollback.After.Find(old.Name) is not { IsLaunched: true } unit || unit.Tag != TagAfterRollback(old, release, rollback)
        select $"back: {old.Name} is not as before the release";

    /// <summary>Returns what the machines have yet to do.</summary>
    public static IEnumerable<string> FindUnsettled(Sight sight)
    {
        // A unit with Requires= stays down with its job, which the user stops, breaks and destroys.
        foreach (var unit in sight.Units.Where(unit => unit.Machine is not null && IsMissing(unit, sight) && !unit.Text.Has("Requires=")))
        {
            yield return $"settle: {unit.Name} does not run";
        }

        foreach (var start in sight.Running)
        {
            bool isWanted = sight.Find(start.Unit) is { IsLaunched: true } unit && sight.Runs(unit)
                && (unit.Machine is not null || unit.Text.Has("Global="));
            if (!isWanted || !(start.Tag.IsService || start.Tag.Behaviour == Behaviour.Slow))
            {
                yield return $"settle: {start} still runs";
            }
        }
    }

    /// <summary>An instance follows its template, also if a failed deployment had given it the release's file before.</summary>
    private static Tag TagAfterRollback(ListedUnit old, Step release, Step rollback)
    {
        // A template that the release has created goes back to the file of most instances.
        var template = release.Before.Units.Concat(rollback.After.Units).FirstOrDefault(unit => unit.IsTemplate && old.IsInstanceOf(unit));
        return template is not null && release.After.Find(template.Name)?.Tag == old.Tag ? template.Tag : old.Tag;
    }

    private static bool IsMissing(ListedUnit unit, Sight sight) => unit is { IsLaunched: true, Tag: { IsService: true, IsFaulty: false } }
        && !unit.Name.Has("-run-") && !sight.IsOff(unit) && !sight.Runs(unit) && !LacksItsJob(unit, sight);

    // docs/reference/operations.md: what is stopped stays stopped.
    private static bool LacksItsJob(ListedUnit unit, Sight sight) =>
        unit.Text.Has("Requires=") && !sight.Units.Any(job => job.IsLaunched && unit.Text.Has($"Requires={job.Name}"));

    /// <summary>A rollback that fails may have stopped a good program only to try its other file. It must have put that back.</summary>
    private static IEnumerable<string> JudgeFailure(Step step)
    {
        bool isAbort = step.Order.Interrupt is not null;
        if (step.Order.Verb != "rollback" || isAbort || step.Before.Off is not null)
        {
            return [];
        }

        // It has also done all its steps if it only reports a timer or socket whose service the user has unloaded.
        bool mayReplace = step.Started.Any(start => start.Tag.IsFaulty) || step.Output.Has("can start nothing");
        return
            from start in step.Stopped.Except(step.Started)
            where !start.Tag.IsFaulty
            where !(mayReplace && step.After.Running.Any(again => again.Tag.App == start.Tag.App && again.Tag.Role == start.Tag.Role))
            select $"the failed rollback has stopped {start}";
    }

    private IEnumerable<string> JudgeSuccess(Order order, Sight sight, string output)
    {
        ListedUnit[] named = [.. order.Units.Select(sight.Find).OfType<ListedUnit>()];
        return order.Verb switch
        {
            "deploy" => order.Files.SelectMany(file => JudgeFile(file, order, sight, output)).Concat(FindUnpruned(order, sight)),
            "submit" => order.Units.Where(name => !IsStored(name, sight)).Select(name => $"{name} is not stored"),
            "destroy" => named.Select(unit => $"{unit.Name} is still stored"),
            "start" => named.Where(unit => !unit.IsLaunched).Select(unit => $"{unit.Name} is {unit.Desired}"),
            "restart" => named.Where(unit => IsMissing(unit, sight)).Select(unit => $"{unit.Name} does not run"),
            "stop" or "unload" or "load" => named.Where(unit => unit.IsLaunched).Select(unit => $"{unit.Name} is launched"),
            "data use" or "data move" => named
                .Where(unit => order.Machine is not null && (unit.Machine ?? order.Machine) != order.Machine)
                .Select(unit => $"{unit.Name} is on {unit.Machine}"),
            "scale" => named.SelectMany(template => JudgeCount(template, order.Count, sight)),
            "drain" => FindUndrained(order.Machine!, sight),
            "secret set" or "secret deploy" => FindOldSecrets(order, sight, notice: ""),
            "status" => FindOldSecrets(order, sight, output),
            "secret rm" => sight.Units.Where(unit => Uses(unit, order.Secret.Name)).Select(unit => $"{unit.Name} has lost its secret"),
            _ => [],
        };
    }

    private IEnumerable<string> JudgeFile(UserFile file, Order order, Sight sight, string output)
    {
        var units = sight.Units.Where(unit => unit.Tag == file.Tag && !unit.Name.Has("-run-") && IsDeployed(unit, order)).ToList();

        // The extra instance of a drain or a restart is not the deployment's.
        units.RemoveAll(unit => unit.Text.Has("\nDeployment=0\n") || unit.Text.Has("\nDeployment=-1\n"));
        // A service takes the name of its adopted timer. As in each rename, the old unit stays without --prune.
        units.RemoveAll(unit => $"\n{output}".Has($"\n{unit.Name} has no file any more, but stays, because only --prune"));
        int count = units.Count(unit => !unit.IsTemplate);
        int wanted = Math.Max(1, file.Instances);
        if (count < wanted || (count > wanted && file.Tag.Data.Length == 0))
        {
            yield return $"{file.Name} has {count} units";
        }

        foreach (var unit in units.Where(unit => !unit.IsTemplate))
        {
            bool hasTrigger = sight.Units.Any(one => Triggers(one, unit));
            bool isOpen = _setByHand.Contains(StateOf(unit)) || (hasTrigger && unit.Tag.IsService);
            if (!isOpen && unit.Desired != (hasTrigger ? "loaded" : "launched"))
            {
                yield return $"{unit.Name} is {unit.Desired}";
            }

            // docs/reference/operations.md: an instance for which no machine fits passes if another one tests its file.
            bool isExcused = unit.Machine is null && !sight.HasAllMachines && units.Exists(sight.Runs);

            // A machine can also fail after the last test, while the deployment only removes units.
            var last = sight.Starts.LastOrDefault(start => start.Unit == unit.Name);
            isExcused |= last?.Tag == unit.Tag && last.Machine == sight.Off;
            if ((IsMissing(unit, sight) && !isExcused) || (unit.Tag.IsFaulty && unit.Tag.IsService && sight.Runs(unit)))
            {
                yield return $"{unit.Name} is not healthy";
            }

            if (unit is { IsLaunched: true, Tag.Role: Role.Job } && !sight.Starts.Any(start => start.Tag == unit.Tag))
            {
                yield return $"{unit.Name} has not run";
            }
        }
    }

    private static bool Triggers(ListedUnit trigger, ListedUnit unit) =>
        trigger.Tag.Role == Role.Trigger && unit.Tag.Role != Role.Trigger && trigger.Stem == unit.Stem;

    // An adopted unit keeps its name without the prefix.
    private static bool IsStored(string name, Sight sight) => sight.Units.Any(one => name == one.Name || name == $"{one.Owner}-{one.Name}");

    private static (string, string) StateOf(ListedUnit unit) => (unit.Tag.Role == Role.Database ? unit.Tag.Data : unit.Name, unit.Desired);

    private static bool IsDeployed(ListedUnit unit, Order order) =>
        order.Arguments.Has("--app") ? unit.Owner == order.App : !unit.Name.Has($"{order.App}-");

    private static IEnumerable<string> FindUnpruned(Order order, Sight sight) =>
        from unit in sight.Units
        where order.Arguments.Has("--prune") && unit.Owner == order.App && order.Files.All(file => file.Tag != unit.Tag)
        where unit.Tag.Data.Length == 0 && !sight.Units.Any(other => other.Text.Has(unit.Name) || Triggers(other, unit))
        select $"{unit.Name} is not pruned";

    private static IEnumerable<string> JudgeCount(ListedUnit template, int wanted, Sight sight)
    {
        int count = sight.Units.Count(unit => unit.IsInstanceOf(template) && unit.IsLaunched);
        return count == wanted ? [] : [$"{template.Name} has {count} launched instances"];
    }

    private static IEnumerable<string> FindUndrained(string machine, Sight sight) =>
        from start in sight.Running
        where start.Machine == machine && start.Tag.Data.Length == 0
        where sight.Find(start.Unit) is { Text: var text } && !text.Has("Global=") && !text.Has("MachineID=") && !text.Has("MachineOf=")
        select $"{start} has not left";

    private static IEnumerable<string> FindOldSecrets(Order order, Sight sight, string notice) =>
        from start in sight.Running
        where start.Tag.IsService && sight.Find(start.Unit) is { } unit && Uses(unit, order.Secret.Name)
        where !start.Secret.Has(order.Secret.Value) && !notice.Split('\n').Any(line => line.Has(start.Unit) && line.Has("secret"))
        select $"{start} has the old secret {start.Secret}";

    private static bool Uses(ListedUnit unit, string secret) => unit.Text.Has($"={secret}\n");
}
