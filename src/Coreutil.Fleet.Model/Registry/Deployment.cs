using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <summary>One run of <c>fleetctl deploy</c> or <c>fleetctl rollback</c>. It is in the registry, so it outlives its client and each engine.</summary>
public sealed record Deployment(int Number, DeployPlan Plan, DeployProgress Progress)
{
    /// <summary>The number of deployments that the registry keeps of each application, with their unit files.</summary>
    public const int Kept = 20;

    /// <summary>In the answer to a request: the ID to follow. Null if nothing has begun, and in a cluster of older engines.</summary>
    public string? Operation { get; init; }

    /// <summary>In the answer to a request: the units that it adopts, and those that stay although their files are gone.</summary>
    public OperationStep[]? Notes { get; init; }

    /// <summary>In the answer of a fleetd of the previous release: the warnings of its rules of admission.</summary>
    public string[]? Warnings { get; init; }

    /// <summary>In the answer to a request: what those rules have found that the user may ignore without harm.</summary>
    public string[]? AdmissionNotes { get; init; }

    /// <summary>In the answer to a request for them: the texts of <see cref="DeployPlan.Hashes"/>.</summary>
    public Dictionary<string, string>? Texts { get; init; }

    /// <summary>In the answer to a request: sentences about the units that keep their file or their state.</summary>
    public string[]? Remarks { get; init; }

    /// <summary>In the answer to a request: the end of the application, if it is a preview.</summary>
    public DateTimeOffset? Expires { get; init; }

