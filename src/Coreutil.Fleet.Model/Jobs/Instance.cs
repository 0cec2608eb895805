using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>One copy of a unit. A service consists of the instances of a template, or of the copies of a global unit.</summary>
/// <param name="Machine">Null unless the unit is global. Any other unit has one copy, which stays the same instance when it moves.</param>
public readonly record struct Instance(string Unit, string? Machine = null)
{
    public string Service => ServiceOf(Unit);

    public static Instance Of(Job job, string? machineId) => new(job.Name, job.IsGlobal ? machineId : null);

    /// <summary>Returns the template of an instance, and the name of any other unit.</summary>
    public static string ServiceOf(string unit) => UnitName.Template(unit) ?? unit;

    public override string ToString() => Machine is null ? Unit : $"{Unit} on Machine({Machine})";
}
