namespace Coreutil.Supervisor.Machine;

/// <summary>How a job ended, in systemd's words.</summary>
public enum JobResult
{
    Done,
    Failed,
    Dependency,
    Canceled,
    Assert,

    Timeout,
    Unsupported,

    /// <summary>The unit cannot be reloaded, or is not active.</summary>
    Invalid,
}
