namespace Coreutil.Tests.Shared.Users;

/// <summary>No program gets empty or older data without a warning or an order, and no data has two writers.</summary>
internal sealed class DataCheck
{
    private static readonly string[] _warnings = [" empty on ", " on an older copy ", " has two copies"];

    // The last start on each volume or directory, on any machine.
    private readonly Dictionary<string, ProgramStart> _newest = [];

    // The units that were named in a warning or an order since their last start. An order without a machine is for an empty start.
    private readonly HashSet<string> _warned = [];
    private readonly Dictionary<string, string?> _chosen = [];

    // The units that have belonged to an application, and the volumes that a command has named.
    private readonly HashSet<string> _owned = [];
    private readonly HashSet<string> _namedVolumes = [];

    // The starts whose data a warning has given to another unit.
    private readonly HashSet<int> _inherited = [];

    // The data of which the user has started a second instance, and has been told that each has its own copy.
    private readonly HashSet<string> _split = [];

    // docs/reference/data.md: a copy is on record once its unit has the machine, also if the unit is only loaded.
    private readonly HashSet<(string Unit, string? Machine)> _loaded = [];

    // Each unit as it was last listed, because a user can also choose the data of a destroyed one.
    private readonly Dictionary<string, ListedUnit> _lastListed = [];

    /// <summary>Takes note of what the user has read.</summary>
    public void Read(string output, Sight sight)
    {
        _namedVolumes.UnionWith(_newest.Keys.Where(data => output.Has($"volume:{data} of ") || output.Has($"Forgot volume:{data} ")));

        // The warning names the application in place of the destroyed unit, if that had one.
        var handedOver = sight.Starts.Where(start => output.Has($"={start.Data} has the data of the destroyed ")
            || output.Has($"={start.Data} has the data of the application {start.Tag.App}, and the unit will use it"));
        _inherited.UnionWith(handedOver.Select(start => start.Serial));
        foreach (string line in output.Split('\n').Where(line => _warnings.Any(line.Has)))
        {
            var named = sight.Units.Select(unit => unit.Name).Concat(sight.Starts.Select(start => start.Unit));
            _warned.UnionWith(named.Where(line.Has));

            // A deployment that is interrupted and then aborted warns of units that the user never sees listed.
            _warned.UnionWith(line.Split(' ').Where(word => word.EndsWith(".service", StringComparison.Ordinal)));
        }
    }

    public IEnumerable<string> Judge(Step step)
    {
        Array.ForEach(step.After.Units, unit => _lastListed[unit.Name] = unit);
        var afterSecondChoice = FindStartAfterSecondChoice(step);
        Array.ForEach(step.Parts, part => Read(part.Output, step.After));
        Array.ForEach(afterSecondChoice is null ? step.Parts : step.Parts[..1], NoteOrder);

        _loaded.UnionWith(step.Before.Units.Where(unit => !unit.IsLaunched).Select(unit => (unit.Name, unit.Machine)));
        _owned.UnionWith(step.After.Units.Where(unit => unit.Owner is not null).Select(unit => unit.Name));
        foreach (var start in step.Started.Where(start => start.Data.Length > 0 && !_split.Contains(start.Data)))
        {
            if (start == afterSecondChoice)
            {
                NoteOrder(step);
            }

            if ((FindSecondWriter(start, step.After) ?? FindOtherName(start, step) ?? FindLoss(start, step)) is { } fault)
            {
                yield return fault;
            }

            bool missesChoice = IsStrayJob(start, step.After) && (_chosen.GetValueOrDefault(start.Data) ?? start.Machine) != start.Machine;
            bool usesChoice = !missesChoice && !IsBeforeChoice(start, step) && _chosen.Remove(start.Data);
            bool continuesNewest = _newest.GetValueOrDefault(start.Data)?.Serial == start.Found;
            if (usesChoice || continuesNewest || !IsStrayJob(start, step.After))
            {
                _newest[start.Data] = start;
            }
        }

        // A warning about a running unit says nothing of its next start.
        _warned.ExceptWith(step.Started.Concat(step.After.Running).Select(start => start.Unit));
    }