    /// <summary>The stored <see cref="RunRecord"/> of each job and timer that the deployment has removed.</summary>
    [JsonIgnore]
    public ImmutableDictionary<string, string> PrunedRuns { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>The steps that are being carried out, or undone.</summary>
    [JsonIgnore]
    public ImmutableArray<DeployStep> Batch =>
        Plan.Steps[Math.Min(Progress.Applied, Progress.Checked)..Math.Max(Progress.Applied, Progress.Checked)];

    /// <summary>The number and the phase, such as <c>3 done</c>.</summary>
    [JsonIgnore]
    public string Summary => $"{Number} {Progress.Phase}".ToLowerInvariant();

    [JsonIgnore]
    public bool IsRestoring => Progress.Phase == OperationPhase.Restoring;

    [JsonIgnore]
    public string Title => Plan switch
    {
        { App: { } app } => $"deployment {Number} of {app}",
        { Secret: { } secret } => $"deployment {Number} of the secret {secret.To.Name}",
        _ => $"deployment {Number}",
    };

    /// <summary>The command that aborts this deployment. It does nothing once that has ended.</summary>
    [JsonIgnore]
    public string AbortHint => Hint.ForApp(Plan.App, "rollback --abort", $"{Number}");

    /// <summary>True if a unit has the new file of one of the steps.</summary>
    public bool HasNewFiles(RegistrySnapshot snapshot) =>
        Plan.Steps.Any(step => step.From != step.To && snapshot.Jobs.GetValueOrDefault(step.Unit)?.Unit.Hash == step.To);
}

/// <summary>The steps of a deployment. Between two batches the engine may reorder the steps that are still to do, and add some.</summary>
/// <param name="Undoes">The number of the deployment that a rollback undoes.</param>
/// <param name="KnownIndex">
/// Jobs with a higher <see cref="Job.CreatedIndex"/> were created after the plan. Null in plans of caacb7b.
/// </param>
/// <param name="Revision">Counts the engine's changes of the steps.</param>
public sealed record DeployPlan(
    DateTimeOffset Time, DeployPace Pace, ImmutableArray<DeployStep> Steps, int? Undoes = null, ulong? KnownIndex = null, int Revision = 0)
{
    /// <summary>A plan is one value in etcd.</summary>
    public const int MaxSteps = 2500;

    public const int MaxMessage = 200;

    /// <summary>Who has begun the deployment. Null if no fleetd has seen the caller, or if it was of an earlier release.</summary>
    public string? By { get; init; }

    /// <summary>The git commit of the files, as the client has named it.</summary>
    public string? Commit { get; init; }

    public string? Message { get; init; }

    /// <summary>The new value of a secret that the steps bring to their units. New units get it when the deployment is done.</summary>
    public SecretChange? Secret { get; init; }

    /// <summary>The secrets that change together with <see cref="Secret"/>.</summary>
    public SecretChange[]? OtherSecrets { get; init; }

    /// <summary>The first values that were set together with those. They count only once the deployment is done.</summary>
    public SecretVersion[]? NewSecrets { get; init; }

    /// <summary>A plan of an earlier release has reserved everything.</summary>
    public Reservation Reservation { get => field ?? Reservation.Everything; init; }

    [JsonIgnore]
    public SecretChange[] AllSecrets => Secret is null ? [] : [Secret, .. OtherSecrets ?? []];

    /// <summary>The hashes of the deployment's files by unit, also of those that need no step. Null in plans before 0.4.0.</summary>
    public Dictionary<string, string>? Files { get; init; }

    /// <summary>True unless the deployment is a rollback or brings a secret.</summary>
    [JsonIgnore]
    public bool IsOfGivenFiles => Undoes is null && Secret is null;

    /// <summary>The names for the extra instances, one for each template that gets one. Null if nothing asks for them.</summary>
    public ImmutableArray<string>? Surge { get; init; }

    /// <summary>The units that get a stand-in as their extra instance, or null.</summary>
    public string[]? StandIns { get; init; }

    /// <summary>The hashes of the new files whose <see cref="ServiceSettings.TrialRoute"/> must answer, or null.</summary>
    public string[]? TrialFiles { get; init; }

    /// <summary>The highest <c>DeployTimeoutSec=</c> of the old and the new files, so that a client knows how long to wait.</summary>
    public TimeSpan? LongestTimeout { get; init; }

    /// <summary>The application whose history has this deployment, or null.</summary>
    public string? App { get; init; }

    /// <summary>That application was a preview then. Plans before 0.7.0 do not say so.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsOfPreview { get; init; }

    /// <summary>The <see cref="Applications.AppRecord.Id"/> of that application. Null unless the command has written the record.</summary>
    public string? AppId { get; init; }

    /// <summary>The revision that the command has given that record. A higher one means that a later command has been applied.</summary>
    public int? AppRevision { get; init; }

    /// <summary>The units that are destroyed when all steps have succeeded.</summary>
    public DeployRemoval[] Removals { get => field ?? []; init; }

    [JsonIgnore]
    public bool HasChanges => !Steps.IsEmpty || Removals.Length > 0;

    /// <summary>The old and the new files, which a restore or a rollback may need.</summary>
    [JsonIgnore]
    public IEnumerable<string> Hashes =>
        Steps.SelectMany(step => (string?[])[step.From, step.To]).OfType<string>().Union(Removals.Select(removal => removal.From));

    /// <summary>True if its units need a mark for <see cref="Job.IsDeployed"/>. An application is such a mark by itself.</summary>
    [JsonIgnore]
    public bool MarksUnits => App is null && Secret is null;

    /// <summary>Returns the units of this plan that lack that mark, also those that need no step.</summary>
    public IEnumerable<string> FindUnmarked(IEnumerable<Job> jobs)
    {
        var named = (Files?.Keys ?? Steps.Select(step => step.Unit)).ToHashSet();
        return jobs.Where(job => !job.IsDeployed && (named.Contains(job.Name) || named.Contains(job.Service))).Select(job => job.Name);
    }

    public bool Creates(string unit) => Steps.Any(step => step.From is null && step.Unit == unit);

    /// <summary>
    /// Returns the old file of a template. If the deployment has created the template, that is the file of most instances.
    /// </summary>
    public string? FindOldFile(string template)
    {
        var replaced = Steps.Where(step => step.From is not null && Instance.ServiceOf(step.Unit) == template).ToArray();
        var stored = Array.Find(replaced, step => step.Unit == template);
        return stored?.From ?? replaced.GroupBy(step => step.From).MaxBy(steps => steps.Count())?.Key;
    }
}

/// <param name="From">The hash of the unit's file. A unit that gets another one meanwhile stays.</param>
/// <param name="CanReturn">False for a command and for a stopped unit, which a rollback must not start.</param>
public sealed record DeployRemoval(string Unit, string From, bool CanReturn)
{
    /// <summary>The unit was only loaded, so a rollback does not launch it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool WasLoaded { get; init; }
}

/// <param name="Batch">The number of instances that are replaced together.</param>
/// <param name="MaxUnavailable">No healthy instance is stopped while this many instances of its service are not healthy.</param>
/// <param name="Wait">The time for which a batch must stay healthy.</param>
/// <param name="Timeout">The time in which a batch must become healthy.</param>
public sealed record DeployPace(int Batch, int MaxUnavailable, TimeSpan Wait, TimeSpan Timeout)
{
    /// <summary>That of <c>fleetctl deploy</c> without options.</summary>
    public static DeployPace Default { get; } = new(Batch: 1, MaxUnavailable: 1, TimeSpan.FromSeconds(3), TimeSpan.FromMinutes(5));

