using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Supplies;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Gets all that a unit needs before the agent touches it: its file, its secrets, its downloads and its data. Until then the unit keeps
/// its present file and continues. Only the agent's loop calls it.
/// </summary>
public sealed class UnitFiles(
    IRegistry registry, LocalUnits units, UnitSupplies supplies, UnitPorts ports, OpenRuns permits, TimeProvider time)
{
    private const int Readers = 32;
    private static readonly TimeSpan _cleanPeriod = TimeSpan.FromHours(1);

    private readonly UnitData _data = new(time);

    // The texts that the present pass loads or prepares, by hash. The instances of a template share one.
    private ImmutableDictionary<string, string> _texts = ImmutableDictionary<string, string>.Empty;
    private (HashSet<ApplicationSettings> Needs, Assignment Orders, long Stamp)? _cleaned;
    private Task _cleaning = Task.CompletedTask;
    private DesiredUnit[] _wanted = [];

    /// <summary>Null in a simulation without data.</summary>
    public DataKeeper? Data { get; init; }

    /// <summary>Null in a simulation.</summary>
    public PreviewData? Previews { get; init; }

    /// <summary>Null in a simulation.</summary>
    public UnitGuards? Guards { get; init; }

    public required SiblingFiles Siblings { get; init; }

    /// <summary>Removes the tasks that must wait, because a unit lacks something. A stop that a user wants does not wait.</summary>
    /// <param name="wake">Called when a unit has got what it waited for.</param>
    public async Task<ImmutableArray<AgentTask>> PostponeAsync(
        ImmutableArray<AgentTask> tasks, Assignment orders, TaskFailures failures, Action wake, CancellationToken cancel)
    {
        Previews?.Follow(orders);
        string[] withSiblings = [.. units.Current.Where(unit => unit.Value.Application.HasSiblings).Select(unit => unit.Key)];
        await failures.TryAsync(new("write the addresses of siblings"), () => Siblings.Follow(orders.Siblings, withSiblings));
        _data.BeginPass();
        if (Data is not null)
        {
            await failures.TryAsync(new("follow the tasks for data"), () => Data.FollowAsync(orders, wake, cancel));
        }

        var preparations = orders.Preparations.RemoveAll(one => one.Task is not null);
        var loads = tasks.OfType<AgentTask.Load>().Select(load => (load.UnitName, load.Hash));
        await ReadTextsAsync([.. loads, .. preparations.Select(one => (one.Name, one.Hash))], failures, cancel);
        var local = units.Current;
        DesiredUnit[] wanted = [.. orders.Units.Where(unit => unit.TargetState != TargetState.Inactive)];

        // The files of a unit that stops are checked again for its next start, because somebody may have removed them.
        var stopped = tasks.OfType<AgentTask.Stop>().Select(stop => stop.UnitName);
        var prepared = preparations.Select(one => one.Name);
        supplies.Keep(wanted.Select(unit => unit.Name).Except(stopped).Concat(prepared).ToHashSet(StringComparer.Ordinal));
        RetryChanged(wanted);
        foreach (var order in preparations.Where(one => _texts.ContainsKey(one.Hash)))
        {
            supplies.Prepare(order, SettingsOf(order.Unit, _texts[order.Hash]), wake, cancel);
        }

        var lacking = wanted.Where(unit => !IsSupplied(unit, local.GetValueOrDefault(unit.Name), orders, wake, cancel))
            .ToDictionary(unit => unit.Name, StringComparer.Ordinal);
        string[] held = Guards?.Held ?? [];
        var arriving = tasks.Where(task => task is AgentTask.Load or AgentTask.Start).Select(task => task.UnitName).Union(held);
        foreach (var unit in wanted.IntersectBy(arriving.Except(lacking.Keys).ToArray(), unit => unit.Name))
        {
            bool hasData = false;
            async Task AskAsync() => hasData = await HasDataAsync(unit, orders, isLoad: !local.ContainsKey(unit.Name), wake, cancel);
            await failures.TryAsync(new(nameof(AgentTask.Load), unit.Name), AskAsync, isWhole: false);
            if (!hasData)
            {
                lacking[unit.Name] = unit;
            }
            else if (held.Contains(unit.Name))
            {
                await failures.TryAsync(new("release", unit.Name), () => Guards!.ReleaseAsync(unit.Name, cancel));
            }
        }

        var replaced = loads.Select(load => load.UnitName).Where(local.ContainsKey).ToHashSet(StringComparer.Ordinal);
        var stops =
            from unit in lacking.Values
            where unit.TargetState == TargetState.Loaded && local.GetValueOrDefault(unit.Name) is { IsLaunched: true }
            select AgentTasks.StopOf(unit.Name);
        var possible = tasks.Where(task => !lacking.ContainsKey(task.UnitName) && !AwaitsUnload(task)).Concat(stops);
        return [.. possible.Where(task => Data?.IsPaused(task.UnitName) != true)];

        // The data of a preview is prepared only when the earlier file is gone, so the new file follows in a later pass.
        bool AwaitsUnload(AgentTask task) => Previews is not null && task is not AgentTask.Unload && replaced.Contains(task.UnitName);
    }

    /// <summary>Returns the file of a load that was not postponed, as the unit manager gets it.</summary>
    public string Prepare(AgentTask.Load load)
    {
        string text = _texts[load.Hash];
        var settings = SettingsOf(load.UnitName, text);
        var paths = supplies.PathsOf(load.UnitName, settings, permits.PermitOf(load.UnitName));
        if (settings.ImageVolumes is { Life: VolumeLife.OneRun } nameless && Previews?.IsOfPreview(load.UnitName) == true)
        {
            // The preview's end could not find these volumes.
            settings = settings with { ImageVolumes = nameless with { Life = VolumeLife.Discard } };
        }

        string? siblings = settings.HasSiblings ? Siblings.PathOf(load.UnitName) : null;
        string loaded = LoadedText.Of(text, settings, paths with { Port = ports.Choose(load.UnitName, text), SiblingsFile = siblings });
        return Guards?.Complete(load.UnitName, loaded) ?? loaded;
    }

    /// <summary>Returns a restart for each service that has failed with files that were damaged. A command must not run again.</summary>
    public AgentTask[] PlanRestarts(Func<string, bool> isFailing) =>
    [
        .. from name in supplies.WatchDownloads(isFailing)
           where units.Current.GetValueOrDefault(name) is { IsStarted: true, IsOneTime: false }
           select new AgentTask.Repair(name, "its damaged files were fetched again"),
    ];

    /// <summary>Removes what no unit needs any more. Downloads go in the background, so the next call throws that failure.</summary>
    public void Clean(Assignment orders)
    {
        var needs = units.Current.Values.Select(unit => unit.Application).Where(settings => settings.HasSupplies).ToHashSet();
        bool isClean = _cleaned is var (before, followed, stamp) && needs.SetEquals(before)
            && ReferenceEquals(followed, orders) && time.GetElapsedTime(stamp) < _cleanPeriod;
        var earlier = _cleaning;
        if (!isClean || earlier.IsFaulted)
        {
            _cleaning = supplies.CleanAsync(needs);
            _cleaned = (needs, orders, time.GetTimestamp());
        }

        if (earlier.IsFaulted)
        {
            earlier.GetAwaiter().GetResult();
        }
    }

    /// <inheritdoc cref="UnitSupplies.TellAsync"/>
    public Task TellAsync(CancellationToken cancel) =>
        supplies.TellAsync((Data?.ListNotes() ?? []).UnionBy(_data.Notes, note => note.Key).ToDictionary(), cancel);

    private static ApplicationSettings SettingsOf(string name, string text) =>
        ApplicationSettings.Read(name, new(UnitText.Read(text))).Settings;

    /// <summary>A user who stops or starts a unit has probably mended what it waits for.</summary>
    private void RetryChanged(DesiredUnit[] wanted)
    {
        foreach (var unit in wanted.Except(_wanted))
        {
            supplies.Retry(unit.Name);
        }

        _wanted = wanted;
    }

    private async Task<bool> HasDataAsync(DesiredUnit unit, Assignment orders, bool isLoad, Action wake, CancellationToken cancel)
    {
        var places = isLoad && Previews is not null ? PlacesOf(unit) : null;
        string? text = _texts.GetValueOrDefault(unit.Hash) ?? units.Current.GetValueOrDefault(unit.Name)?.Text;
        var request = new UnitData.Request(unit.Name, unit.Hash, orders.Previews.GetValueOrDefault(unit.Name), isLoad);
        if (!await _data.IsReadyAsync(request, PrepareDataAsync, wake, cancel))
        {
            return false;
        }

        if (places is not null && !Previews!.TryAdmit(places))
        {
            wake();
            return false;
        }

        return true;

        async Task<SupplyNote?> PrepareDataAsync()
        {
            if (Data is not null && !orders.Copies.IsEmpty && await Data.FindLackAsync(unit, FindOwners(unit), cancel) is { } lack)
            {
                return lack;
            }

            if (Data is not null && text is not null)
            {
                await Data.Guard.ShareAsync(unit.Name, UnitPlaces.Of(unit.Name, text, imageVolumes: []).Used, cancel);
            }

            if (places is not null)
            {
                await Previews!.PrepareAsync(places, cancel);
            }

            return null;
        }
    }

    private UnitPlaces PlacesOf(DesiredUnit unit)
    {
        string text = _texts[unit.Hash];
        return UnitPlaces.Of(unit.Name, text, supplies.VolumesOf(unit.Name, SettingsOf(unit.Name, text)));
    }

    /// <summary>The unit manager also starts the loaded units that a unit needs or wants, so their files count too.</summary>
    private (string Unit, ImmutableArray<NamedData> Data)[] FindOwners(DesiredUnit unit)
    {
        var local = units.Current;
        if (_texts.TryGetValue(unit.Hash, out string? text))
        {
            local = local.SetItem(unit.Name, units.Recognise(unit.Name, text));
        }

        var pulled = unit.TargetState == TargetState.Launched ? Dependents.NeedsOf(unit.Name, StartedBy) : [];
        var owners = pulled.Where(name => local.GetValueOrDefault(name) is { IsStarted: false }).Prepend(unit.Name);
        return [.. owners.Select(name => (name, DataOf(name)))];

        ImmutableArray<NamedData> DataOf(string name) => local.TryGetValue(name, out var one) ? one.Data : [];

        ImmutableArray<string> StartedBy(string name) => local.TryGetValue(name, out var one) ? [.. one.Needs, .. one.Wants] : [];
    }

    private bool IsSupplied(DesiredUnit wanted, LocalUnit? present, Assignment orders, Action wake, CancellationToken cancel)
    {
        var needs = present?.Hash == wanted.Hash ? present.Application : null;
        if (needs is null && _texts.TryGetValue(wanted.Hash, out string? text))
        {
            needs = SettingsOf(wanted.Name, text);
        }

        if (needs is not null && present is null && Data?.Bars(wanted, needs) == true)
        {
            return false;
        }

        if (needs is not null && orders.Finished.Contains(wanted.Name))
        {
            needs = needs with { Fetches = [], Image = null };
        }

        if (needs is { HasSupplies: true })
        {
            return supplies.Request(wanted.Name, wanted.Hash, needs, wake, cancel);
        }

        supplies.Forget(wanted.Name);
        return needs is not null;
    }

    private async Task ReadTextsAsync((string UnitName, string Hash)[] loads, TaskFailures failures, CancellationToken cancel)
    {
        var earlier = _texts;
        var present = (loads.Length == 0 ? [] : units.Current.Values).ToLookup(unit => unit.Hash, unit => unit.Text);
        _texts = _texts.Clear();
        await Waiting.EachAsync(loads.GroupBy(load => load.Hash), Readers, async group =>
        {
            string? known = earlier.GetValueOrDefault(group.Key) ?? present[group.Key].FirstOrDefault();
            var reading = known is null ? registry.ReadUnitAsync(group.Key, cancel) : Task.FromResult<string?>(known);
            foreach (var load in group)
            {
                await failures.TryAsync(new(nameof(AgentTask.Load), load.UnitName), ReadAsync, isWhole: false);
            }

            async Task ReadAsync()
            {
                string text = await reading ?? throw new InvalidDataException("its unit file is not in the registry");
                ImmutableInterlocked.TryAdd(ref _texts, group.Key, text);
            }
        });
    }
}
