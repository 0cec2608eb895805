using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <summary>The part of the registry that <see cref="ApplicationSettings"/> need: secrets, runs, and what a machine waits for.</summary>
public interface IApplicationRegistry
{
    /// <summary>Reads from the store, not from the mirror. Returns null if the version does not exist.</summary>
    Task<SealedSecret?> ReadSecretAsync(SecretVersion version, CancellationToken cancel);

    /// <summary>Reads from the store, not from the mirror. Returns null if the secret is not set.</summary>
    Task<SecretVersion?> ReadCurrentSecretAsync(string name, CancellationToken cancel);

    Task StoreSecretAsync(SecretVersion version, SealedSecret value, CancellationToken cancel);

    /// <summary>Makes a stored version the one that new units get.</summary>
    Task SetCurrentSecretAsync(SecretVersion version, CancellationToken cancel);

    Task RemoveSecretVersionAsync(SecretVersion version, CancellationToken cancel);

    /// <summary>Removes all versions. Returns false if the secret did not exist.</summary>
    Task<bool> RemoveSecretAsync(string name, CancellationToken cancel);

    /// <summary>Changes the present record of a host's certificate, if it has one.</summary>
    Task ChangeCertificateAsync(string host, Func<CertificateRecord, CertificateRecord> change, CancellationToken cancel);

    /// <summary>Stores a file and gives it to a job, unless that job has got another one since it was read.</summary>
    Task ReplaceFileAsync(Job job, StoredUnit file, CancellationToken cancel);

    /// <summary>
    /// Changes the runs of a unit with compare-and-swap. Returns the record that the store has then, or null if the unit does not exist.
    /// </summary>
    /// <param name="change">May be called several times. Nothing is written if it returns an equal record.</param>
    Task<RunRecord?> ChangeRunsAsync(string name, Func<RunRecord, RunRecord> change, CancellationToken cancel);

    /// <summary>Copies the runs of a unit into <see cref="Deployment.PrunedRuns"/>, before that deployment removes the unit.</summary>
    Task KeepRunsAsync(int deployment, string name, CancellationToken cancel);

    /// <summary>
    /// Gives a unit that is about to be created such a record, or none. It replaces what a crash has left of an earlier unit of that name,
    /// and never the record of a unit that exists.
    /// </summary>
    Task BeginRunsAsync(string name, string? record, CancellationToken cancel);

    /// <summary>Makes present or coming units deployed ones, until they are destroyed.</summary>
    /// <param name="app">Their new owner. Null leaves the owner as it is.</param>
    Task SetOwnerAsync(IEnumerable<string> units, string? app, CancellationToken cancel);

    /// <summary>Changes the record of a unit, if that exists. Returns the index of the write, or 0.</summary>
    /// <param name="change">Gets the record anew if another writer has come between.</param>
    Task<ulong> ChangeUnitAsync(string name, Func<UnitRecord, UnitRecord> change, CancellationToken cancel);

    /// <summary>Changes the record of an application. Returns the index of the write, or 0.</summary>
    /// <param name="change">Gets the record anew if another writer has come between. Null stands for no record.</param>
    Task<ulong> ChangeAppAsync(string app, Func<AppRecord?, AppRecord?> change, CancellationToken cancel);

    /// <summary>Returns false if the preview is no longer the present one. Null stands for none.</summary>
    Task<bool> ChangePreviewAsync(Preview? present, Preview? wanted, CancellationToken cancel);

    /// <summary>Changes the record of an application together with its preview. Returns false if either is not as expected.</summary>
    /// <param name="change">Returns null for a record that it does not expect.</param>
    Task<bool> TryChangeAppAsync(
        string app, Func<AppRecord?, AppRecord?> change, Preview? present, Preview? wanted, CancellationToken cancel);

    /// <summary>Takes the next step of the migration, if there is one (docs/internals/data-model.md).</summary>
    Task MigrateAsync(RegistrySnapshot snapshot, CancellationToken cancel);

    /// <summary>Records for a day which machines a failing unit has left.</summary>
    Task NoteRepairAsync(string name, RepairRecord record, CancellationToken cancel);

    /// <summary>Publishes for the duration of the TTL why the machine cannot load the unit. Null removes the note.</summary>
    Task NoteSuppliesAsync(string name, string machineId, SupplyNote? note, TimeSpan ttl, CancellationToken cancel);

    /// <summary>
    /// Keeps engines from leading that do not know <see cref="ApplicationSettings"/>, for the duration of the TTL. Returns false, and does
    /// nothing, if no unit of this registry has had such settings.
    /// </summary>
    Task<bool> BarOlderEnginesAsync(TimeSpan ttl, CancellationToken cancel);

    /// <summary>Returns the index of the write, or 0 if the record is no longer the expected one.</summary>
    Task<ulong> ChangeDataAsync(DataChange change, CancellationToken cancel);

    /// <summary>Returns the index of the write, or 0 if the stored record no longer has the revision of this one.</summary>
    Task<ulong> ChangeBackupAsync(BackupRecord changed, CancellationToken cancel);

    /// <inheritdoc cref="ChangeBackupAsync"/>
    Task<ulong> RemoveBackupAsync(BackupRecord present, CancellationToken cancel);

    /// <summary>Writes <see cref="RegistryKeys.DataMark"/>, and returns the index.</summary>
    Task<ulong> MarkDataAsync(string machineId, string time, CancellationToken cancel);
}
