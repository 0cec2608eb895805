using System.Text.Json;
using Coreutil.Core.Go;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Repositories;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>
/// Makes one backup: freeze, copy, thaw, upload. The copy is what a crash would leave, so fleet needs no knowledge of databases. It is
/// always whole, because the times of files do not show a write through mmap.
/// </summary>
internal sealed class Saving(WorkOrder order, WorkFolder folder, Restic restic, TimeProvider time, CancellationToken cancel)
{
    /// <summary>A program may replace a few files all the time, as Redis does with its dump, but hardly this many.</summary>
    private const int ManyFiles = 50;

    private readonly DataTask _task = order.Task;
    private readonly FileTools _files = new(time, cancel);

    private string Advice => $"run 'fleetctl data restore {_task.Unit}', or {Acceptance}";

    private string Acceptance => $"accept these files with '{ForcedBackup}'";

    private string ForcedBackup => $"fleetctl data backup --force {_task.Unit}";

    public async Task<DataResult> RunAsync()
    {
        if (Array.Find(order.Paths, path => $"{restic.Access.Directory}/".StartsWith($"{path}/", StringComparison.Ordinal)) is { } outer)
        {
            throw new IOException($"the repository lies in {outer}, so it would back up itself: choose another one");
        }

        // The store is asked first, so that no unit pauses in vain.
        var newest = (await restic.OpenAsync(_task.MayCreate, creator: ForcedBackup)).FirstOrDefault();
        var tallies = await CountAsync(order.Paths, newest);
        int generation = await MarkAsync(newest, tallies.Sum(tally => tally.Bytes));

        // A clock that was set back must not hide the new snapshot behind its predecessor.
        var now = time.GetUtcNow();
        var planned = new DataSnapshot("", newest?.Time >= now ? newest.Time.AddTicks(1) : now, generation, 0, 0, TimeSpan.Zero);
        var saved = _task.Action == DataAction.Backup && _task.Pause > TimeSpan.Zero
            ? await SaveCopyAsync(planned, tallies.Sum(tally => tally.Allocated))
            : await UploadAsync(planned, folder.Location, order.Paths, tallies);

        // A move would lose what an unknown writer adds, and the snapshot may be torn.
        if (_task.Action == DataAction.FinalBackup && await _files.FindChangedAsync(order.Paths, now) is { } changed)
        {
            await restic.ForgetAsync(saved.Id);
            throw new IOException($"{changed} has changed after the stop: let only units that name this data write it");
        }

        // The unit of a final backup is down.
        string? expiry = _task.Action == DataAction.Backup ? await restic.ExpireAsync(_task.Keep) : null;
        string?[] warnings = [restic.Access.Warning, expiry, .. order.Paths.Select(FileTools.WhyFixed)];
        return new() { Snapshot = saved, Warnings = [.. warnings.OfType<string>()] };
    }

    private async Task<Tally[]> CountAsync(string[] paths, DataSnapshot? newest)
    {
        if (Array.Find(paths, path => !Path.Exists(path)) is { } missing)
        {
            throw new DataFaultException(DataFault.NoFiles, $"{missing} does not exist: start the unit, or restore its data");
        }

        var tallies = await Task.WhenAll(paths.Select(_files.CountAsync));
        if (_task.IsForced || newest is { Bytes: 0 } || tallies.Any(tally => tally.Bytes > 0))
        {
            return tallies;
        }

        string advice = newest is null ? $"check that the unit writes there, or {Acceptance}" : Advice;
        throw new DataFaultException(DataFault.NoFiles, $"{string.Join(" and ", _task.Data)} is empty: {advice}");
    }

    /// <summary>Returns the generation of this copy. The mark comes before the snapshot, which would otherwise look foreign.</summary>
    private async Task<int> MarkAsync(DataSnapshot? newest, long bytes)
    {
        string?[] identities = await Task.WhenAll(order.Paths.Select(_files.IdentifyAsync));
        var present = _task.Data.Zip(identities).ToDictionary(pair => pair.First, pair => pair.Second ?? "");
        var mark = CopyMark.Read(CopyMark.PathOf(order));
        int generation = mark?.Generation ?? 1;
        string? reason = newest is null ? null : CopyMark.WhyForeign(mark, present, newest);
        if (reason is null && newest?.Generation == generation && await HasBegunAnewAsync(newest, bytes))
        {
            reason = "the data has shrunk, and all files of the last backup are gone, as if the program has begun anew";
        }

        if (reason is not null)
        {
            generation = _task.IsForced ? newest!.Generation + 1 : throw new IOException($"{reason}: {Advice}");
        }

        new CopyMark(generation, present).Write(CopyMark.PathOf(order));
        return generation;
    }

