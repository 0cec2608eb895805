using Coreutil.Fleet.Api;
using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Data.Requests;

// The methods of IBackupsApi.
public sealed partial class RegistryData
{
    private const int LongSnapshotId = 64;
    private const int ShortSnapshotId = 8;

    public async Task<BackupReport[]> ListBackupsAsync(string? unit, CancellationToken cancel)
    {
        var state = ClusterState.Of(await read(cancel));
        var records = state.Backups.Values.Where(record => unit is null || record.Unit == unit);
        return [.. records.Select(record => ReportOf(record, state))];
    }

    public async Task<DataRun> BeginDataRunAsync(DataRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(WhyMalformed(request), ErrorCode.Invalid);
        request = request with { Source = request.Source == request.Unit ? null : request.Source };
        return await NewLock().PassAsync(snapshot => Prepare(request, snapshot), cancel);
    }

    public async Task<DataRun> AbortDataRunAsync(string unit, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < MostAttempts; attempt++)
        {
            if ((await read(cancel)).Backups.GetValueOrDefault(unit) is not { Run: { } run } record)
            {
                throw NotFound($"no backup, restore or move of {unit} is under way");
            }

            // Half a switch would leave the unit's directories on two machines.
            var ended = record.End("a user aborted it") with { LastRun = time.GetUtcNow() };
            if (run.Current.Action != DataAction.Switch && await RegistryCall.RunAsync(registry.ChangeBackupAsync(ended, cancel)) > 0)
            {
                return ended.Ended[0];
            }

            await Task.Delay(_pause, time, cancel);
        }

        throw new FleetApiException($"the run of {unit} has continued meanwhile: try again");
    }

    private static BackupReport ReportOf(BackupRecord record, ClusterState state)
    {
        var wait = record.Run is null ? null : new DataStages(record.Run, state).Judge(record) as DataVerdict.Wait;

        // No later backup would end the error of a unit that has none any more.
        bool hasBackup = state.Jobs.GetValueOrDefault(record.Unit)?.Application.Backup is not null;
        bool awaitsFirstFile = hasBackup && BackupTimes.AwaitsFirstFile(record);
        return new(record.Unit, record.Snapshots, [.. record.Runs], record.Warnings)
        {
            Error = hasBackup && !awaitsFirstFile ? record.Error : null,
            AwaitsFirstFile = awaitsFirstFile,
            Waiting = wait?.Reason,
            LastBackup = record.LastSuccess,
            Proof = record.Proof,
            Foreign = record.Foreign,
        };
    }

    private static string? WhyMalformed(DataRequest request) => request switch
    {
        _ when ClientId.WhyInvalid(request.Id) is { } invalid => invalid,
        _ when !Enum.IsDefined(request.Kind) => "the kind must be Backup, Verify, Restore or Move",
        { Snapshot: { } id } when id.Length is < ShortSnapshotId or > LongSnapshotId || !id.All(char.IsAsciiHexDigitLower) =>
            $"'{id}' is not the ID of a snapshot: see {Hint.Of("data list", request.Source ?? request.Unit)}",
        { Kind: DataRunKind.Backup or DataRunKind.Move, Snapshot: not null } => "only a restore or a verification takes a snapshot",
        { Kind: not DataRunKind.Restore, Source: not null } => "only a restore takes a source",
        { Kind: DataRunKind.Move, MachineId: null, Leave: [] } => "a move needs machineId or leave",
        _ => WhyMalformed(request.Options, request) ?? UnitName.Refusal(request.Source ?? request.Unit),
    };

    private static string? WhyMalformed(DataOptions options, DataRequest request) => options switch
    {
        { Cluster: { Length: not SnapshotOwner.IdLength } id } => $"'{id}' is not the ID of a cluster: see 'fleetctl data list'",
        { Cluster: not null } when request.Kind is DataRunKind.Backup or DataRunKind.Move || request.Snapshot is not null =>
            "--cluster chooses the snapshot to read, so it goes only with a restore or a verification without --snapshot",
        { IsInPlace: true } when request.Kind != DataRunKind.Restore => "only the restore of a whole snapshot can be in place",
        { IsSample: true } when request.Snapshot is not null || options != new DataOptions { IsSample = true } =>
            "--sample checks the whole repository, so it takes no other option",
        { IsSample: true } or { Path: not null } when request.Kind != DataRunKind.Verify => "only a verification takes a sample or a path",
        { Repairs: true } or { Expires: true } when request.Kind != DataRunKind.Backup => "only a backup repairs or expires",
        { ForgetsDamaged: true, Repairs: false } => "--forget-damaged needs --repair",
        { Path: null, Into: null } => null,
        { Path: null } or { Into: null } => "--path and --into go together",
        { Into: not ['/', ..] } => "--into is a directory on the unit's machine, so give its absolute path",
        { Path: var path } when $"{path}{options.Into}".Any(char.IsControl) || Path.GetFullPath(path, "/") == "/" =>
            "--path needs the name of a file or a directory",
        _ => null,
    };

    /// <summary>A refusal comes after the wait, because the operation under way may be its cause.</summary>
    private Change<DataRun> Prepare(DataRequest request, RegistrySnapshot snapshot)
    {
        var record = snapshot.Backups.GetValueOrDefault(request.Unit) ?? new(request.Unit);
        if (record.Runs.FirstOrDefault(IsSame) is { } known)
        {
            return new(new(known.Title, Reservation.None), _ => Task.FromResult(known));
        }

        ThrowIfRefused(OperationRules.WhyNotNative(snapshot), ErrorCode.TooOld);
        ThrowIfRefused(OperationRules.HasEngine(snapshot) ? null : OperationRules.NoEngine, ErrorCode.TooOld);
        var state = ClusterState.Of(snapshot);
        var (run, refusal) = new DataPlanner(state, time.GetUtcNow()).Plan(request);
        var needs = run is null ? Claims.OfDataRun(request, [request.Unit], destination: null, state) : Claims.OfDataRun(run, state);
        Job[] concerned = state.Jobs.TryGetValue(request.Unit, out var job) ? [job] : [];
        return new(Intent.For(concerned, snapshot, request.Title, request.IsDryRun ? Reservation.None : needs), async cancel =>
        {
            var begun = record with { Run = run ?? throw new FleetApiException(refusal!) };
            bool isStored = request.IsDryRun || run.IsOver || await RegistryCall.RunAsync(registry.ChangeBackupAsync(begun, cancel)) > 0;
            ThrowIfRefused(isStored ? null : $"the backups of {request.Unit} have just changed", ErrorCode.Busy);
            return run;
        });

        bool IsSame(DataRun other) => other.Request.Id == request.Id || (!other.IsOver && request.Continues(other.Request));
    }
}
