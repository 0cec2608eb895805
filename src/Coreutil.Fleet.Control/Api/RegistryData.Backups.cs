using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Data;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

// The methods of IBackupsApi.
public sealed partial class RegistryData
{
    private const int LongestId = 64;
    private const int ShortSnapshotId = 8;

    public async Task<BackupReport[]> ListBackupsAsync(string? unit, CancellationToken cancel)
    {
        var state = ClusterState.Of(await read(cancel));
        var records = state.Backups.Values.Where(record => unit is null || record.Unit == unit);
        return [.. records.Select(record => ReportOf(record, state))];
    }

    public async Task<DataRun> BeginDataRunAsync(DataRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(WhyMalformed(request));
        var snapshot = await read(cancel);
        var record = snapshot.Backups.GetValueOrDefault(request.Unit) ?? new(request.Unit);
        if (record.Runs.FirstOrDefault(IsSame) is { } known)
        {
            return known;
        }

        var run = Plan(request with { Source = request.Source == request.Unit ? null : request.Source }, snapshot);
        var begun = record with { Run = run };
        if (request.IsDryRun || run.IsOver || await RegistryCall.RunAsync(registry.ChangeBackupAsync(begun, cancel)) > 0)
        {
            return run;
        }

        throw new FleetApiException($"the backups of {request.Unit} have just changed") { IsBusy = true };

        bool IsSame(DataRun other) => other.Request.Id == request.Id || (!other.IsOver && request.Continues(other.Request));
    }

    public async Task<DataRun> AbortDataRunAsync(string unit, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < MostAttempts; attempt++)
        {
            if ((await read(cancel)).Backups.GetValueOrDefault(unit) is not { Run: { } run } record)
            {
                throw new FleetApiException($"no backup, restore or move of {unit} is under way");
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
        { Id: var id } when id.Length is 0 or > LongestId || !id.All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '-') =>
            $"an id has 1 to {LongestId} letters, digits and dashes",
        _ when !Enum.IsDefined(request.Kind) => "the kind must be Backup, Verify, Restore or Move",
        { Snapshot: { } id } when id.Length is < ShortSnapshotId or > LongestId || !id.All(char.IsAsciiHexDigitLower) =>
            $"'{id}' is not the ID of a snapshot: see 'fleetctl data list {request.Source ?? request.Unit}'",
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

    private DataRun Plan(DataRequest request, RegistrySnapshot snapshot)
    {
        ThrowIfRefused(OperationRules.WhyNotNative(snapshot));
        int needed = request.Options == DataOptions.None ? Revisions.Release05 : Revisions.Release06;
        ThrowIfRefused(OperationRules.HasEngine(snapshot, needed) ? null : OperationRules.TooOld);
        var state = ClusterState.Of(snapshot);
        var (run, refusal) = new DataPlanner(state, time.GetUtcNow()).Plan(request);
        var rival = state.DataRuns.FirstOrDefault(other => other.Units.Intersect(run?.Units ?? [request.Unit]).Any());
        if (rival is not null && !request.IsDryRun)
        {
            throw new FleetApiException(OperationRules.WhyBusy(rival)) { IsBusy = true };
        }

        return run ?? throw new FleetApiException(refusal!);
    }
}
