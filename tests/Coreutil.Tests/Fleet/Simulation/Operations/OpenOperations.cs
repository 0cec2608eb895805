using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Reads from the registry which operations are under way.</summary>
internal static class OpenOperations
{
    public static Deployment? DeploymentOf(RegistrySnapshot registry) =>
        registry.Deployments.Values.LastOrDefault() is { Progress.IsOver: false } last ? last : null;

    /// <summary>Returns the highest <c>--max-unavailable</c> of the operations, or 0 if there is none.</summary>
    public static int LimitOf(RegistrySnapshot registry) => RestartsOf(registry).Select(restart => restart.Limits.MaxUnavailable)
        .Append(registry.Move?.Limits?.MaxUnavailable ?? 0)
        .Append(DeploymentOf(registry)?.Plan.Pace.MaxUnavailable ?? 0)
        .Max();

    /// <summary>Describes an operation that has not ended, or returns null.</summary>
    public static string? Describe(RegistrySnapshot registry)
    {
        if (DeploymentOf(registry) is { } deployment)
        {
            return $"deployment {deployment.Number} is open: {deployment.Progress}";
        }

        if (registry.Move is { } move)
        {
            return $"the move of {move.Units[0]} is open";
        }

        // A scale waits for a machine as long as a start does.
        if (registry.Operations.Values.FirstOrDefault(one => one is { IsOpen: true, Request.Kind: not OperationKind.Scale }) is { } open)
        {
            return $"a {open.Request.Kind} is open";
        }

        return RestartsOf(registry).FirstOrDefault() is { } restart ? $"the restart of {restart.Unit} is {restart.Stage}" : null;
    }

    private static IEnumerable<Restart> RestartsOf(RegistrySnapshot registry) =>
        registry.Restarts.Values.Where(restart => restart.Stage is not (RestartStage.Refused or RestartStage.Done or RestartStage.Halted));
}
