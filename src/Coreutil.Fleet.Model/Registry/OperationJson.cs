using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <summary>The values of the keys of operations, runs and secrets. Upstream fleet has no such keys.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true, UseStringEnumConverter = true)]
[JsonSerializable(typeof(DeployPlan))]
[JsonSerializable(typeof(AppRecord))]
[JsonSerializable(typeof(UnitRecord))]
[JsonSerializable(typeof(Preview))]
[JsonSerializable(typeof(DeployProgress))]
[JsonSerializable(typeof(Operation))]
[JsonSerializable(typeof(Preparation[]))]
[JsonSerializable(typeof(DataRecord))]
[JsonSerializable(typeof(BackupRecord))]
[JsonSerializable(typeof(ClusterBackupState))]
[JsonSerializable(typeof(ImmutableArray<RecordedCopy>), TypeInfoPropertyName = "RecordedCopies")]
[JsonSerializable(typeof(ImmutableArray<Sibling>), TypeInfoPropertyName = "Siblings")]
[JsonSerializable(typeof(Ticket))]
[JsonSerializable(typeof(Relocation))]
[JsonSerializable(typeof(Move))]
[JsonSerializable(typeof(Drain))]
[JsonSerializable(typeof(Baseline))]
[JsonSerializable(typeof(Restart))]
[JsonSerializable(typeof(RunRecord))]
[JsonSerializable(typeof(RepairRecord))]
[JsonSerializable(typeof(SupplyNote))]
[JsonSerializable(typeof(SealedSecret))]
[JsonSerializable(typeof(CertificateRecord))]
[JsonSerializable(typeof(IngressState))]
[JsonSerializable(typeof(MachineVitals))]
[JsonSerializable(typeof(AlertLedger))]
[JsonSerializable(typeof(Withdrawal))]
[JsonSerializable(typeof(ForcedStop))]
[JsonSerializable(typeof(OriginCopy))]
public sealed partial class OperationJson : JsonSerializerContext
{
    /// <summary>A damaged deployment counts as halted, so that it neither changes a unit nor blocks the next deployment.</summary>
    public static Deployment ReadDeployment(int number, string? planText, string? progressText) =>
        TryRead(planText, Default.DeployPlan) is { Pace: { Batch: > 0, MaxUnavailable: > 0, Wait.TotalHours: <= 1 } } plan && ReadProgress(progressText) is { } progress
        && plan.Steps.All(step => step is not null && !step.Healthy.Contains(null!)) && plan.Surge?.Contains(null!) != true
        && !plan.AllSecrets.Contains(null) && plan.Files?.ContainsValue(null!) != true && !plan.Removals.Contains(null)
        && plan.StandIns?.Contains(null) != true && plan.NewSecrets?.Contains(null) != true
        && (uint)progress.Applied <= plan.Steps.Length && (uint)progress.Checked <= plan.Steps.Length
            ? new(number, plan, progress)
            : new(
                number,
                new(default, new(1, 1, default, default), []),
                new(Records.OperationPhase.Halted, 0, 0, "its record in the registry is damaged"));

    public static DeployProgress? ReadProgress(string? text) => text is null ? Registry.DeployProgress.Start : TryRead(text, Default.DeployProgress);

    public static Move? ReadMove(string? text) => TryRead(text, Default.Move) is { Units.IsEmpty: false } move
        && !move.Units.Concat(move.Healthy).Contains(null) ? move : null;

    /// <summary>Any value marks the machine as drained. caacb7b writes <c>true</c>.</summary>
    public static Drain ReadDrain(string? text) =>
        TryRead(text, Default.Drain) is { } drain && AreWhole(drain.Moved ?? []) && drain.Reboot?.Units.Contains(null) != true
            ? drain : new(Records.StopLimits.Default);

    public static Operation? ReadOperation(string? text)
    {
        if (TryRead(text, Default.Operation) is not { Request: var request } operation)
        {
            return null;
        }

        OperationStep[] steps = [.. operation.Finished, .. operation.Pending];
        bool areWhole = request.Kind == Records.OperationKind.Reboot
            ? steps.All(step => step is { Machine: not null, Units.IsDefault: false } && !step.Units.Contains(null!))
            : AreWhole(steps);
        return areWhole && !request.HasNull ? operation : null;
    }

    public static ImmutableArray<Preparation> ReadPreparations(string? text) =>
        [.. (TryRead(text, Default.PreparationArray) ?? []).OfType<Preparation>()];

    public static string WritePreparations(ImmutableArray<Preparation> all) => JsonSerializer.Serialize([.. all], Default.PreparationArray);