    /// <summary>The user has given the timeout, so it prevails over <c>DeployTimeoutSec=</c>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsTimeoutGiven { get; init; }
}

/// <summary>Gives one unit another file. A global unit has a step for each machine, and then one without a machine.</summary>
/// <param name="To">The hash of the new file.</param>
/// <param name="Healthy">
/// The units that were healthy before the step, among this unit and those that are tied to it or stop with it.
/// </param>
/// <param name="Target">The desired state of the unit after the step, as the plan expects it.</param>
/// <param name="RunsOnce">The unit is a command, such as a migration. Once it has begun, the step is never undone.</param>
/// <param name="From">The hash of the old file. Null: the step creates the unit.</param>
/// <param name="Machine">The machine, if the step changes a global unit only there.</param>
/// <param name="WasSticky">The old file has <c>Sticky=true</c>. The unit then keeps its machine until the deployment is over.</param>
public sealed record DeployStep(
    string Unit, string To, ImmutableArray<string> Healthy, TargetState Target, bool RunsOnce, string? From = null, string? Machine = null,
    bool WasSticky = false)
{
    /// <summary>No step begins before the steps of lower stages are healthy. Jobs and dependencies make stages.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Stage { get; init; }

    /// <summary>The unit has the file already, but an earlier attempt has left it unfinished. The step only waits for it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsCheck { get; init; }

    /// <summary>The unit gets a secret, and was down before. Its health does not count, because healthy units test the value.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsExcused { get; init; }

    /// <summary>The instance has had clients, and its new file has <c>CheckPrimary=</c>. So healthy standbys are not enough.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool NeedsPrimary { get; init; }

    /// <summary>The desired state before the step, if the step changes it because a timer, socket or path comes or goes.</summary>
    public TargetState? FromTarget { get; init; }

    /// <summary>The new unit begins with this value of <see cref="Deployment.PrunedRuns"/>.</summary>
    public string? Runs { get; init; }

    /// <summary>The step leaves a launched unit only loaded.</summary>
    [JsonIgnore]
    public bool IsDemoting => FromTarget == TargetState.Launched;

    /// <summary>The step replaces the file of a launched service, which must then be healthy.</summary>
    [JsonIgnore]
    public bool TestsService =>
        this is { From: not null, Target: TargetState.Launched, FromTarget: null, RunsOnce: false, IsCheck: false, IsExcused: false };

    /// <summary>The unit whose data this new unit takes over. It is among the removals.</summary>
    public RenamedUnit? Renames { get; init; }

    public static DeployStep Replacing(Job job, string to) =>
        new(job.Name, to, Healthy: [], job.TargetState, job.RunsOnce, job.Unit.Hash, WasSticky: job.Requirements.IsSticky);

    /// <summary>Returns the hash of the file that the job has in the place of this step.</summary>
    public string FileOf(Job job) => Machine is null ? job.Unit.Hash : job.Version.On(Machine);
}

/// <param name="Target">The desired state that a restore gives back.</param>
/// <param name="Machine">The machine that has the unit and its data. Null if it is not loaded.</param>
public sealed record RenamedUnit(string Unit, TargetState Target, string? Machine = null);

/// <summary>The position in the steps. The steps between the two numbers are the present batch. Both numbers fall while the old version is restored.</summary>
/// <param name="Applied">The steps before this one have their new file.</param>
/// <param name="Checked">Follows <paramref name="Applied"/> when the batch is healthy.</param>
/// <param name="Created">The new units of the steps before this one were created. If one is missing, a user has destroyed it.</param>
public sealed record DeployProgress(OperationPhase Phase, int Applied, int Checked, string? Failure = null, int Created = 0)
{
    public static DeployProgress Start { get; } = new(OperationPhase.Running, 0, 0);

    /// <summary>The <see cref="ReasonCode"/> of the first failure.</summary>
    public string? Code { get; init; }

    /// <summary>The unit of the first failure, if it is known.</summary>
    public string? Unit { get; init; }

    public string? Machine { get; init; }

    /// <summary>Later output of <see cref="Unit"/> comes from the restored version.</summary>
    public DateTimeOffset? FailedAt { get; init; }

    /// <summary>The removals have begun. No restore follows any more, because the old version may need the removed units.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsCommitted { get; init; }

    /// <summary>Why the wanted state does not hold although all steps are done. They stay, because a restore would not help.</summary>
    public OperationReason? Error { get; init; }

    [JsonIgnore]
    public bool IsOver => Phase is not (OperationPhase.Running or OperationPhase.Restoring);

    /// <summary>A user waits for the restore, so it ends where it would have to wait for a lost machine.</summary>
    [JsonIgnore]
    public bool IsAborted => Code == ReasonCode.Aborted;

    /// <summary>Begins to restore the old version in all applied steps. A failure during this ends the deployment.</summary>
    public DeployProgress Fail(OperationReason reason)
    {
        if (IsCommitted)
        {
            return this with { Phase = OperationPhase.Done, Error = reason with { Code = ReasonCode.Incomplete } };
        }

        if (Phase != OperationPhase.Running)
        {
            return this with { Phase = OperationPhase.Halted, Failure = $"{Failure}; then, with the old version, {reason.Text}" };
        }

        return new(OperationPhase.Restoring, Applied, Checked: Applied, reason.Text)
        {
            Code = reason.Code,
            Unit = reason.Unit,
            Machine = reason.Machine,
        };
    }
}
