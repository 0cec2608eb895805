namespace Coreutil.Units;

/// <summary>Whether a unit is up. These are systemd's active states, and <see cref="Queued"/>.</summary>
public enum Activity
{
    /// <summary>A state that coreutil does not know, for example of a newer systemd.</summary>
    Other,
    Inactive,
    Activating,
    Active,
    Reloading,
    Deactivating,
    Failed,

    /// <summary>The start waits for its turn. systemd calls such a unit inactive or failed, but it is neither up nor down.</summary>
    Queued,
}

/// <summary>Whether the file of a unit can be used. These are systemd's load states.</summary>
public enum LoadStatus
{
    /// <summary>A state that coreutil does not know, for example of a newer systemd.</summary>
    Other,
    Loaded,
    NotFound,
    BadSetting,
    Error,
    Masked,
}

/// <summary>The result of the start that a unit manager was last asked for.</summary>
public enum StartResult
{
    /// <summary>The start was not requested, or has not ended.</summary>
    Pending,

    /// <summary>The unit became active, or its oneshot command ended well.</summary>
    Done,

    /// <summary>The start failed, or did not happen because a unit that this one needs has failed.</summary>
    Failed,
}

/// <summary>
/// The three states of a unit, with systemd's names, such as <c>loaded</c>, <c>active</c> and <c>running</c>. The names are for output. Decisions use
/// <see cref="Activity"/> and <see cref="Loading"/>.
/// </summary>
public readonly record struct UnitState(string LoadState, string ActiveState, string SubState)
{
    /// <summary>How often the manager restarted the unit automatically since its last requested start.</summary>
    public int Restarts { get; init; }

    /// <summary>The last of those restarts has followed a run that ended with success.</summary>
    public bool IsRestartClean { get; init; }

    /// <summary>Tells an inactive unit that has run from one that never did. The three states are the same for both.</summary>
    public StartResult LastStart { get; init; }

    /// <summary>The unit has no process yet, and its manager has a job to start it.</summary>
    public bool IsQueued { get; init; }

    public static UnitState NotFound { get; } = new("not-found", "inactive", "dead");

    public Activity Activity => IsQueued ? Activity.Queued : ActivityOf(ActiveState);

    public LoadStatus Loading => LoadingOf(LoadState);

    /// <summary>True for a service that <c>RemainAfterExit=</c> keeps active after its end.</summary>
    public bool HasExited => SubState == "exited";

    /// <param name="type">The type of the unit's job in systemd's words, or empty.</param>
    public UnitState WithJob(string type) => this with { IsQueued = type is "start" or "restart" && ActivityOf(ActiveState).IsDown() };

    public static LoadStatus LoadingOf(string loadState) => loadState switch
    {
        "loaded" => LoadStatus.Loaded,
        "not-found" => LoadStatus.NotFound,
        "bad-setting" => LoadStatus.BadSetting,
        "error" => LoadStatus.Error,
        "masked" => LoadStatus.Masked,
        _ => LoadStatus.Other,
    };

    public static Activity ActivityOf(string activeState) => activeState switch
    {
        "inactive" => Activity.Inactive,
        "activating" => Activity.Activating,
        "active" => Activity.Active,
        "reloading" => Activity.Reloading,
        "deactivating" => Activity.Deactivating,
        "failed" => Activity.Failed,
        _ => Activity.Other,
    };
}

public static class Activities
{
    public static bool IsUp(this Activity activity) => activity is Activity.Active or Activity.Reloading;

    public static bool IsDown(this Activity activity) => activity is Activity.Inactive or Activity.Failed;

    /// <summary>True if the unit may have a process.</summary>
    public static bool MayRun(this Activity activity) => !activity.IsDown() && activity != Activity.Queued;
}