    public static Restart? ReadRestart(string? text) =>
        TryRead(text, Default.Restart) is { } restart && !restart.Units.Contains(null!) ? restart : null;

    /// <summary>A damaged record counts as none, so the engine writes it anew.</summary>
    /// <param name="id">The last part of its key.</param>
    public static DataRecord? ReadData(string id, string? text)
    {
        var record = TryRead(text, Default.DataRecord);
        bool isWhole = record is { Uses.IsDefaultOrEmpty: false } && !record.Uses.Contains(null!) && Enum.IsDefined(record.Kind);
        if (!isWhole || UnitText.HashOf(record!.Place.Key) != id)
        {
            return null;
        }

        return record.Id is null ? record with { Owner = Data.DataRecord.FindOwner(record.Uses) } : record;
    }

    /// <summary>A damaged record counts as none. The next backup lists the snapshots again.</summary>
    public static BackupRecord? ReadBackup(string unit, string? text) =>
        TryRead(text, Default.BackupRecord) is { IsWhole: true } record && record.Unit == unit ? record : null;

    public static string WriteClusterBackup(ClusterBackupState state) => JsonSerializer.Serialize(state, Default.ClusterBackupState);

    /// <summary>A damaged record counts as none, so the engine makes it anew from the history.</summary>
    public static AppRecord? ReadApp(string name, string? text)
    {
        if (TryRead(text, Default.AppRecord) is not { } app || app.Name != name)
        {
            return null;
        }

        IEnumerable<object?>[] lists =
        [
            app.Files.Values, app.GoodFiles.Values, app.Shares, app.Unproven, app.Switched, app.PassedFiles, app.TriedSecrets, app.Renames,
            app.PrunedRuns, app.Previews,
        ];
        return lists.Any(list => list.Contains(null)) ? null : app;
    }

    public static string? WriteApp(AppRecord? app) => app is null ? null : JsonSerializer.Serialize(app, Default.AppRecord);

    /// <param name="read">Returns the value of a key in the unit's directory, or null.</param>
    public static UnitRecord ReadUnit(string name, ulong createdIndex, Func<string, string?> read) =>
        FormerRecords.AddTo(TryRead(read("x-unit"), Default.UnitRecord) ?? new(Jobs.UnitRecord.IdOf(name, createdIndex)), read);

    /// <summary>The checksums become the names of files, so a record with any other text counts as missing.</summary>
    public static OriginCopy? ReadCopy(string? text) =>
        TryRead(text, Default.OriginCopy) is { } copy && copy.Files.All(sum => PinnedImage.IsDigest($"sha256:{sum}")) ? copy : null;

    public static Preview? ReadPreview(string? text) => TryRead(text, Default.Preview);

    public static string? WritePreview(Preview? preview) => preview is null ? null : JsonSerializer.Serialize(preview, Default.Preview);

    public static string WriteBackup(BackupRecord changed) =>
        JsonSerializer.Serialize(changed with { Revision = changed.Revision + 1 }, Default.BackupRecord);

    public static string WriteRuns(RunRecord record) => JsonSerializer.Serialize(record, Default.RunRecord);

    public static RunRecord ReadRuns(string? text) =>
        text is null ? Jobs.RunRecord.Empty : TryRead(text, Default.RunRecord) ?? Jobs.RunRecord.Damaged;

    /// <summary>A damaged ledger counts as empty, so the leader finds and reports the alerts anew.</summary>
    public static AlertLedger ReadLedger(string? text)
    {
        var ledger = TryRead(text, Default.AlertLedger);
        bool isWhole = ledger is not null && !ledger.Fired.Contains(null) && !ledger.Pending.Contains(null)
            && !ledger.Primaries.Contains(null);
        return isWhole ? ledger! : Records.AlertLedger.Empty;
    }

    public static MachineVitals ReadVitals(string text)
    {
        var vitals = TryRead(text, Default.MachineVitals);
        bool isWhole = vitals is not null && !vitals.FullDisks.Contains(null) && !vitals.FailingFiles.Contains(null)
            && !vitals.FailedVisits.Contains(null) && !vitals.BlockedConnections.Contains(null)
            && !vitals.Stalls.Contains(null) && !vitals.DownLinks.Contains(null) && !vitals.RestartedDaemons.Contains(null)
            && !vitals.UnreachableEndpoints.Contains(null);
        return isWhole ? vitals! : Records.MachineVitals.None;
    }

    public static T? TryRead<T>(string? text, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return text is null ? null : JsonSerializer.Deserialize(text, type);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static bool AreWhole(OperationStep[] steps) => steps.All(step => step is { Units: [_, ..] } && !step.Units.Contains(null!));
}
