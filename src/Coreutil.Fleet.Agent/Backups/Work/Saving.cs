using System.Text.Json;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Makes one backup: it judges the files, copies and uploads them, and lets old snapshots expire.</summary>
internal sealed class Saving(WorkOrder order, WorkFolder folder, Restic restic, TimeProvider time, CancellationToken cancel)
{
    /// <summary>A program may replace a few files all the time, as Redis does with its dump, but hardly this many.</summary>
    private const int ManyFiles = 50;

    private readonly DataTask _task = order.Task;
    private readonly FileTools _files = new(time, cancel);
    private Omission[] _omissions = [];

    public StoreCare Care { get; init; } = StoreCare.For(order.Task, restic);

    public Func<string, bool> CanCopyLive { get; init; } = LiveCopy.IsProven;

    private string Advice => $"run {Hint.Of("data restore", _task.Unit)}, or {Acceptance}";

    private string Acceptance => $"accept these files with '{ForcedBackup}'";

    private string ForcedBackup => Hint.Line("data backup --force", _task.Unit);

    public async Task<DataResult> RunAsync()
    {
        if (Array.Find(order.Paths, path => FileTools.IsIn(restic.Access.Directory ?? "", path)) is { } outer)
        {
            throw new IOException($"the repository lies in {outer}, so it would back up itself: choose another one");
        }

        _omissions = await new Omissions(order, _files).FindAsync();
        if (_task.Bounds.IsGuarded && Array.FindAll(_omissions, one => one.HasData) is [_, ..] lost)
        {
            throw new IOException(
                $"a move would leave behind {string.Join(", and ", lost.Select(one => one.Name))}: keep these files in a "
                + $"StateDirectory= or Volume=, or move without them with {Hint.Of("data move --force", _task.Unit, "MACHINE")}");
        }

        // The store is asked first, so that no unit pauses in vain.
        var newest = (await restic.OpenAsync(_task.MayCreate, creator: ForcedBackup)).FirstOrDefault();
        var tallies = await CountAsync(order.Paths, newest);
        var planned = await MarkAsync(newest, tallies.Sum(tally => tally.Bytes));
        var now = time.GetUtcNow();
        bool needsStillFiles = _task.Action == DataAction.FinalBackup || _task.Pause > TimeSpan.Zero;
        bool copies = _task.Action == DataAction.Backup && needsStillFiles && HasRoomForCopy(tallies);
        var saved = copies ? await SaveCopyAsync(planned) : await UploadAsync(planned, folder.Location, order.Paths, tallies);

        // A move would lose what an unknown writer adds, and the snapshot may be torn.
        if (needsStillFiles && !copies && await _files.FindChangedAsync(order.Paths, now) is { } changed)
        {
            await restic.ForgetAsync([saved.Id]);
            throw new IOException($"{changed} has changed after the stop: let only units that name this data write it");
        }

        string?[] warnings =
        [
            restic.Access.Warning, await ExpireAsync(), .. order.Paths.Select(FileTools.WhyFixed),
            .. _task.Data.Select(key => FindEmptied(key, saved)),
        ];
        var result = new DataResult { Snapshot = saved, Warnings = [.. warnings.OfType<string>()] };
        return Omissions.AddTo(result with { Gap = Omissions.DescribeGap(_omissions) }, _omissions);
    }

    private static string HashOf(string key) => UnitText.HashOf(key)[..8];

    /// <summary>The warning lasts as long as a snapshot of this copy has the files.</summary>
    private string? FindEmptied(string key, DataSnapshot saved)
    {
        var last = Array.Find(restic.Snapshots!, one => one.Filled?.Split(':').Contains(HashOf(key)) == true);
        return last != saved && last?.Generation == saved.Generation
            ? $"{key} has been emptied: if that is a mistake, run {Hint.Of("data restore", _task.Unit, "--snapshot", last.Id)}"
            : null;
    }

    /// <summary>Returns a warning, or null. The unit of a final backup is down, so that one spends no time here.</summary>
    private async Task<string?> ExpireAsync()
    {
        if (_task.Action == DataAction.FinalBackup)
        {
            return null;
        }

        string? warning = Care.NeedsRepair
            ? $"no snapshot expires while the repository is damaged: see {Hint.Of("data list", _task.Unit)}"
            : await restic.ExpireAsync(_task.Keep, _task.LongestGap, _task.Options.Expires);
        return warning is not null && _task.Options.Expires ? throw new IOException(warning) : warning;
    }

