using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Settings;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Journals;

/// <summary>Prints journals from several machines. Each line begins with its unit and its machine. A failed journal does not end the others.</summary>
/// <param name="api">The cluster.</param>
/// <param name="context">The streams and the clock.</param>
/// <param name="arguments">Names and patterns.</param>
/// <param name="machine">The text of --machine. Empty for all machines.</param>
internal sealed class UnitLogs(IFleetApi api, AppletContext context, IReadOnlyList<string> arguments, string machine)
{
    internal const int MostRead = 8;

    /// <summary>Each followed journal costs a connection, and a process of journalctl on its machine.</summary>
    internal const int MostFollowed = 100;

    /// <summary>The time at which a unit left a machine may come from another clock than its lines.</summary>
    private static readonly TimeSpan _clockSkew = TimeSpan.FromMinutes(1);

    private readonly string[] _patterns = [.. arguments.Where(UnitPatterns.IsPattern)];
    private readonly HashSet<string> _names = [.. arguments.Where(argument => !UnitPatterns.IsPattern(argument)).Select(UnitName.Mangle)];

    // The journals on machines that the named units have left.
    private readonly List<Source> _departed = [];
    private MachineFilter _machines = MachineFilter.All;
    private MachineDirectory? _directory;
    private int _labelWidth;

    /// <summary>Further units, like the matches of a pattern. A template stands for all instances, also former ones.</summary>
    public HashSet<string> OfApplication { get; init; } = [];

    /// <exception cref="FleetApiException">The arguments name no journal, or too many to follow.</exception>
    public async Task<int> PrintAsync(JournalQuery query, CancellationToken cancel)
    {
        string[] names = [.. await UnitPatterns.ExpandAsync(api, arguments, cancel), .. OfApplication];
        _machines = await MachineFilter.ReadAsync(api, machine, cancel);
        await FindFormerAsync(query.Since, cancel);
        await FindDepartedAsync(cancel);
        var sources = await FindSourcesAsync(query, cancel);
        if (sources.Length == 0 && !query.IsFollowing && _machines.Unknown is { } unknown)
        {
            throw new FleetApiException(unknown);
        }

        bool isComplete = sources.Length > 0;
        var found = sources.Where(source => !source.IsOptional).Select(source => source.Unit);
        foreach (string name in names.Select(UnitName.Mangle).Except(found).Where(name => sources.Length == 0 || _names.Contains(name)))
        {
            _ = await api.FindUnitAsync(name, cancel) ?? throw new FleetApiException($"unit {name} does not exist") { Advice = "See 'fleetctl list-unit-files'." };
            string place = machine.Length == 0 ? "on no machine" : $"not on machine {machine}";
            await TellAsync($"Unit {name} is {place}. See {Hint.Of("why", name)}.");
            isComplete = false;
        }

        if (query.IsFollowing)
        {
            // A former machine gets no new lines. If the unit returns to it, its state makes it a source again.
            await ReadAllAsync(sources.Where(source => source.Left is not null), query with { IsFollowing = false }, cancel);
            _departed.RemoveAll(source => source.Left is not null);
            return await FollowAllAsync([.. sources.Where(source => source.Left is null)], query, cancel);
        }

        isComplete &= await ReadAllAsync(sources, query, cancel);
        return isComplete ? ExitCode.Success : ExitCode.Failure;
    }

    /// <summary>Prints the journals of the one machine that can be asked. A pattern fails, because it may mean more units.</summary>
    public async Task<int> PrintLocalAsync(WithoutQuorum local, string? app, JournalQuery query, CancellationToken cancel)
    {
        var units = arguments.DefaultIfEmpty("*").SelectMany(word => local.Select(word, app, machine)).Distinct();
        Source[] sources = [.. units.Select(unit => new Source(unit.Name, local.MachineId))];
        _labelWidth = sources.Max(source => source.Label.Length);
        await TellAsync(local.Notice);
        if (query.IsFollowing)
        {
            await Waiting.UntilFirstEndAsync([.. sources.Select(Follower)], cancel);
            return ExitCode.Interrupted;
        }

        bool areAllHere = arguments.Count > 0 && arguments.All(word => IsHere(word) || IsHere($"{app}-{word}"));
        return await ReadAllAsync(sources, query, cancel) && areAllHere ? ExitCode.Success : ExitCode.Failure;

        Func<CancellationToken, Task> Follower(Source source) => stop => FollowAsync(source, query, stop);

        bool IsHere(string word) => sources.Any(source => source.Unit == UnitName.Mangle(word));
    }