    /// <summary>If both users choose data for one unit, and it starts for each of them, only its last start follows the second.</summary>
    private static ProgramStart? FindStartAfterSecondChoice(Step step)
    {
        bool areBothChoosing = step.Other is { Order: var first } && IsChoice(first) && IsChoice(step.Order)
            && first.Units.SequenceEqual(step.Order.Units);
        var starts = Array.FindAll(step.Started, start => step.Order.Units.Contains(start.Unit));
        return areBothChoosing && starts.Length > 1 ? starts[^1] : null;
    }

    private static bool IsChoice(Order order) => order is { Verb: "data use" or "data forget" or "data restore", IsReading: false };

    /// <summary>A job needs a warning to run where its database never was. What it writes there is no copy of that database.</summary>
    private static bool IsStrayJob(ProgramStart start, Sight sight)
    {
        var services = Array.FindAll(sight.Starts[..start.Serial], use => use.Data == start.Data && use.Tag.IsService && !use.IsOfRun);
        return services.Length > 0 && services.All(use => use.Machine != start.Machine);
    }

    /// <summary>The other user's operation may start the unit on its present data before a choice or a restore takes effect.</summary>
    private bool IsBeforeChoice(ProgramStart start, Step step)
    {
        bool isRace = step.Other is not null && step.Parts.Any(part => part.Order.Verb.Has("data ") && part.Order.App == start.Tag.App);
        if (!isRace || _newest.GetValueOrDefault(start.Data)?.Serial != start.Found)
        {
            return false;
        }

        bool startsAgain = step.Started.Any(later => later.Data == start.Data && later.Serial > start.Serial);
        return startsAgain || _chosen.GetValueOrDefault(start.Data) != start.Machine;
    }

    private string? FindSecondWriter(ProgramStart start, Sight sight)
    {
        var earlier = sight.Starts.Where(other => other.Data == start.Data && other.Serial < start.Serial).ToList();
        var neighbours = earlier.FindAll(other => start.Beside.Contains(other.Serial));
        var writers = earlier.FindAll(other => other.Machine == start.Machine || !_warned.Contains(start.Unit));
        if (writers.Find(other => other.Tag.Data != start.Tag.Data && !_inherited.Contains(other.Serial)) is { } stranger)
        {
            return $"mixed: {start} has got the data of {stranger}";
        }

        // The file of a job asks for the data of its database.
        return start.Tag.IsService && neighbours.Find(other => other.Tag.IsService) is { } writer
            ? $"writers: {start} runs beside {writer}"
            : null;
    }

    private void NoteOrder(Step step)
    {
        if (step.Order.Verb is "start" or "load" && step.Output.Has("each instance has its own copy"))
        {
            _split.UnionWith(_newest.Keys.Where(data => step.Output.Has($"={Path.GetFileName(data)}\n")));
        }

        // docs/reference/admission.md: the instances of a template that is not strict may name one directory.
        var shared = step.After.Starts.Select(start => start.Data).Where(data => data.StartsWith('/'));
        var warnings = step.Output.Split('\n').Where(line => line.Has("only instances on one machine"));
        _split.UnionWith(shared.Where(data => warnings.Any(line => line.Has($"={Path.GetFileName(data)} with "))));

        // A choice holds from its confirmation on, also if the wait for the unit then fails.
        bool isRestored = step.Order.Verb == "data restore" && step.Started.Length > 0;
        bool isRecorded = step.Exit == 0 || step.Output.Has("No file was deleted.") || isRestored;
        if (!IsChoice(step.Order) || !isRecorded)
        {
            return;
        }

        foreach (var use in step.Order.Units.SelectMany(unit => FindStartsOnDataOf(unit, step.After)))
        {
            _chosen[use.Data] = step.Order.Machine;
        }
    }

