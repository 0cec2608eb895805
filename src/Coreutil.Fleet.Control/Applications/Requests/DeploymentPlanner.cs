using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Data;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Applications.Requests;

/// <summary>Turns a request into a deployment, on one snapshot. It writes nothing, and throws each refusal.</summary>
internal sealed class DeploymentPlanner
{
    private readonly DeployRequest _request;
    private readonly Deployment? _undone;
    private readonly DeployScope? _scope;
    private readonly string? _refusal;

    /// <param name="secrets">The values that the deployment brings in place of files.</param>
    public DeploymentPlanner(
        DeployRequest request, Dictionary<string, StoredUnit> given, SecretVersion[] secrets, RegistrySnapshot snapshot)
    {
        ThrowIfRefused(OperationRules.WhyNotNative(snapshot), ErrorCode.TooOld);
        (_request, Secrets, Snapshot) = (request, secrets, snapshot);
        _undone = snapshot.Deployments.GetValueOrDefault(request.Undoes ?? 0);
        (_scope, _refusal) = secrets.Length == 0 ? ScopeOf(new(given)) : (DeployScope.OfSecrets(secrets, request.App, snapshot), null);

        string? app = FindApp();
        var preview = PreviewRules.AsRequested(request, app, snapshot);
        var proposal = (_scope?.Proposal ?? new(snapshot, [])) with
        {
            Preview = preview,
            Shares = preview is null ? [.. AppRecords.SharesOf(app, snapshot).Union(request.Shares ?? [])] : [],
            Abandons = request.Abandons ?? [],
            IsIsolated = request.IsIsolated == true,
        };
        _scope = _scope is null ? null : _scope with { Proposal = proposal };
        string[] services = [.. proposal.Changed.Select(job => job.Service).Union(proposal.Removed.Select(Instance.ServiceOf))];
        string title = secrets is [var first, ..] ? $"a change of the secret {first.Name}" : CommandQueue.TitleOfDeployment(app);
        Intent = new(title, Claims.OfDeployment(proposal, app, secrets))
        {
            Deployment = proposal,
            Target = secrets.Length == 0 ? new(app ?? "") { Units = services, IsPruning = request.IsPruning } : null,
            IsOfPreview = preview is not null,
            HaltsPreviews = preview is null,
        };
    }

    public Intent Intent { get; }

    public SecretVersion[] Secrets { get; }

    public DeployScope Scope => _scope ?? throw new FleetApiException(_refusal!);

    /// <summary>After <see cref="Plan"/> it has the <see cref="KeptRuns"/>.</summary>
    public RegistrySnapshot Snapshot { get; private set; }

    /// <summary>The adopted jobs, with the runs that count for their new files.</summary>
    public Job[] KeptRuns { get; private set; } = [];

    public static Dictionary<string, string> TextsOf(DeployPlan plan, IEnumerable<StoredUnit> given, RegistrySnapshot snapshot) =>
        plan.Hashes.Select(ClusterState.Of(snapshot).FindFile).OfType<StoredUnit>().Concat(given).DistinctBy(file => file.Hash)
            .ToDictionary(file => file.Hash, file => file.Text);

    /// <param name="verdict">What the rules say of the files, or of the values of the secrets.</param>
    public Deployment Plan(Verdict verdict, DateTimeOffset now, string? by)
    {
        string[]? notes = UnitAdmission.Enforce(Secrets.Length == 0 ? verdict : verdict.And(AdmissionRules.Judge(Scope.Proposal)));
        bool needsOperations = Secrets.Length > 1 || _request.App is not null || Scope.Removals.Length > 0;
        ThrowIfRefused(needsOperations && !OperationRules.HasOperations(Snapshot) ? OperationRules.NoEngine : null, ErrorCode.TooOld);
        var overrides = FindOverrides();
        KeptRuns = _undone is null ? [.. JobRuns.FindAdopted(Scope, Snapshot)] : [];
        overrides.Remarks.AddRange(KeptRuns.Select(JobRuns.Describe));
        overrides.Remarks.AddRange(Scope.LaterPreviews.Select(app => $"The preview {app} follows in a deployment of its own."));
        Snapshot = Snapshot with { Jobs = Snapshot.Jobs.SetItems(KeptRuns.ToDictionary(job => job.Name)) };
        var files = Scope.Files.ExceptBy(overrides.Kept, file => file.Key).ToDictionary();
        var plan = AddSteps(PlanWithoutSteps(files, now) with { By = by }, files, overrides);
        if (plan is { HasChanges: false, Secret: null, Undoes: { } number } && overrides.Kept.Count > 0)
        {
            throw new FleetApiException(RollbackPlan.NothingGoesBack(number, overrides.Remarks));
        }

        return new(Snapshot.Deployments.Keys.LastOrDefault() + 1, plan, DeployProgress.Start)
        {
            Notes = Scope.Notes,
            AdmissionNotes = notes,
            Remarks = overrides.Remarks.Count > 0 ? [.. overrides.Remarks] : null,
            Texts = _request.WithTexts ? TextsOf(plan, Scope.Files.Values, Snapshot) : null,
        };
    }

