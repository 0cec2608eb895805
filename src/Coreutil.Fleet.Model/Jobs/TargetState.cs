namespace Coreutil.Fleet.Jobs;

/// <summary>The desired or the current state of a unit.</summary>
public enum TargetState
{
    /// <summary>The cluster knows the unit, but no machine has it.</summary>
    Inactive,

    /// <summary>The unit is loaded on a machine, but not started.</summary>
    Loaded,

    /// <summary>The unit was started once. Later restarts are up to the unit manager.</summary>
    Launched,
}

/// <summary>The names of the states in the API and the registry.</summary>
public static class TargetStateNames
{
    public static string ToWireName(this TargetState state) => state switch
    {
        TargetState.Inactive => "inactive",
        TargetState.Loaded => "loaded",
        TargetState.Launched => "launched",
        _ => throw new ArgumentOutOfRangeException(nameof(state)),
    };

    public static TargetState? Parse(string? word) => word switch
    {
        "inactive" => TargetState.Inactive,
        "loaded" => TargetState.Loaded,
        "launched" => TargetState.Launched,
        _ => null,
    };
}
