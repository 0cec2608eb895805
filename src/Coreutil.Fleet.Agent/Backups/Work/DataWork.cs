using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Repositories;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>The process that carries out one task on the files of this machine.</summary>
public sealed class DataWork(string directory, TimeProvider time)
{
    // The entries of FileTools.SideOf that fleet deletes. The others are earlier copies.
    internal const string Scratch = "scratch";
    internal const string Staged = "new";
    internal const string StagedList = "new.json";

    private readonly WorkFolder _folder = new(directory);
    private Restic? _restic;
    private StoreCare? _care;

    internal string ResticProgram { get; init; } = Restic.Name;

    public void Thaw() => new Freezer(_folder.FrozenFile).Thaw();

    /// <summary>Reads the order, and writes the result. Returns the error, or null.</summary>
    public async Task<string?> RunAsync(CancellationToken cancel)
    {
        var order = _folder.TakeOrder();
        Environment.SetEnvironmentVariable("PATH", order.SearchPath);
        var result = await RunAsync(order, cancel);
        _folder.WriteResult(result);
        return result.Error;
    }

    internal async Task<DataResult> RunAsync(WorkOrder order, CancellationToken cancel)
    {
        DataResult result;
        try
        {
            var files = new FileTools(time, cancel);
            string[] paths = await Task.WhenAll(order.Paths.Select(path => files.ResolveAsync(path)));
            result = await CarryOutAsync(order with { Paths = paths }, files, cancel);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or InvalidDataException or JsonException)
        {
            var fault = failure as DataFaultException;
            string error = PlainText.Of(failure.Message);
            bool isOfProof = order.Task is { Action: DataAction.Verify, Options.Path: null } && failure is not NoSnapshotException;
            result = new(error)
            {
                Fault = fault?.Fault ?? DataFault.Other,
                ExceedsPause = fault is { ExceedsPause: true },
                Check = isOfProof ? new(error, IsDamaged: _care is { HasFoundDamage: true }) : null,
            };
        }

        // The target of a move may see another directory under the repository's path.
        bool isOwnRepository = order.Task is { Source: null, Action: not DataAction.Check };
        return !isOwnRepository ? result : result with
        {
            Snapshots = _restic?.Snapshots?.Take(DataResult.MostSnapshots).ToArray(),
            Foreign = _restic?.Foreign?.Take(DataResult.MostSnapshots).ToArray(),
            Check = result.Check ?? _care?.Result,
        };
    }

    private async Task<DataResult> CarryOutAsync(WorkOrder order, FileTools files, CancellationToken cancel)
    {
        var task = order.Task;
        if (task.Action == DataAction.Install)
        {
            return new Installing(order, time.GetUtcNow()).Run();
        }

        if (task is { Action: DataAction.Supersede, Since: { } since })
        {
            return await NewerFileList.WriteAsync(order.Paths, since, files);
        }

        await Task.WhenAll(order.Paths.Select(path => files.RemoveBesideAsync(path, StagedList, Staged, Scratch)));
        if (task.Action == DataAction.Discard)
        {
            return new();
        }

        byte[] value = order.Secret ?? throw new IOException($"{task.Unit} has no Backup= any more");
        var access = new ResticAccess(task.Secret!, value, task.Source ?? task.Unit);
        _restic = new(access, Path.Combine(order.StateDirectory, "cache"), time, cancel) { Program = ResticProgram, Owner = task.Owner };
        if (task.Action == DataAction.Probe)
        {
            await _restic.OpenAsync(mayCreate: true);
            return new();
        }

        if (task.Options.Path is not null)
        {
            return await new Extracting(task, _restic, new(time, CancellationToken.None)).RunAsync();
        }

        _care = StoreCare.For(task, _restic);
        try
        {
            if (task.Action is DataAction.Backup or DataAction.FinalBackup)
            {
                return await new Saving(order, _folder, _restic, time, cancel) { Care = _care }.RunAsync();
            }

            if (task.Options.IsSample)
            {
                await _restic.OpenAsync(mayCreate: false, creator: Hint.Line("data backup --force", task.Unit));
                return new(await _care.ProveAsync());
            }

            var restoring = new Restoring(order, _restic, files) { Care = _care };
            if (task.Action == DataAction.Verify)
            {
                return await VerifyAsync(task, restoring, _restic);
            }

            return await restoring.RunAsync();
        }
        finally
        {
            // A failure here must not hide the result. The next task tries again, and reports it.
            await files.RemoveBesideAsync(order.Paths[0], Scratch).EndAsync();
        }
    }

    /// <summary>The snapshot decides the result. The check of the repository names the damaged file, or shows that it is mended.</summary>
    private static async Task<DataResult> VerifyAsync(DataTask task, Restoring restoring, Restic restic)
    {
        try
        {
            var result = await restoring.RunAsync();
            return await restoring.Care.ProveAsync() is { } error ? result with { Warnings = [.. result.Warnings, error] } : result;
        }
        catch (IOException failure) when (restoring.Care.HasFoundDamage || IsListDamaged())
        {
            throw new IOException(await restoring.Care.ProveAsync() ?? failure.Message, failure);
        }

        bool IsListDamaged() => restic.DamagedSnapshot is not null || (restic.Snapshots is [] && task.LastSnapshot is not null);
    }
}