    /// <summary>The files of stopped units are read in place if the disk is too small.</summary>
    private bool HasRoomForCopy(Tally[] tallies)
    {
        long bytes = order.Paths.All(LiveCopy.MayShareBlocks) ? 0 : tallies.Sum(tally => tally.Allocated);
        string? lack = FileTools.FindLackOfRoom(order.Paths, bytes);
        if (lack is not null && order is not { Groups: [], FreezeError: null })
        {
            throw new DataFaultException(DataFault.NoCopy, $"{lack}, or stop the unit for a backup without a copy");
        }

        return lack is null;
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

    /// <summary>Returns the next snapshot with its generation and time. The mark comes first, or that would look foreign.</summary>
    private async Task<DataSnapshot> MarkAsync(DataSnapshot? newest, long bytes)
    {
        var present = _task.Data.Zip(order.Paths).ToDictionary(pair => pair.First, pair => PlaceIdentity.Of(pair.Second));
        var mark = CopyMark.Find(order);
        int generation = mark?.Generation ?? 1;
        if (newest is not null && !restic.Owner.Owns(newest) && mark?.Cluster is { } cluster && cluster == restic.Owner.Cluster)
        {
            // An ancestor may still run. Its later generations do not outdate what this cluster has restored.
            newest = newest with { Generation = generation - 1 };
        }

        string? reason = newest is null ? null : CopyMark.WhyForeign(mark, present, newest);
        if (reason is null && newest?.Generation == generation && await HasBegunAnewAsync(newest, bytes))
        {
            reason = "the data has shrunk, and all files of the last backup are gone, as if the program has begun anew";
        }

        if (reason is not null)
        {
            generation = _task.IsForced ? newest!.Generation + 1 : throw new IOException($"{reason}: {Advice}");
        }

        (generation, var date) = SnapshotList.PlaceAfter(newest, generation, time.GetUtcNow());
        var marks = present.ToDictionary(place => place.Key, place => $"{place.Value}");
        new CopyMark(generation, marks, restic.Owner.Cluster).Write(CopyMark.PathOf(order));
        return new("", date, generation, 0, 0, TimeSpan.Zero);
    }

    /// <summary>An emptied directory keeps its identity. The dumps and uploads of a unit without a pause may all come and go.</summary>
    private async Task<bool> HasBegunAnewAsync(DataSnapshot newest, long bytes)
    {
        bool isDatabase = _task.Action == DataAction.Backup && _task.Pause > TimeSpan.Zero;
        long leastBytes = newest.Files >= ManyFiles ? newest.Bytes : newest.Bytes / 2;
        return isDatabase && bytes < leastBytes && !await _files.HasOlderFileAsync(order.Paths, newest.Time);
    }

    private async Task<DataSnapshot> SaveCopyAsync(DataSnapshot planned)
    {
        string scratch = Path.Combine(FileTools.SideOf(order.Paths[0]), DataWork.Scratch);
        string[] names = Array.ConvertAll(_task.Data, ManifestEntry.PathOfCopy);
        string[] copies = Array.ConvertAll(names, name => Path.Combine(scratch, name));
        try
        {
            await _files.CreateSideAsync(order.Paths[0]);
            Array.ForEach(copies, copy => Directory.CreateDirectory(Path.GetDirectoryName(copy)!));
            planned = planned with { Pause = await new PausedCopy(order, folder, CanCopyLive, time, cancel).RunAsync(copies) };
        }
        catch (IOException failure) when (failure is not DataFaultException)
        {
            throw new DataFaultException(DataFault.NoCopy, failure.Message, failure);
        }

        return await UploadAsync(planned, scratch, names, await CountAsync(copies, restic.Snapshots!.FirstOrDefault()));
    }

    /// <param name="paths">Absolute, or relative to the directory, which gets the manifest.</param>
    private async Task<DataSnapshot> UploadAsync(DataSnapshot planned, string directory, string[] paths, Tally[] tallies)
    {
        bool isExact = _task.Action == DataAction.FinalBackup || _task.Pause > TimeSpan.Zero;
        var entries = tallies.Select((one, index) => new ManifestEntry(_task.Data[index], paths[index], one.Files, one.Bytes)
        {
            Location = order.Paths[index],
        });
        var manifest = new Manifest(_task.Unit, planned.Generation, MachineEngine.Processor, isExact, [.. entries])
        {
            UnitHash = _task.UnitHash,
            Image = _task.Image,
            App = _task.App,
            Omissions = _omissions,
        };
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(manifest, WorkJson.Default.Manifest);
        await File.WriteAllBytesAsync(Path.Combine(directory, Manifest.FileName), json, cancel);

        // The target of a move reads all of the final backup.
        if (_task.Action == DataAction.FinalBackup)
        {
            return await SaveAsync();
        }

        return await Care.SaveAsync(SaveOrMakeRoomAsync, _task.Options);

        Task<DataSnapshot> SaveAsync() => restic.SaveAsync(
            WithFacts(planned, tallies), directory, paths.Prepend(Manifest.FileName), isExact || _task.Options.Repairs, isLive: !isExact);

        async Task<DataSnapshot> SaveOrMakeRoomAsync()
        {
            try
            {
                return await SaveAsync();
            }
            catch (IOException) when (!Care.NeedsRepair && restic.IsFull)
            {
                // A full store would otherwise stay full. The prune also removes what this attempt has written.
                await restic.ExpireAsync(_task.Keep, _task.LongestGap, _task.Options.Expires);
                await restic.TryAsync("prune");
                throw;
            }
        }
    }

    private DataSnapshot WithFacts(DataSnapshot planned, Tally[] tallies) => planned with
    {
        DataId = _task.DataId,
        Keep = _task.Keep,
        Files = tallies.Sum(tally => tally.Files),
        Bytes = tallies.Sum(tally => tally.Bytes),
        Linked = tallies.Sum(tally => tally.Linked),
        Holes = tallies.Sum(tally => Math.Max(0, tally.Bytes - tally.Linked - tally.Allocated)),
        Filled = string.Join(':', _task.Data.Where((_, index) => tallies[index].Bytes > 0).Select(HashOf)),
    };
}