    /// <summary>Returns the application that the command reserves.</summary>
    private string? FindApp()
    {
        // The units that use a rolled-back secret may belong to another application by now.
        if (_undone?.Plan.App is { } rolledBack)
        {
            return rolledBack;
        }

        // Files that make no sense now may do so after the application's present deployment, so they wait for that too.
        return _scope is null ? _request.App : _scope.App;
    }

    private (DeployScope?, string?) ScopeOf(Dictionary<string, StoredUnit> files)
    {
        if (_undone is not null)
        {
            new RollbackRules(_undone, Snapshot).AddNeeded(files);
        }

        var order = new DeployOrder(files, _request.App)
        {
            IsWhole = _request.IsWhole,
            IsPruning = _request.IsPruning,
            Remove = _request.Remove,
            Undone = _undone?.Plan,
        };
        ThrowIfRefused(order.WhyMalformed(), ErrorCode.Invalid);
        return DeployScope.OfFiles(order, Snapshot);
    }

    private StepOverrides FindOverrides()
    {
        var overrides = new StepOverrides
        {
            Removed = [.. Scope.Removals.Select(removal => removal.Unit)],
            Runs = JobRuns.FindPruned(Scope.Files, Scope.App, Snapshot),
            Renamed = Scope.Proposal.Renamed,
        };

        if (Secrets.Length == 0)
        {
            TriggeredStates.AddTo(overrides, Scope, _undone?.Plan, Snapshot);
        }

        if (_undone is not null)
        {
            var rules = new RollbackRules(_undone, Snapshot);
            rules.HoldCommands(overrides, Scope);
            ThrowIfRefused(rules.WhyRefused(Scope, overrides));
        }

        return overrides;
    }

    private DeployPlan PlanWithoutSteps(Dictionary<string, StoredUnit> files, DateTimeOffset now)
    {
        var first = Array.FindAll(Secrets, secret => Snapshot.CurrentSecret(secret.Name) is null);
        SecretChange[] changes = [.. Secrets.Except(first).Select(next => new SecretChange(Snapshot.CurrentSecret(next.Name)!, next))];
        ulong knownIndex = Snapshot.Jobs.Values.Select(job => job.CreatedIndex).DefaultIfEmpty().Max();
        return new(now, _request.Pace, Steps: [], _request.Undoes, knownIndex)
        {
            Secret = changes.FirstOrDefault(),
            OtherSecrets = changes.Length > 1 ? changes[1..] : null,
            NewSecrets = first.Length > 0 ? first : null,
            Files = files.ToDictionary(file => file.Key, file => file.Value.Hash),
            App = Scope.App,
            Commit = _request.Commit,
            Message = _request.Message,
            Removals = Scope.Removals,
            IsOfPreview = Intent.IsOfPreview,
            Reservation = Intent.IsOfPreview ? Claims.KeptByPreview(Intent.Needs, Scope.App!, Snapshot) : Intent.Needs,
        };
    }

    private DeployPlan AddSteps(DeployPlan plan, Dictionary<string, StoredUnit> files, StepOverrides overrides)
    {
        // An instance that goes keeps its present file, in place of its template's new one.
        var leaving = Scope.Removals.Select(removal => Snapshot.Jobs[removal.Unit]).Where(job => files.ContainsKey(job.Service));
        var wanted = files.Concat(leaving.Select(job => KeyValuePair.Create(job.Name, job.Unit))).ToDictionary();

        // So does a unit that only gets another desired state.
        foreach (string name in overrides.Targets.Keys.Where(name => !files.ContainsKey(Instance.ServiceOf(name))).Except(files.Keys))
        {
            wanted[name] = Snapshot.Jobs[name].Unit;
        }

        bool isRollback = !plan.IsOfGivenFiles;
        var (steps, refusal) = OperationRules.PlanDeployment(Snapshot, wanted, isRollback, plan.Pace.MaxUnavailable, overrides);
        ThrowIfRefused(refusal is null ? null : refusal + DataAdvice.ForNewPins(Scope.Proposal));
        ThrowIfRefused(OperationRules.WhyTooMany(steps.Length + Scope.Removals.Length), ErrorCode.TooMany);
        steps = Secrets.Length > 0 ? DeploySteps.ExcuseDown(steps, ClusterState.Of(Snapshot)) : steps;
        steps = _undone is null ? steps : DeploySteps.ExcuseLost(steps, ClusterState.Of(Snapshot));
        var concerned = Scope.Proposal.Changed.Concat(steps.Select(step => Snapshot.Jobs.GetValueOrDefault(step.Unit)));
        plan = plan with { Steps = steps, LongestTimeout = concerned.Max(job => job?.Requirements.DeployTimeout) };
        plan = plan with { TrialFiles = RouteTrials.ChooseFiles(plan, Scope.Proposal.Changed, Snapshot) };
        (plan, refusal) = SurgePlan.AddTo(plan, Snapshot, wanted, _request.IsSurge, overrides.Remarks);
        ThrowIfRefused(refusal);
        ExtraInstances.AdmitForDeployment(plan.Surge ?? [], Scope);
        return plan;
    }
}
