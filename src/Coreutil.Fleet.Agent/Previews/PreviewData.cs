using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Previews;

/// <summary>
/// Deletes the data that a <see cref="Preview"/> alone has created and used on this machine. The machine creates that data itself before
/// it loads a unit, and notes a claim. The load of any other unit with that data drops the claim for good. Each doubt therefore ends with
/// data that stays.
/// </summary>
/// <param name="path">The file with a line for each claim.</param>
public sealed partial class PreviewData(
    OwnedPlaces places, string path, IKeysApi keys, RegistryKeys layout, string machineId, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(2);

    /// <summary>Without claims, only a restored registry or a lost disk can leave a key of this machine.</summary>
    private static readonly TimeSpan _idlePause = TimeSpan.FromMinutes(30);

    private readonly Turns _turns = new();
    private bool _mayHaveKeys = File.Exists(path);

    private DataClaim[] _claims =
    [
        .. from line in File.Exists(path) ? File.ReadAllLines(path) : []
           let words = line.Split(' ', 4)
           where words.Length == 4
           select new DataClaim(words[0], words[1], words[2], DataPlace.Parse(words[3])),
    ];

    public required Func<IEnumerable<UnitPlaces>> ListLoaded { get; init; }

    /// <summary>Removes this machine's other notes about deleted data.</summary>
    public required Action<DataPlace> OnDeleted { get; init; }

    /// <summary>The orders that the agent follows. Null until it has read its units.</summary>
    public Assignment? Orders { get; set; }

    public bool IsOfPreview(string unit) => Orders?.Previews.ContainsKey(unit) == true;

    /// <summary>Must succeed before a unit is loaded.</summary>
    public async Task PrepareAsync(UnitPlaces unit, CancellationToken cancel)
    {
        string? id = Orders?.Previews.GetValueOrDefault(unit.Unit);
        if (id is null && !_claims.Any(claim => unit.Uses(claim.Place)))
        {
            return;
        }

        using var turn = await _turns.TakeAsync(cancel);
        var previews = await ReadAsync(cancel);
        foreach (var claim in _claims.Where(claim => claim.Preview != id && unit.Uses(claim.Place)))
        {
            // A machine that returns may get the next application of this name at once, which must not find the old files.
            bool isDue = FindPreview(previews, claim.Preview) is { IsActive: false };
            await (isDue ? DeleteAsync(claim, cancel) : Task.CompletedTask);
            Drop(claim, $"stays, because {unit.Unit} uses it");
        }

        if (id is not null && FindPreview(previews, id) is { } preview)
        {
            await ClaimAsync(unit, preview.IsActive ? id : throw new InvalidDataException("its preview has ended"), cancel);
        }
    }

    public async Task RunAsync(CancellationToken cancel)
    {
        for (long swept = time.GetTimestamp(); ; await Task.Delay(_pause, time, cancel))
        {
            // The heartbeats log the failures of etcd, and the next pass finds the same work.
            bool isDue = Orders is not null && (_mayHaveKeys || time.GetElapsedTime(swept) > _idlePause);
            swept = isDue && await ExpectedFailure.TryAsync(SweepAsync(cancel)) ? time.GetTimestamp() : swept;
        }
    }

    internal async Task SweepAsync(CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        var previews = await ReadAsync(cancel);
        foreach (var claim in _claims.Where(claim => FindPreview(previews, claim.Preview) is null))
        {
            Drop(claim, "stays, because its application is no preview any more");
        }

        foreach (var claim in _claims.Where(claim => FindPreview(previews, claim.Preview) is { IsActive: false }))
        {
            string key = layout.PreviewHolder(claim.Preview, machineId);
            string? failure = null;
            await ExpectedFailure.TryAsync(DeleteAsync(claim, cancel), reason => failure = reason);
            if (failure is not null && string.IsNullOrEmpty(previews.GetValueOrDefault(key)))
            {
                await keys.SetAsync(key, failure, new(), cancel);
            }
        }

        var needed = _claims.Select(claim => layout.PreviewHolder(claim.Preview, machineId));
        foreach (string key in previews.Keys.Where(key => key.EndsWith($"/holders/{machineId}", StringComparison.Ordinal)).Except(needed))
        {
            await keys.DeleteIfPresentAsync(key, cancel);
        }

        _mayHaveKeys = _claims.Length > 0;
    }

    [LoggerMessage(220, LogLevel.Information, "The data {Place} of a preview {Outcome}")]
    private static partial void LogOutcome(ILogger log, DataPlace place, string outcome);

    private async Task ClaimAsync(UnitPlaces unit, string id, CancellationToken cancel)
    {
        foreach (var place in unit.Created.Except(_claims.Select(claim => claim.Place)))
        {
            // The key comes first, because it keeps the preview's record for this machine.
            _mayHaveKeys = true;
            await keys.SetAsync(layout.PreviewHolder(id, machineId), "", new(), cancel);
            bool isShared = ListLoaded().Any(other => other.Uses(place) && IsForeign(other.Unit, id));
            if (!isShared && await places.CreateAsync(place, id, cancel) is { } identity)
            {
                // The latest claim is deleted first, because an earlier one may have made its parent.
                Save([new(id, identity, unit.Unit, place), .. _claims]);
            }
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
            Drop(claim, "is left alone, because somebody has replaced it, or given it to another container");
        }
    }

    private bool IsForeign(string unit, string id) =>
        Orders is { } orders && orders.Units.Any(one => one.Name == unit) && orders.Previews.GetValueOrDefault(unit) != id;

    private void Drop(DataClaim claim, string outcome)
    {
        if (_claims.Contains(claim))
        {
            Save([.. _claims.Except([claim])]);
            LogOutcome(log, claim.Place, outcome);
        }
    }

    private void Save(DataClaim[] claims)
    {
        AtomicFile.WriteAllText(path, string.Concat(claims.Select(one => $"{one.Preview} {one.Identity} {one.Unit} {one.Place}\n")));
        _claims = claims;
    }

    private async Task<Dictionary<string, string?>> ReadAsync(CancellationToken cancel) =>
        (await keys.ListFilesAsync(layout.Previews, cancel)).ToDictionary(node => node.Key, node => node.Value);

    private Preview? FindPreview(Dictionary<string, string?> previews, string id) =>
        OperationJson.ReadPreview(previews.GetValueOrDefault(layout.Preview(id)));

    /// <param name="Unit">The first user, whose file does not name the volumes of its image.</param>
    private sealed record DataClaim(string Preview, string Identity, string Unit, DataPlace Place);
}
