using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs.Backups;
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
            result = new(PlainText.Of(failure.Message)) { Fault = (failure as DataFaultException)?.Fault ?? DataFault.Other };
        }

        // The target of a move may see another directory under the repository's path.
        bool isOwnList = order.Task is { Source: null, Action: not DataAction.Check };
        return isOwnList ? result with { Snapshots = _restic?.Snapshots?.Take(DataResult.MostSnapshots).ToArray() } : result;
    }

    private async Task<DataResult> CarryOutAsync(WorkOrder order, FileTools files, CancellationToken cancel)
    {
        var task = order.Task;
        if (task.Action == DataAction.Install)
        {
            return await new Installing(order, files, time.GetUtcNow()).RunAsync();
        }

        await Task.WhenAll(order.Paths.Select(path => files.RemoveBesideAsync(path, StagedList, Staged, Scratch)));
        if (task.Action == DataAction.Discard)
        {
            return new();
        }

        byte[] value = order.Secret ?? throw new IOException($"{task.Unit} has no Backup= any more");
        var access = new ResticAccess(task.Secret!, value, task.Source ?? task.Unit);
        _restic = new(access, Path.Combine(order.StateDirectory, "cache"), time, cancel) { Program = ResticProgram };
        if (task.Action == DataAction.Probe)
        {
            await _restic.OpenAsync(mayCreate: true);
            return new();
        }

        try
        {
            return task.Action is DataAction.Backup or DataAction.FinalBackup
                ? await new Saving(order, _folder, _restic, time, cancel).RunAsync()
                : await new Restoring(order, _restic, files).RunAsync();
        }
        finally
        {
            // A failure here must not hide the result. The next task tries again, and reports it.
            await files.RemoveBesideAsync(order.Paths[0], Scratch).EndAsync();
        }
    }
}