    /// <summary>A database also starts empty if fleet gives it another volume, or another number.</summary>
    private string? FindOtherName(ProgramStart start, Step step)
    {
        if (start.Tag.Role != Role.Database || step.After.Find(start.Unit) is not { Owner: { } app } unit)
        {
            return null;
        }

        // A database without --app counts once the application has adopted one of its neighbours.
        bool hasAdopted = step.After.Units.Any(other => other.Owner == app && !other.Name.Has($"{app}-"));
        var former = _newest.Values.FirstOrDefault(use => use.Tag.App == app && use.Tag.Role == Role.Database
            && (use.Data == $"{app}-{start.Data}" || start.Data == $"{app}-{use.Data}") && (hasAdopted || _owned.Contains(use.Unit)));
        if (former is not null && !_newest.ContainsKey(start.Data) && !_namedVolumes.Contains(former.Data))
        {
            return $"volume: {start} has left the data of {former} without a word";
        }

        // A user who starts an instance by hand chooses its number, also beside the deployment of the other user.
        bool isNamed = step.Other?.Order is { Verb: "start" } byHand && byHand.Units.Contains(unit.Name);
        bool isNumberedByFleet = step.Order.Verb is "deploy" or "scale" && !isNamed;
        if (_newest.ContainsKey(start.Data) || !isNumberedByFleet || step.Before.Find(unit.Name) is not null)
        {
            return null;
        }

        var siblings = _newest.Values.Where(use => use.Unit.StartsWith($"{unit.Stem}@", StringComparison.Ordinal));
        var unused = siblings.Where(use => !step.After.Running.Any(heir => heir.Data == use.Data));
        var left = unused.FirstOrDefault(use => string.CompareOrdinal(use.Unit, unit.Name) < 0 && step.After.Find(use.Unit) is null);
        return left is null || _chosen.ContainsKey(left.Data) ? null : $"number: {start} is new, while nothing uses the data of {left}";
    }

    /// <summary>A renamed unit that has not run yet has its data from the starts under its earlier name.</summary>
    private ProgramStart[] FindStartsOnDataOf(string name, Sight sight)
    {
        var own = Array.FindAll(sight.Starts, start => start.Unit == name);
        if (own.Length > 0 || _lastListed.GetValueOrDefault(name) is not { Owner: { } app } unit || !name.Has($"{app}-"))
        {
            return own;
        }

        return Array.FindAll(sight.Starts, start => start.Unit.Has($"{app}-") && IsSameData(start));

        bool IsSameData(ProgramStart start) => start.Tag.Data == unit.Tag.Data && InstanceOf(start.Unit) == InstanceOf(name);

        // A plain unit hands its data to the first instance.
        static string InstanceOf(string unit) => unit.Split('@').ElementAtOrDefault(1) ?? "1.service";
    }

    private string? FindLoss(ProgramStart start, Step step)
    {
        bool isWarned = _warned.Contains(start.Unit);
        if (!IsBeforeChoice(start, step) && _chosen.TryGetValue(start.Data, out string? chosen))
        {
            return chosen is null || chosen == start.Machine || isWarned ? null : $"choice: {start} ignores the choice of {chosen}";
        }

        if (_newest.GetValueOrDefault(start.Data) is not { } newest || newest.Serial == start.Found)
        {
            return null;
        }

        if (!isWarned)
        {
            return $"silent: {start} lacks the data of {newest}";
        }

        bool hasOneCopy = step.After.Starts[..newest.Serial].All(use => use.Data != start.Data || use.Machine == newest.Machine);
        if (hasOneCopy && step.After.Find(start.Unit) is { } unit && unit.Tag == start.Tag && unit.Text.Has("Sticky=strict"))
        {
            return $"strict: {start} lacks the data of {newest}";
        }

        bool couldReturn = hasOneCopy && step.Before.TakesUnits(newest.Machine) && step.After.TakesUnits(newest.Machine);
        bool wasPlaced = step.Before.Units.Any(other => other.Tag.Data == start.Tag.Data && other.Machine == start.Machine);
        wasPlaced |= _loaded.Contains((start.Unit, start.Machine));
        return couldReturn && !wasPlaced ? $"away: {start} could have gone to the data of {newest}" : null;
    }
}
