using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Deployments.Planning;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

/// <summary>The units that a request concerns: those that get files, and those that go.</summary>
internal sealed record DeployScope(string? App, Dictionary<string, StoredUnit> Files, DeployRemoval[] Removals, OperationStep[] Notes)
{
    public IEnumerable<string> Adopted => Notes.Where(note => note.Action == StepAction.Adopt).Select(note => note.Unit);

    public static DeployScope OfSecrets(SecretVersion[] secrets, RegistrySnapshot snapshot)
    {
        var files = DeployFiles.WithSecrets(secrets, snapshot);
        return new(AppHistory.FindOwner(files.Keys, snapshot), files, Removals: [], Notes: []);
    }

    /// <exception cref="FleetApiException">The request is refused.</exception>
    public static DeployScope OfFiles(DeployRequest request, Dictionary<string, StoredUnit> given, RegistrySnapshot snapshot)
    {
        string? app = request.App;
        ThrowIfRefused(WhyMalformed(request) ?? AppRules.WhyForeign(app, [.. given.Keys, .. request.Remove], snapshot));
        var (instances, refusal) = InstancePlan.For(given, ClusterState.Of(snapshot));
        ThrowIfRefused(refusal);

        var files = DeployFiles.Pin(instances.Files, snapshot);
        var changed = WithNewFiles(files, snapshot);
        Job[] adopted = [.. snapshot.Jobs.Values.Where(job => job.App != app && changed.ContainsKey(job.Name))];
        ThrowIfRefused(app is null ? null : AppRules.WhyShared(app, changed, snapshot));
        Array.ForEach(adopted, job => ThrowIfRefused(AppRules.WhyDataIsLeft(job, changed[job.Name])));

        string[] dropped = app is not null && request.IsWhole ? [.. Pruning.FindDropped(app, instances, snapshot)] : [];
        string[] unwanted = [.. instances.Surplus.Union(request.Remove.Where(snapshot.Jobs.ContainsKey))];
        string[] leaving = [.. unwanted.Union(dropped)];
        var planned = snapshot.Jobs.SetItems(changed.ExceptBy(leaving, job => job.Key));
        var kept = Pruning.FindKept(leaving, planned);
        string[] removable = [.. leaving.Except(kept.Select(step => step.Unit))];
        string[] removed = request.IsPruning ? removable : [.. removable.Intersect(unwanted)];
        var after = planned.RemoveRange(removed).Values;
        ThrowIfRefused(RouteRules.WhyTaken(changed.Values, after) ?? RouteRules.WhyIncomplete(changed.Values, after, app, snapshot));
        var containers = new ContainerRules(changed.Values.ExceptBy(removed, job => job.Name), after);
        ThrowIfRefused(containers.WhyNameIsTaken() ?? containers.WhyApart());
        OperationStep[] notes =
        [
            .. adopted.Select(job => new OperationStep(StepAction.Adopt, [job.Name])),
            .. kept,
            .. removable.Except(removed).Select(name => OperationStep.Skip(name, "only --prune removes it")),
        ];
        var staying = files.ExceptBy(removed, file => file.Key).ToDictionary();
        return new(app, staying, [.. removed.Select(name => Pruning.RemovalOf(snapshot.Jobs[name]))], notes);
    }

    private static string? WhyMalformed(DeployRequest request)
    {
        if (request.Remove.Contains(null))
        {
            return "a unit to remove is null";
        }

        if (request is { IsPruning: true } and ({ App: null } or { IsWhole: false } or { Files: [] }))
        {
            return "--prune needs --app and the application's directory, because it removes all other units";
        }

        return request.App is null ? null : AppRules.WhyBadName(request.App);
    }

    /// <summary>Returns the new and the present units that the files cover.</summary>
    private static Dictionary<string, Job> WithNewFiles(Dictionary<string, StoredUnit> files, RegistrySnapshot snapshot) => (
        from name in files.Keys.Union(snapshot.Jobs.Keys)
        let file = files.GetValueOrDefault(name) ?? files.GetValueOrDefault(Instance.ServiceOf(name))
        where file is not null
        select DeploySteps.NewJob(name, file, TargetState.Launched).With(file)).ToDictionary(job => job.Name);
}
