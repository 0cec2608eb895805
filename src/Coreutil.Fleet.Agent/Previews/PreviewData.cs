using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Previews;

/// <summary>
/// Deletes the data that a <see cref="Preview"/> alone has created and used on this machine. The machine creates that data itself before
/// it loads a unit, and notes a claim. The load of any other unit with that data drops the claim for good. Each doubt therefore ends with
/// data that stays. Each place has its own lock, so a hung engine or a slow deletion delays only the units with that data.
/// </summary>
/// <param name="path">The file with a line for each claim.</param>
public sealed partial class PreviewData(
    OwnedPlaces places, string path, IKeysApi keys, RegistryKeys layout, string machineId, TimeProvider time, ILogger log)
{
    private const string LeftAlone = "is left alone, because somebody has replaced it, or given it to another container";

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(2);

    /// <summary>Without claims, only a restored registry or a lost disk can leave a key of this machine.</summary>
    private static readonly TimeSpan _idlePause = TimeSpan.FromMinutes(30);

    private readonly PlaceLocks _locks = new();

    // Directories may share a new parent, so they are created one at a time.
    private readonly Turns _directoryTurns = new();

    private readonly Turns _keyTurns = new();
    private readonly Lock _saving = new();

    // The previews that need their key although they have no claim yet.
    private ImmutableList<string> _claiming = [];
    private int _keysSet;
    private volatile bool _mayHaveKeys = File.Exists(path);

    // The units that the agent's present pass is about to load.
    private ImmutableList<UnitPlaces> _admitted = [];

    private volatile DataClaim[] _claims =
    [
        .. from line in File.Exists(path) ? File.ReadAllLines(path) : []
           let words = line.Split(' ', 4)
           where words.Length == 4
           select new DataClaim(words[0], words[1], words[2], DataPlace.Parse(words[3])),
    ];

    public required Func<IEnumerable<UnitPlaces>> ListLoaded { get; init; }

    /// <summary>Removes this machine's other notes about data that has left its place.</summary>
    public required Action<DataPlace> OnDeleted { get; init; }

    /// <summary>The orders that the agent follows. Null until it has read its units.</summary>
    public Assignment? Orders { get; internal set; }

    public bool IsOfPreview(string unit) => Orders?.Previews.ContainsKey(unit) == true;

    /// <summary>Call it at the beginning of each pass of the agent.</summary>
    public void Follow(Assignment orders)
    {
        Orders = orders;
        _admitted = [];
    }

    /// <summary>Must succeed before a unit is loaded. It takes as long as the engine or the disk does.</summary>
    public async Task PrepareAsync(UnitPlaces unit, CancellationToken cancel)
    {
        string? id = Orders?.Previews.GetValueOrDefault(unit.Unit);
        await _locks.WaitAsync(unit.Used, cancel);
        foreach (var claim in FindRivals(unit))
        {
            await _locks.RunAsync(claim.Place, () => ReleaseAsync(claim, unit.Unit, cancel), cancel);
        }

        if (id is null || await FindPreviewAsync(id, cancel) is not { } preview)
        {
            return;
        }

        if (!preview.IsActive)
        {
            throw new InvalidDataException("its preview has ended");
        }

        // The unit may name the new place of data that this machine has not set aside yet.
        foreach (var claim in _claims.Where(claim => claim.Preview == id && FindAside(claim, preview) is { } aside && unit.Uses(aside)))
        {
            await _locks.RunAsync(claim.Place, () => SetAsideIfTakenAsync(claim, cancel), cancel);
        }

        foreach (var place in unit.Created.Where(place => !IsClaimed(place)))
        {
            await _locks.RunAsync(place, () => ClaimAsync(unit.Unit, place, id, cancel), cancel);
        }
    }

    /// <summary>
    /// Returns false if other work has touched the data since <see cref="PrepareAsync"/>, which must then run again. Otherwise the unit
    /// counts as loaded for this pass.
    /// </summary>
    public bool TryAdmit(UnitPlaces unit)
    {
        // A claim takes its lock first and then looks for users, so one of the two sides always sees the other.
        ImmutableInterlocked.Update(ref _admitted, admitted => admitted.Add(unit));
        return !_locks.IsAnyHeld(unit.Used) && FindRivals(unit).Length == 0;
    }

    /// <summary>
    /// A restore creates the data that is missing, and replaces each directory by its download. The claim names that download before
    /// the rename, so no crash leaves restored files without a claim.
    /// </summary>
    public async Task ClaimRestoredAsync(DataTask task, CancellationToken cancel)
    {
        foreach (var place in task.Data.Select(DataPlace.Parse).Where(place => place.Kind is DataKind.StateDirectory or DataKind.Volume))
        {
            await _locks.RunAsync(place, () => ClaimWithDownloadAsync(place), cancel);
        }

        async Task ClaimWithDownloadAsync(DataPlace place)
        {
            await ClaimAsync(task.Unit, place, task.Preview!, cancel);
            if (Array.Find(_claims, one => one.Place == place && one.Preview == task.Preview) is { } claim)
            {
                var wider = claim with { Identity = places.AddDownload(place, claim.Identity) };
                Save(claims => Array.ConvertAll(claims, one => one == claim ? wider : one));
            }
        }
    }

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        for (long swept = time.GetTimestamp(); ; await Task.Delay(_pause, time, cancel))
        {
            using var pass = Progress.BeginPass();

            // The heartbeats log the failures of etcd, and the next pass finds the same work.
            bool isDue = Orders is not null && (_mayHaveKeys || time.GetElapsedTime(swept) > _idlePause);
            swept = isDue && await ExpectedFailure.TryAsync(SweepAsync(cancel)) ? time.GetTimestamp() : swept;
        }
    }

    internal async Task SweepAsync(CancellationToken cancel)
    {
        // The preview of a later claim may be missing from this reading.
        var claims = _claims;
        int keysBefore = _keysSet;
        var previews = await RegistryTree.ReadPreviewsAsync(keys, layout, cancel);
        var holders = (await keys.ListFilesAsync(layout.Previews, cancel)).ToDictionary(node => node.Key, node => node.Value);
        foreach (var claim in claims.Where(claim => previews.GetValueOrDefault(claim.Preview) is null))
        {
            Drop(claim, "stays, because its application is no preview any more");
        }

        foreach (var claim in claims.Where(claim => previews.GetValueOrDefault(claim.Preview) is { IsActive: false }))
        {
            string key = layout.PreviewHolder(claim.Preview, machineId);
            string? failure = null;
            var deletion = _locks.RunAsync(claim.Place, () => DeleteIfEndedAsync(claim, cancel), cancel);
            await ExpectedFailure.TryAsync(deletion, reason => failure = reason);
            if (failure is not null && string.IsNullOrEmpty(holders.GetValueOrDefault(key)))
            {
                await keys.SetAsync(key, failure, new(), cancel);
            }
        }

        // The load of the unit that needs the place reports a failure.
        foreach (var claim in claims.Where(claim => FindAside(claim, previews.GetValueOrDefault(claim.Preview)) is not null))
        {
            await ExpectedFailure.TryAsync(_locks.RunAsync(claim.Place, () => SetAsideIfTakenAsync(claim, cancel), cancel));
        }

        using var turn = await _keyTurns.TakeAsync(cancel);
        string[] held = [.. _claiming, .. _claims.Select(claim => claim.Preview)];
        var needed = held.Select(id => layout.PreviewHolder(id, machineId));

        // A key that was set after the first reading is left to the next sweep.
        bool hasNewKeys = _keysSet != keysBefore;
        foreach (string key in holders.Keys.Where(key => key.EndsWith($"/holders/{machineId}", StringComparison.Ordinal)).Except(needed))
        {
            await keys.DeleteIfPresentAsync(key, cancel);
        }

        _mayHaveKeys = held.Length > 0 || hasNewKeys;
    }

    [LoggerMessage(220, LogLevel.Information, "The data {Place} of a preview {Outcome}")]
    private static partial void LogOutcome(ILogger log, DataPlace place, string outcome);

    private static DataPlace? FindAside(DataClaim claim, Preview? preview) =>
        preview is { IsActive: true } && preview.Aside?.GetValueOrDefault(claim.Place.Key) is { } key ? DataPlace.Parse(key) : null;

    private bool IsClaimed(DataPlace place) => _claims.Any(claim => claim.Place == place);

    /// <summary>Returns the claims of other previews on the unit's data.</summary>
    private DataClaim[] FindRivals(UnitPlaces unit)
    {
        string? id = Orders?.Previews.GetValueOrDefault(unit.Unit);
        return Array.FindAll(_claims, claim => claim.Preview != id && unit.Uses(claim.Place));
    }

    /// <summary>A machine that returns may get the next application of this name at once, which must not find the old files.</summary>
    private async Task ReleaseAsync(DataClaim claim, string user, CancellationToken cancel)
    {
        await DeleteIfEndedAsync(claim, cancel);
        await SetAsideIfTakenAsync(claim, cancel);
        Drop(claim, $"stays, because {user} uses it");
    }

    private async Task ClaimAsync(string unit, DataPlace place, string id, CancellationToken cancel)
    {
        if (IsClaimed(place))
        {
            return;
        }

        ImmutableInterlocked.Update(ref _claiming, claiming => claiming.Add(id));
        try
        {
            // The key comes first, because it keeps the preview's record for this machine.
            await SetKeyAsync(id, cancel);
            using var turn = place.Kind == DataKind.Volume ? null : await _directoryTurns.TakeAsync(cancel);
            bool isShared = Volatile.Read(ref _admitted).Concat(ListLoaded()).Any(other => other.Uses(place) && IsForeign(other.Unit, id));
            if (!isShared && await places.CreateAsync(place, id, cancel) is { } identity)
            {
                // The latest claim is deleted first, because an earlier one may have made its parent.
                Save(claims => [new(id, identity, unit, place), .. claims]);
            }
        }
        finally
        {
            ImmutableInterlocked.Update(ref _claiming, claiming => claiming.Remove(id));
        }
    }

    private async Task SetKeyAsync(string id, CancellationToken cancel)
    {
        using var turn = await _keyTurns.TakeAsync(cancel);
        _mayHaveKeys = true;
        try
        {
            await keys.SetAsync(layout.PreviewHolder(id, machineId), "", new(), cancel);
        }
        finally
        {
            _keysSet++;
        }
    }

    /// <summary>It looks at the claim and the preview again, because the wait for the lock may have been long.</summary>
    private async Task DeleteIfEndedAsync(DataClaim claim, CancellationToken cancel)
    {
        if (_claims.Contains(claim) && await FindPreviewAsync(claim.Preview, cancel) is { IsActive: false })
        {
            await DeleteAsync(claim, cancel);
        }
    }

    /// <summary>The claim on the new place comes first, so that no crash leaves files that the preview's end would miss.</summary>
    /// <exception cref="IOException">The files cannot be moved at present.</exception>
    private async Task SetAsideIfTakenAsync(DataClaim claim, CancellationToken cancel)
    {
        if (!_claims.Contains(claim) || FindAside(claim, await FindPreviewAsync(claim.Preview, cancel)) is not { } aside)
        {
            return;
        }

        if (ListLoaded().FirstOrDefault(one => one.Uses(claim.Place)) is { } user)
        {
            throw new IOException($"{claim.Place} of a preview cannot be set aside while {user.Unit} is loaded");
        }

        var moved = claim with { Identity = OwnedPlaces.WithoutParents(claim.Identity), Place = aside };
        Save(claims => [.. claims.Prepend(moved).Distinct()]);
        if (await places.SetAsideAsync(claim.Place, claim.Identity, aside, cancel))
        {
            OnDeleted(claim.Place);
            Drop(claim, $"is set aside as {aside}");
        }
        else
        {
            Drop(claim, LeftAlone);
        }
    }

    /// <summary>Leaves the claim as it is while a unit of the preview is still loaded.</summary>
    private async Task DeleteAsync(DataClaim claim, CancellationToken cancel)
    {
        string[] users = [.. ListLoaded().Where(one => one.Unit == claim.Unit || one.Uses(claim.Place)).Select(one => one.Unit)];
        if (Array.Find(users, user => IsForeign(user, claim.Preview)) is { } successor)
        {
            Drop(claim, $"stays, because {successor} uses it");
        }
        else if (users.Length == 0 && await places.DeleteAsync(claim.Place, claim.Identity, cancel))
        {
            OnDeleted(claim.Place);
            Drop(claim, "is deleted");
        }
        else if (users.Length == 0)
        {
            Drop(claim, LeftAlone);
        }
    }

    private bool IsForeign(string unit, string id) =>
        Orders is { } orders && orders.Units.Any(one => one.Name == unit) && orders.Previews.GetValueOrDefault(unit) != id;

    private void Drop(DataClaim claim, string outcome)
    {
        if (_claims.Contains(claim))
        {
            Save(claims => [.. claims.Except([claim])]);
            LogOutcome(log, claim.Place, outcome);
        }
    }

    private void Save(Func<DataClaim[], DataClaim[]> change)
    {
        lock (_saving)
        {
            var claims = change(_claims);
            AtomicFile.WriteAllText(path, string.Concat(claims.Select(one => $"{one.Preview} {one.Identity} {one.Unit} {one.Place}\n")));
            _claims = claims;
        }
    }

    private async Task<Preview?> FindPreviewAsync(string id, CancellationToken cancel) =>
        (await RegistryTree.ReadPreviewsAsync(keys, layout, cancel)).GetValueOrDefault(id);

    /// <param name="Unit">The first user, whose file does not name the volumes of its image.</param>
    private sealed record DataClaim(string Preview, string Identity, string Unit, DataPlace Place);
}