    private async Task<bool> ReadAllAsync(IEnumerable<Source> sources, JournalQuery query, CancellationToken cancel)
    {
        bool isComplete = true;
        foreach (var group in sources.Chunk(MostRead))
        {
            // The requests of a group run at the same time. The journals are printed in order, so none of them is kept in memory.
            isComplete &= await group.Aggregate(Task.FromResult(true), (earlier, source) => ReadAsync(source, query, earlier, cancel));
            cancel.ThrowIfCancellationRequested();
        }

        return isComplete;
    }

    private bool IsSelected(string unit) =>
        _names.Contains(unit) || _patterns.Any(pattern => UnitPatterns.IsMatch(pattern, unit))
        || OfApplication.Contains(unit) || OfApplication.Contains(Instance.ServiceOf(unit));

    /// <summary>Adds the machines that the units have left since that time, or the one that the user names.</summary>
    private async Task FindFormerAsync(DateTimeOffset? since, CancellationToken cancel)
    {
        bool isNamed = machine.Length > 0;
        if (since is null && !isNamed)
        {
            return;
        }

        var placed = (await api.ListStatesAsync(cancel)).Select(state => state.Name).ToHashSet(StringComparer.Ordinal);
        _departed.AddRange(
            from former in await api.ListFormerMachinesAsync(cancel)
            where _machines.Selects(former.Machine) && (since is null ? _names.Contains(former.Unit) : IsSelected(former.Unit))
            where isNamed || former.Left >= since - _clockSkew
            let isAsked = _names.Contains(former.Unit) && (isNamed || !placed.Contains(former.Unit))
            select new Source(former.Unit, former.Machine, IsOptional: !isAsked, former.Left));
        var kept = FleetConfig.DefaultDepartureTtl;
        if (since < context.Time.GetUtcNow() - kept)
        {
            await TellAsync($"Machines that a unit left more than {kept.Days} days ago are not known, and are not asked.");
        }
    }

    /// <summary>
    /// Adds the machine that a unit has left if the unit is destroyed, if it had trouble there, or if the user names that machine. After a
    /// failed deployment or move, the cause is there.
    /// </summary>
    private async Task FindDepartedAsync(CancellationToken cancel)
    {
        foreach (string name in _names)
        {
            var departure = await api.FindDepartureAsync(name, cancel);
            bool isKnown = _departed.Any(source => source.Unit == name && source.MachineId == departure?.MachineId);
            if (departure is null || isKnown || !_machines.Selects(departure.MachineId))
            {
                continue;
            }

            bool isAsked = machine.Length > 0 || await api.FindUnitAsync(name, cancel) is null;
            if (isAsked || departure.HadTrouble)
            {
                _departed.Add(new(name, departure.MachineId, IsOptional: !isAsked));
            }
        }
    }

    private async Task<Source[]> FindSourcesAsync(JournalQuery query, CancellationToken cancel)
    {
        Source[] sources =
        [
            .. (await Observation.AskAsync(api.ListStatesAsync, context.Time, cancel))
                .Where(state => _machines.Selects(state.MachineId) && IsSelected(state.Name))
                .Select(state => new Source(state.Name, state.MachineId))
                .Concat(_departed).DistinctBy(source => (source.Unit, source.MachineId))
                .OrderBy(source => source.Unit, StringComparer.Ordinal)
                .ThenBy(source => source.Left ?? DateTimeOffset.MaxValue)
                .ThenBy(source => source.MachineId, StringComparer.Ordinal),
        ];
        _labelWidth = sources.Select(source => source.Label.Length).Append(_labelWidth).Max();
        int followed = query.IsFollowing ? sources.Count(source => source.Left is null) : 0;
        return followed > MostFollowed
            ? throw new FleetApiException($"--follow takes at most {MostFollowed} journals, not {followed}")
            {
                Advice = "Name fewer units, or use --machine.",
            }
            : sources;
    }

    /// <summary>Returns true if this journal and the earlier ones were printed completely.</summary>
    private async Task<bool> ReadAsync(Source source, JournalQuery query, Task<bool> earlier, CancellationToken cancel)
    {
        using var late = new CancellationTokenSource(Observation.Patience, context.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancel);
        string? failure = await TryReadAsync(source, query, async line =>
        {
            // The time limit is for the machine. It does not count the wait for earlier journals or for a pager.
            late.CancelAfter(Timeout.InfiniteTimeSpan);
            await earlier;
            await WriteAsync(source, line);
            late.CancelAfter(Observation.Patience);
        }, either.Token);
        bool isComplete = await earlier;
        if (failure is not null && !cancel.IsCancellationRequested)
        {
            await TellAsync($"Unable to read {source.Label}: {failure}");
        }

        return isComplete && (failure is null || source.IsOptional);
    }

