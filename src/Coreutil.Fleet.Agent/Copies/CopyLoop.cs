using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Uploads;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Copies;

/// <summary>
/// Lets a member keep a copy of each <see cref="Origin"/>, and publish what it has. It takes another member's copy, or else makes one of
/// what it has for its own units, and asks the origin last. It does not read the registry in a cluster without origins.
/// </summary>
public sealed partial class CopyLoop(
    OwnFiles own, CopyMaker maker, IKeysApi keys, RegistryKeys paths, string machineId, TimeProvider time, ILogger log)
{
    /// <summary>Each member waits this much longer than the one before it, so that usually one asks the origin, or none.</summary>
    internal static readonly TimeSpan OriginPatience = TimeSpan.FromMinutes(2);

    /// <summary>A copy waits this long for the end of deployments, because it would take their disk and processor.</summary>
    internal static readonly TimeSpan DeploymentPatience = TimeSpan.FromMinutes(5);

    internal static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan _patrol = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan _longestRetry = TimeSpan.FromHours(1);
    private static readonly TimeSpan _diskInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, Lack> _lacks = new(StringComparer.Ordinal);

    // The origins of earlier versions for which this machine has looked into its own engine and cache.
    private readonly HashSet<string> _searched = new(StringComparer.Ordinal);

    private volatile TaskCompletionSource _changed = Waiting.NewSignal();
    private volatile bool _hasOrigins;

    public LoopProgress Progress { get; } = new();

    /// <summary>An upload counts too, because copies may have given way to it.</summary>
    /// <param name="stored">A unit file as the registry has it.</param>
    public void OnUnitFile(string? stored)
    {
        if (Origin.In(stored).Any() || (_hasOrigins && FileUses.SumsIn(stored).Any()))
        {
            _changed.TrySetResult();
        }
    }

    public async Task RunAsync(CancellationToken cancel)
    {
        var pause = FirstPause;
        while (true)
        {
            await (_hasOrigins ? Waiting.AnyAsync(time, pause, cancel, _changed.Task) : _changed.Task.WaitAsync(cancel));
            if (_changed.Task.IsCompleted)
            {
                await Task.Delay(FirstPause, time, cancel);
                (_changed, pause) = (Waiting.NewSignal(), FirstPause);
            }

            using var pass = Progress.BeginPass();
            bool isComplete = await TryPassAsync(cancel);
            pause = !isComplete && pause * 2 < _patrol ? pause * 2 : _patrol;
        }
    }

    internal async Task PassAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var wanted = Origin.ListWanted(snapshot).ToArray();
        Origin[] earlier = [.. Origin.ListStored(snapshot).ExceptBy(wanted.Select(one => one.Origin.Key), origin => origin.Key)];
        HashSet<string> named = [.. wanted.Select(one => one.Origin.Key), .. earlier.Select(origin => origin.Key)];
        _searched.IntersectWith(named);
        Array.ForEach([.. _lacks.Keys.Except(wanted.Select(one => one.Origin.Key))], key => _lacks.Remove(key));
        foreach (var copy in snapshot.Copies.Values.Where(copy => !named.Contains(copy.Origin)))
        {
            await keys.DeleteIfPresentAsync(paths.Copy(copy.Origin, copy.Machine), cancel);
        }

        var copies = snapshot.Copies.Values.ToLookup(copy => copy.Origin);
        foreach (var (origin, job) in wanted)
        {
            string architecture = snapshot.Machines.GetValueOrDefault(job.TargetMachine ?? "")?.Architecture ?? "";
            var copy = await KeepWantedAsync(origin, architecture, ListUsable(origin, architecture), snapshot, cancel);
            await PublishAsync(origin, copy);
        }

        foreach (var origin in earlier)
        {
            await PublishAsync(origin, await KeepEarlierAsync(origin, ListUsable(origin, architecture: ""), snapshot, cancel));
        }

        _hasOrigins = named.Count > 0;

        // This member's own copy comes first.
        OriginCopy[] ListUsable(Origin origin, string architecture) =>
        [
            .. copies[origin.Key].Where(copy => copy.Serves(architecture) && snapshot.Machines.ContainsKey(copy.Machine))
                .OrderByDescending(copy => copy.Machine == machineId),
        ];

        async Task PublishAsync(Origin origin, OriginCopy? copy)
        {
            Progress.Stamp();
            if (TextOf(copy) is var text && text != TextOf(copies[origin.Key].FirstOrDefault(one => one.Machine == machineId)))
            {
                string key = paths.Copy(origin.Key, machineId);
                await (text is null ? keys.DeleteIfPresentAsync(key, cancel) : keys.SetAsync(key, text, new(), cancel));
            }
        }
    }

    private static string? TextOf(OriginCopy? copy) =>
        copy is null ? null : JsonSerializer.Serialize(copy, OperationJson.Default.OriginCopy);

    [LoggerMessage(172, LogLevel.Warning, "This member has no copy of {Origin}: {Cause}")]
    private static partial void LogLack(ILogger log, Origin origin, string cause);

    [LoggerMessage(173, LogLevel.Warning, "Cannot check this member's copies of images and downloads: {Cause}")]
    private static partial void LogFailure(ILogger log, string cause);

    /// <summary>Returns false if the next pass should come soon.</summary>
    private async Task<bool> TryPassAsync(CancellationToken cancel)
    {
        try
        {
            var snapshot = await RegistryTree.ReadAsync(keys, paths, cancel, FileUses.ListingPatience);
            await PassAsync(snapshot, cancel);
            return _lacks.Count == 0 && !snapshot.OpenDeployments.Any();
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            LogFailure(log, failure.Message);
            _hasOrigins = true;
            return false;
        }
    }

    /// <summary>Returns this member's copy, its failure, or null while it waits.</summary>
    private async Task<OriginCopy?> KeepWantedAsync(
        Origin origin, string architecture, OriginCopy[] usable, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var lack = _lacks[origin.Key] = _lacks.GetValueOrDefault(origin.Key) ?? new(time.GetTimestamp());
        try
        {
            bool yields = snapshot.OpenDeployments.Any() && time.GetElapsedTime(lack.Since) < DeploymentPatience;
            var copy = await FindWholeAsync(usable, isWanted: true, cancel);
            if (copy is null && !yields)
            {
                copy = await TakeAsync(usable, isWanted: true, cancel)
                    ?? await MakeIfDueAsync(origin, architecture, lack, snapshot, cancel);
            }

            if (copy is not null)
            {
                _lacks.Remove(origin.Key);
                return copy;
            }
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            if (lack.Failure != failure.Message)
            {
                LogLack(log, origin, failure.Message);
            }

            lack.Failure = failure.Message;
        }

        return lack.Failure is null ? null : new(origin.Key, machineId, Files: [], Failure: lack.Failure);
    }

    /// <summary>An earlier version gets only the room that is left, and is not worth a request to its origin.</summary>
    private async Task<OriginCopy?> KeepEarlierAsync(
        Origin origin, OriginCopy[] usable, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        try
        {
            var copy = await FindWholeAsync(usable, isWanted: false, cancel);
            if (copy is not null || snapshot.OpenDeployments.Any())
            {
                return copy;
            }

            return await TakeAsync(usable, isWanted: false, cancel)
                ?? (_searched.Add(origin.Key) ? await MakeAsync(origin, isWanted: false, asksOrigin: false, cancel) : null);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            // The history of a cluster always outgrows the limit, so this is no fault.
            return null;
        }
    }

    private async Task<OriginCopy?> FindWholeAsync(OriginCopy[] usable, bool isWanted, CancellationToken cancel)
    {
        var copy = Array.Find(usable, one => one.Files.All(sum => own.Store.FindLength(sum) is not null));
        foreach (string sum in isWanted ? copy?.Files ?? [] : [])
        {
            if (!await own.Store.CheckAsync(sum, cancel))
            {
                return null;
            }
        }

        return copy is null ? null : copy with { Machine = machineId };
    }

    /// <summary>Returns null if no other member has a copy.</summary>
    private async Task<OriginCopy?> TakeAsync(OriginCopy[] usable, bool isWanted, CancellationToken cancel)
    {
        if (Array.Find(usable, one => one.Machine != machineId) is not { } copy)
        {
            return null;
        }

        long present = copy.Files.Distinct().Sum(sum => own.Store.FindLength(sum) ?? 0);
        await own.MakeRoomForCopyAsync(copy.Length - present, isWanted, cancel);
        foreach (string sum in copy.Files)
        {
            await own.KeepCopyAsync(sum, isWanted, cancel);
        }

        return copy with { Machine = machineId };
    }

    private async Task<OriginCopy?> MakeIfDueAsync(
        Origin origin, string architecture, Lack lack, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var age = time.GetElapsedTime(lack.Since);
        bool isForOtherProcessor = origin.Image is not null && architecture.Length > 0 && architecture != MachineEngine.Processor;
        if (age < lack.NextTry || isForOtherProcessor)
        {
            return null;
        }

        int rank = snapshot.Machines.Values.Where(machine => machine.IsMember).TakeWhile(machine => machine.Id != machineId).Count();
        try
        {
            return await MakeAsync(origin, isWanted: true, asksOrigin: age >= OriginPatience * (rank + 1), cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            // Each try may be a whole transfer, so the pauses grow with the age.
            age = time.GetElapsedTime(lack.Since);
            lack.NextTry = age + (age < _longestRetry ? age : _longestRetry);
            throw;
        }
    }

    /// <summary>Nobody knows the size of a pull or a download in advance, so the work ends when the disk runs short.</summary>
    private async Task<OriginCopy?> MakeAsync(Origin origin, bool isWanted, bool asksOrigin, CancellationToken cancel)
    {
        own.CheckDiskForCopy();
        OriginCopy? copy = null;
        await Waiting.UntilFirstEndAsync(
            [WatchDiskAsync, async stop => copy = await maker.MakeAsync(origin, isWanted, asksOrigin, stop)], cancel);
        cancel.ThrowIfCancellationRequested();
        return copy;
    }

    private async Task WatchDiskAsync(CancellationToken cancel)
    {
        while (true)
        {
            await Task.Delay(_diskInterval, time, cancel);
            own.CheckDiskForCopy();
        }
    }

    /// <summary>An origin of a placed unit, of which this member has no copy.</summary>
    private sealed class Lack(long since)
    {
        public long Since => since;

        /// <summary>The age at which this member may try to make the copy again.</summary>
        public TimeSpan NextTry { get; set; }

        public string? Failure { get; set; }
    }
}
