using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>Finds the machines that will run the units of some steps, including the units that these steps displace.</summary>
internal sealed class StepPreparations(Deployment deployment, ClusterState state)
{
    private const string Purpose = "deploy";

    private readonly string _attempt = $"{deployment.Number}-{deployment.Progress.Phase}";
    private readonly StepChanges _changes = new(deployment, state);

    /// <summary>The earlier preparations of this direction. They stay, so that no machine removes their files meanwhile.</summary>
    public IEnumerable<Preparation> Stored => state.Preparations.Where(one => one.Purpose == Purpose && one.Attempt == _attempt);

    public Preparation[] Of(IEnumerable<DeployStep> steps)
    {
        var forecast = new StepForecast(state);
        var all = new List<Preparation?>();
        foreach (var step in steps.Where(_changes.Changes))
        {
            var stops = _changes.Foresee(step, forecast).Stops;

            // A restore frees an instance that is down at once.
            if (!deployment.IsRestoring || !stops.TrueForAll(instance => Readiness.IsDown(state, instance)))
            {
                all.AddRange(OfOwnUnit(step, forecast));
                all.AddRange(OfDisplaced(stops, forecast));
            }
        }

        return [.. all.OfType<Preparation>().DistinctBy(one => (one.Name, one.Machine))];
    }

    /// <summary>Returns the preparations of the units that leave their machines when they are no longer sticky.</summary>
    public Preparation[] OfEnd()
    {
        var forecast = new StepForecast(state);
        return [.. OfDisplaced(forecast.End(deployment.Plan.Steps).Stops, forecast)];
    }

    private Preparation?[] OfOwnUnit(DeployStep step, StepForecast forecast)
    {
        if (forecast.Find(step.Unit) is not { TargetState: not TargetState.Inactive } job)
        {
            return [];
        }

        if (step.Machine is null)
        {
            return [.. forecast.MachinesOf(job).SelectMany(id => (Preparation?[])[Of(job, id), ProbeOf(job, id)])];
        }

        return state.FindFile(_changes.WantedFile(step)!) is { } file ? [Of(job.With(file), step.Machine)] : [];
    }

    private IEnumerable<Preparation> OfDisplaced(List<Instance> stops, StepForecast forecast) => stops
        .Select(instance => forecast.Find(instance.Unit)).OfType<Job>()
        .Where(job => job.TargetMachine != state.Jobs.GetValueOrDefault(job.Name)?.TargetMachine)
        .Select(job => Of(job, job.TargetMachine)).OfType<Preparation>();

    private Preparation? Of(Job job, string? machineId) => PreparationRule.Of(job, machineId, state, Purpose, _attempt);

    /// <summary>Only a unit that gains its <c>Backup=</c> tries the store, so that an absent store blocks no later release.</summary>
    private Preparation? ProbeOf(Job job, string machineId)
    {
        if (job.Application.Backup is not { Secret: var secret } || deployment.IsRestoring || !state.HasAgent(machineId))
        {
            return null;
        }

        // The forecast can change. Two machines that create one repository at the same time leave it with a key that opens nothing.
        if (Stored.FirstOrDefault(one => one.Task?.Unit == job.Name && state.HasAgent(one.Machine)) is { } begun)
        {
            return begun;
        }

        bool isKnown = state.Jobs.GetValueOrDefault(job.Name)?.Application.Backup?.Secret == secret
            || state.Backups.GetValueOrDefault(job.Name)?.Secret?.Name == secret;
        var probe = new DataTask(_attempt, DataAction.Probe, job.Name, Data: []) { Secret = secret };
        return isKnown ? null : new(job.Name, Hash: "", machineId, Purpose, _attempt) { Task = probe };
    }
}