    /// <summary>Keeps one reader for each journal, while units move, appear and vanish. Only an exception ends it.</summary>
    private async Task<int> FollowAllAsync(Source[] sources, JournalQuery query, CancellationToken cancel)
    {
        var readers = new Dictionary<Source, (CancellationTokenSource Stop, Task Task)>();
        var later = query with { Since = context.Time.GetUtcNow() };
        try
        {
            for (string? told = null; ; query = later)
            {
                // A reader ends by itself only with an unforeseen exception. EndAsync throws it.
                await EndAsync([.. readers.Keys.Where(source => !sources.Contains(source) || readers[source].Task.IsCompleted)]);
                foreach (var source in sources.Where(source => !readers.ContainsKey(source)))
                {
                    var stop = CancellationTokenSource.CreateLinkedTokenSource(cancel);
                    readers[source] = (stop, FollowAsync(source, query, stop.Token));
                }

                await Task.Delay(Observation.Pause, context.Time, cancel);
                try
                {
                    (sources, told) = (await FindSourcesAsync(query, cancel), null);
                }
                catch (FleetApiException failure)
                {
                    told = await TellAsync($"Unable to follow new or moved units, trying again: {failure.Message}", told);
                }
            }
        }
        finally
        {
            await EndAsync([.. readers.Keys]);
        }

        async Task EndAsync(Source[] ended)
        {
            foreach (var source in ended)
            {
                readers.Remove(source, out var reader);
                using var stop = reader.Stop;
                await stop.CancelAsync();
                await reader.Task;
            }
        }
    }

    /// <summary>Follows one journal until it is cancelled. After a failure it continues from the time at which the last line arrived.</summary>
    private async Task FollowAsync(Source source, JournalQuery query, CancellationToken cancel)
    {
        for (string? told = null; !cancel.IsCancellationRequested;)
        {
            string? failure = await TryReadAsync(source, query, line =>
            {
                (query, told) = (query with { Since = context.Time.GetUtcNow() }, null);
                return WriteAsync(source, line);
            }, cancel);
            if (!cancel.IsCancellationRequested)
            {
                told ??= await TellAsync($"Unable to follow {source.Label}, trying again: {failure ?? "fleetd ended the journal"}");
                await Task.Delay(Observation.Pause, context.Time, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>Returns the cause of a failure, or null. A failure of <paramref name="write"/> is thrown, because it concerns all journals.</summary>
    private async Task<string?> TryReadAsync(Source source, JournalQuery query, Func<string, Task> write, CancellationToken cancel)
    {
        var writing = Task.CompletedTask;
        try
        {
            if (await api.OpenJournalAsync(source.Unit, source.MachineId, query, cancel) is not { } lines)
            {
                return await ExplainSilenceAsync(source, cancel);
            }

            await foreach (string line in lines.WithCancellation(cancel))
            {
                writing = write(line);
                await writing;
            }

            return null;
        }
        catch (Exception failure) when (!writing.IsFaulted && Observation.Describe(failure) is { } cause)
        {
            return cause;
        }
    }

    private async Task<string> ExplainSilenceAsync(Source source, CancellationToken cancel)
    {
        if (source.Left is not { } left)
        {
            return $"no fleetd of coreutil can be asked there. Unless the machine is down, {Hint.Of("journal", source.Unit)} can use ssh.";
        }

        _directory ??= MachineDirectory.Of(await api.ListMachinesAsync(cancel), await api.FindAbsencesAsync(cancel));
        string host = _directory.Find(source.MachineId).Machine is { Name: { Length: > 0 } name } ? name : "the machine";
        return $"{host} does not answer, so the lines until {left:u} from there are missing.";
    }

    private async Task WriteAsync(Source source, string line)
    {
        // journalctl prints this line for an empty journal, and unitd prints nothing.
        if (line != "-- No entries --")
        {
            string label = $"{PlainText.Of(source.Label).PadRight(_labelWidth)} |";
            string text = context.OutTerminal is { } terminal ? $"{terminal.Bold(label)} {PlainText.Of(line)}\n" : $"{label} {line}\n";
            await context.Out.WritePaintedAsync(text, CancellationToken.None);
        }
    }

    /// <summary>Prints a message unless it repeats <paramref name="told"/>. Returns the message.</summary>
    private async Task<string> TellAsync(string message, string? told = null)
    {
        if (message != told)
        {
            await context.Error.WriteLineAsync(PlainText.Of(message));
        }

        return message;
    }

    /// <param name="IsOptional">The unit has moved away from this machine, so the command succeeds without this journal.</param>
    /// <param name="Left">When the unit has left this machine, if that is known.</param>
    private sealed record Source(string Unit, string MachineId, bool IsOptional = false, DateTimeOffset? Left = null)
    {
        public string Label => $"{Unit} {MachineLegend.ShortId(MachineId, isFull: false)}";
    }
}
