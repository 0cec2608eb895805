using System.Globalization;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

// The reads and writes of IApplicationRegistry.
public sealed partial class EtcdRegistry
{
    /// <summary>
    /// No engine leads while <c>engine/version</c> is higher than its own protocol. Engines of coreutil know that this number is no
    /// protocol.
    /// </summary>
    private const int BarringVersion = 100;

    /// <summary>Bars the engine of 0.7.0 too, and does not expire.</summary>
    private const int LastingBar = 101;

    private const int MostSwaps = 5;

    private static readonly TimeSpan _repairTtl = TimeSpan.FromDays(1);

    public async Task<SealedSecret?> ReadSecretAsync(SecretVersion version, CancellationToken cancel) =>
        OperationJson.TryRead((await keys.FindAsync(paths.SecretValue(version), cancel))?.Value, OperationJson.Default.SealedSecret);

    public async Task<SecretVersion?> ReadCurrentSecretAsync(string name, CancellationToken cancel) =>
        await TryReadAsync(paths.CurrentSecret(name), new(IsQuorum: true), cancel) is { } id ? new(name, id) : null;

    public Task StoreSecretAsync(SecretVersion version, SealedSecret value, CancellationToken cancel)
    {
        string json = JsonSerializer.Serialize(value, OperationJson.Default.SealedSecret);
        return EchoAsync(keys.SetAsync(paths.SecretValue(version), json, new(), cancel), cancel);
    }

    public Task SetCurrentSecretAsync(SecretVersion version, CancellationToken cancel) =>
        EchoAsync(keys.SetAsync(paths.CurrentSecret(version.Name), version.Id, new(), cancel), cancel);

    public Task RemoveSecretVersionAsync(SecretVersion version, CancellationToken cancel) =>
        TryDeleteAsync(paths.SecretValue(version), new(), cancel);

    public Task<bool> RemoveSecretAsync(string name, CancellationToken cancel) =>
        TryDeleteAsync(paths.Secret(name), new(IsRecursive: true), cancel);

    public async Task ChangeCertificateAsync(string host, Func<CertificateRecord, CertificateRecord> change, CancellationToken cancel)
    {
        var json = OperationJson.Default.CertificateRecord;
        string key = paths.Certificate(host);
        while (await keys.FindAsync(key, cancel) is { } found && OperationJson.TryRead(found.Value, json) is { } record)
        {
            if (await keys.SwapAsync(key, found, JsonSerializer.Serialize(change(record), json), cancel) > 0)
            {
                return;
            }
        }
    }

    public async Task ReplaceFileAsync(Job job, StoredUnit file, CancellationToken cancel)
    {
        await StoreUnitAsync(file, cancel);
        await ChangeVersionAsync(job.Name, job.Version, JobVersion.Of(file.Hash), job.TargetState, cancel);
    }

    public async Task<RunRecord?> ChangeRunsAsync(string name, Func<RunRecord, RunRecord> change, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < MostSwaps; attempt++)
        {
            var leaves = await ReadJobKeysAsync(name, cancel);
            if (!leaves.ContainsKey(paths.JobObject(name)))
            {
                return null;
            }

            var found = leaves.GetValueOrDefault(paths.Runs(name));
            var present = OperationJson.ReadRuns(found?.Value);
            var wanted = change(present);
            if (wanted == present)
            {
                return present;
            }

            string json = OperationJson.WriteRuns(wanted);
            if (await keys.SwapAsync(paths.Runs(name), found, json, cancel) == 0)
            {
                continue;
            }

            // A first record can be written just after the unit was destroyed. After a crash here, BeginRunsAsync removes it.
            if (found is null && !(await ReadJobKeysAsync(name, cancel)).ContainsKey(paths.JobObject(name)))
            {
                await TryDeleteAsync(paths.Runs(name), new(PrevValue: json), cancel);
                return null;
            }

            return wanted;
        }

        throw new InvalidDataException($"another machine keeps changing the runs of {name}");
    }

    public async Task KeepRunsAsync(int deployment, string name, CancellationToken cancel)
    {
        if (await TryReadAsync(paths.Runs(name), new(IsQuorum: true), cancel) is { } record)
        {
            await keys.SetAsync(paths.PrunedRuns(deployment, name), record, new(), cancel);
        }
    }

    public async Task BeginRunsAsync(string name, string? record, CancellationToken cancel)
    {
        // Most new units find no record, and the mirror spares them the read.
        if (record is null && !mirror.MayHave(paths.Runs(name)))
        {
            return;
        }

        var leaves = await ReadJobKeysAsync(name, cancel);
        var left = leaves.GetValueOrDefault(paths.Runs(name));
        if (!leaves.ContainsKey(paths.JobObject(name)) && left?.Value != record)
        {
            await keys.SwapAsync(paths.Runs(name), left, record, cancel);
        }
    }

    public Task NoteRepairAsync(string name, RepairRecord record, CancellationToken cancel) =>
        keys.SetAsync(paths.Repairs(name), JsonSerializer.Serialize(record, OperationJson.Default.RepairRecord), new(_repairTtl), cancel);

    public Task NoteSuppliesAsync(string name, string machineId, SupplyNote? note, TimeSpan ttl, CancellationToken cancel)
    {
        string key = paths.SupplyNote(name, machineId);
        return note is null
            ? TryDeleteAsync(key, new(), cancel)
            : keys.SetAsync(key, JsonSerializer.Serialize(note, OperationJson.Default.SupplyNote), new(ttl), cancel);
    }

    public Task<ulong> ChangeDataAsync(DataChange change, CancellationToken cancel) => SwapAsync(
        paths.Data(change.Place),
        text => OperationJson.ReadData(UnitText.HashOf(change.Place.Key), text) == change.Present,
        change.Wanted is null ? null : JsonSerializer.Serialize(change.Wanted, OperationJson.Default.DataRecord),
        cancel);

    public Task<ulong> ChangeBackupAsync(BackupRecord changed, CancellationToken cancel) =>
        SwapBackupAsync(changed, OperationJson.WriteBackup(changed), cancel);

    public Task<ulong> RemoveBackupAsync(BackupRecord present, CancellationToken cancel) => SwapBackupAsync(present, value: null, cancel);

    public async Task<ulong> MarkDataAsync(string machineId, string time, CancellationToken cancel) =>
        (await keys.SetAsync(paths.DataMark(machineId), time, new(), cancel)).Node.ModifiedIndex;

    public async Task<bool> BarOlderEnginesAsync(TimeSpan ttl, CancellationToken cancel)
    {
        if (await TryReadAsync(paths.NewerUnits, new(), cancel) is null)
        {
            return false;
        }

        string lasting = LastingBar.ToString(CultureInfo.InvariantCulture);
        await SwapAsync(paths.EngineVersion, text => text != lasting, BarringVersion.ToString(CultureInfo.InvariantCulture), cancel, ttl);
        return true;
    }

    /// <summary>Returns the newest state of the keys in the directory of a job, by their full names.</summary>
    private async Task<Dictionary<string, KeyNode>> ReadJobKeysAsync(string name, CancellationToken cancel) =>
        (await keys.ListFilesAsync(paths.Job(name), cancel)).ToDictionary(node => node.Key, StringComparer.Ordinal);

    private Task<ulong> SwapBackupAsync(BackupRecord read, string? value, CancellationToken cancel) => SwapAsync(
        paths.Backup(read.Unit), text => (OperationJson.ReadBackup(read.Unit, text)?.Revision ?? 0) == read.Revision, value, cancel);
}
