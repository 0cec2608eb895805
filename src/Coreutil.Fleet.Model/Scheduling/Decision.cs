namespace Coreutil.Fleet.Scheduling;

/// <summary>The engine's decision about one job, with its reason.</summary>
public abstract record Decision(string UnitName, string Reason)
{
    public sealed record Schedule(string UnitName, string MachineId, string Reason) : Decision(UnitName, Reason);

    public sealed record Unschedule(string UnitName, string MachineId, string Reason) : Decision(UnitName, Reason);

    /// <summary>The job should run, but no machine fits at present.</summary>
    public sealed record Wait(string UnitName, string Reason) : Decision(UnitName, Reason);
}
