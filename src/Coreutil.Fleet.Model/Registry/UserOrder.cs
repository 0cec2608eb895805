using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Registry;

/// <summary>A desired state that a user has asked for. Unlike the engine's own changes, it begins or ends a stop.</summary>
/// <param name="Unit">The new file, or null to keep the present one.</param>
/// <param name="IsStop">Also stops a unit that is only loaded.</param>
public sealed record UserOrder(StoredUnit? Unit, TargetState Target, bool IsStop = false)
{
    /// <summary>Writes the change. A user's start also ends the stops of the units that it starts, as in upstream fleet.</summary>
    public async Task WriteAsync(string name, IRegistry registry, RegistrySnapshot before, CancellationToken cancel)
    {
        var job = before.Jobs.GetValueOrDefault(name);
        bool wasLaunched = job?.TargetState == TargetState.Launched;
        bool isStop = IsStop || (wasLaunched && Target == TargetState.Loaded);
        if (isStop)
        {
            await registry.MarkStoppedAsync(name, cancel);
        }

        // Only a deployed service needs the mark, so the commands of fleet 1.0 make no further write.
        if (job is { IsSetByUser: false, IsDeployed: true } && job.TargetState != Target && UnitName.Suffix(name) == "service")
        {
            await registry.ChangeUnitAsync(name, unit => unit with { IsSetByUser = true }, cancel);
        }

        foreach (string need in Target == TargetState.Launched && !wasLaunched ? FindStoppedNeeds(name, before) : [])
        {
            await registry.ClearStoppedAsync(need, cancel);
        }

        if (job is null && Unit is not null)
        {
            await InheritAsync(name, registry, before, cancel);
        }

        await (Unit is null ? registry.SetTargetStateAsync(name, Target, cancel) : registry.CreateJobAsync(name, Unit, Target, cancel));
        if (!isStop && job is { StopId: not null } && job.TargetState != Target)
        {
            await registry.ClearStoppedAsync(name, cancel);
        }
    }

    /// <summary>Gives a new instance the owner of its template, so that it keeps that without the template.</summary>
    public static Task InheritAsync(string name, IRegistry registry, RegistrySnapshot snapshot, CancellationToken cancel) =>
        snapshot.Jobs.GetValueOrDefault(Instance.ServiceOf(name)) is { IsDeployed: true } template
            ? registry.SetOwnerAsync([name], template.App, cancel)
            : Task.CompletedTask;

    private IEnumerable<string> FindStoppedNeeds(string name, RegistrySnapshot snapshot)
    {
        return Dependents.NeedsOf(name, StartedBy).Where(need => snapshot.Jobs.GetValueOrDefault(need) is { IsStopped: true });

        ImmutableArray<string> StartedBy(string unit)
        {
            var stored = unit == name && Unit is not null ? Unit : snapshot.Jobs.GetValueOrDefault(unit)?.Unit;
            var file = new UnitFile(stored is null ? [] : UnitText.Read(stored.Text));
            return [.. Dependents.ReadNeeds(unit, file), .. Dependents.ReadWants(unit, file)];
        }
    }
}