    /// <summary>An emptied directory keeps its identity. The dumps and uploads of a unit without a pause may all come and go.</summary>
    private async Task<bool> HasBegunAnewAsync(DataSnapshot newest, long bytes)
    {
        bool isDatabase = _task.Action == DataAction.Backup && _task.Pause > TimeSpan.Zero;
        long leastBytes = newest.Files >= ManyFiles ? newest.Bytes : newest.Bytes / 2;
        return isDatabase && bytes < leastBytes && !await _files.HasOlderFileAsync(order.Paths, newest.Time);
    }

    private async Task<DataSnapshot> SaveCopyAsync(DataSnapshot planned, long bytes)
    {
        string scratch = Path.Combine(FileTools.SideOf(order.Paths[0]), DataWork.Scratch);
        string[] names = Array.ConvertAll(_task.Data, key => $"{key.Split(':')[0]}/{key.Split(':', 2)[1].TrimStart('/')}");
        string[] copies = Array.ConvertAll(names, name => Path.Combine(scratch, name));
        try
        {
            Room.Require(scratch, bytes);
            await _files.CreateSideAsync(order.Paths[0]);
            Array.ForEach(copies, copy => Directory.CreateDirectory(Path.GetDirectoryName(copy)!));
            planned = planned with { Pause = await CopyFrozenAsync(copies) };
        }
        catch (IOException failure)
        {
            throw new DataFaultException(DataFault.NoCopy, failure.Message, failure);
        }

        return await UploadAsync(planned, scratch, names, await CountAsync(copies, restic.Snapshots!.FirstOrDefault()));
    }

    /// <summary>Returns the length of the pause.</summary>
    private async Task<TimeSpan> CopyFrozenAsync(string[] copies)
    {
        if (order.FreezeError is { } error)
        {
            throw new IOException(error);
        }

        using var limit = new CancellationTokenSource(order.Groups.Length > 0 ? _task.Pause : Timeout.InfiniteTimeSpan, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancel);
        var (freezer, files) = (new Freezer(folder.FrozenFile), new FileTools(time, either.Token));
        long begun = time.GetTimestamp();
        try
        {
            await freezer.FreezeAsync(order.Groups, time, either.Token);
            var frozenAt = time.GetUtcNow();
            foreach (var (path, copy) in order.Paths.Zip(copies))
            {
                await files.CopyAsync(path, copy);
            }

            if (await files.FindChangedAsync(order.Paths, frozenAt) is { } changed)
            {
                throw new IOException($"{changed} has changed during the pause: let only units that name this data write it");
            }

            return order.Groups.All(Freezer.IsFrozen)
                ? time.GetElapsedTime(begun)
                : throw new IOException("a unit has ended or was thawed during the pause: try again");
        }
        catch (OperationCanceledException late) when (!cancel.IsCancellationRequested)
        {
            throw new IOException($"the copy takes longer than BackupPause={GoDuration.Format(_task.Pause)}: raise that limit", late);
        }
        finally
        {
            freezer.Thaw();
        }
    }

    /// <param name="paths">Absolute, or relative to the directory, which gets the manifest.</param>
    private async Task<DataSnapshot> UploadAsync(DataSnapshot planned, string directory, string[] paths, Tally[] tallies)
    {
        bool isExact = _task.Action == DataAction.FinalBackup || _task.Pause > TimeSpan.Zero;
        var entries = tallies.Select((tally, index) => new ManifestEntry(_task.Data[index], paths[index], tally.Files, tally.Bytes));
        var manifest = new Manifest(
            _task.Unit, planned.Generation, MachineEngine.Processor, isExact, [.. entries], _task.UnitHash, _task.Image);
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(manifest, WorkJson.Default.Manifest);
        await File.WriteAllBytesAsync(Path.Combine(directory, Manifest.FileName), json, cancel);
        planned = planned with { Files = tallies.Sum(tally => tally.Files), Bytes = tallies.Sum(tally => tally.Bytes) };
        planned = planned with { Holes = tallies.Sum(tally => Math.Max(0, tally.Bytes - tally.Allocated)) };
        return await restic.SaveAsync(planned, directory, paths.Prepend(Manifest.FileName), rereads: isExact);
    }
}
