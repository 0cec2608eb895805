using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>The setting <c>Instances=</c>. A deployment takes it out of the file, so another count restarts no instance.</summary>
public static class InstanceCount
{
    /// <summary>Returns the value as it is written, or null.</summary>
    public static string? Read(UnitFile file) => new XFleetSection("", file).One(XFleetTable.Instances);

    /// <summary>Returns null for an invalid value.</summary>
    public static int? Parse(string value) => XFleetSyntax.Number(0, OperationRequest.MaxUnits)(value);

    public static string DescribeInvalid(string value) => $"Instances={value} is not a number from 0 to {OperationRequest.MaxUnits}";

    public static UnitFile Remove(UnitFile file) =>
        new(file.Options.RemoveAll(option => option.Section == XFleetRequirements.Section && option.Name == XFleetTable.Instances.Name));
}
