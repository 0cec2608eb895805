using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Makes the extra instance of a unit with <c>Surge=true</c> whose work no instance with another number could do, because the unit has no
/// template, or has data. The stand-in has a name of its own, but the directories, the volumes and the route of its unit.
/// </summary>
public static partial class StandIn
{
    private const string XFleet = XFleetRequirements.Section;
    private static readonly SpecifierContext _noMachine = new() { HostName = "" };

    /// <summary>The name keeps the unit's prefix, by which <c>Connect=</c> finds its endpoints.</summary>
    public static string NameOf(string unit) =>
        UnitName.IsInstance(unit) ? $"{UnitName.WithoutSuffix(unit)}-surge.service" : $"{UnitName.Prefix(unit)}@surge.service";

    internal static bool IsWanted(Job job) => job.Requirements.AllowsSurge && (!UnitName.IsInstance(job.Name) || HasData(job));

    /// <param name="job">The unit with the file that the stand-in is to run.</param>
    internal static Job Of(Job job, int deployment)
    {
        var file = new UnitFile(UnitText.Read(job.Unit.Text));
        var options = file.Options.Where(option => IsKept(option, job)).Select(option => WithName(option, job.Name)).ToList();
        if (HasData(job))
        {
            // The unit alone owns the data, so the stand-in follows it also to another copy.
            options.Add(new(XFleet, XFleetTable.MachineOf.Name, job.Name));
            options.Add(new(XFleet, XFleetTable.Sticky.Name, "false"));
        }

        if (HasUnnamedUser(file) && CanNameUser(job.Name))
        {
            options.Add(new("Service", "User", UnitName.Prefix(job.Name)));
        }

        string name = NameOf(job.Name);
        return Job.Planned(name, SurgeMark.AddStandIn(new([.. options]), name, deployment, job), TargetState.Launched);
    }

    /// <summary>True if the unit manager derives the user from the unit's name. Another user would take the directories away.</summary>
    internal static bool HasUnnamedUser(UnitFile file) =>
        file.IsOn("Service", "DynamicUser") && string.IsNullOrEmpty(file.Value("Service", "User"));

    /// <summary>True if systemd and unitd both name the unit's dynamic user like the unit.</summary>
    internal static bool CanNameUser(string unit) => UserName().IsMatch(UnitName.WithoutSuffix(unit));

    /// <summary>True if each start gives directories to the unit's user (systemd.exec(5)).</summary>
    internal static bool OwnsDirectories(UnitFile file) => file.Options.Any(option =>
        option is { Section: "Service", Name: "StateDirectory" or "CacheDirectory" or "LogsDirectory" or "RuntimeDirectory" });

    private static bool HasData(Job job) =>
        job.Requirements.IsSticky || job.Requirements.Data.Any(data => data.IsWritable && data.Place.IsLasting);

    private static bool IsKept(UnitOption option, Job job)
    {
        // The container engine would send clients to an alias before the container is healthy.
        if (option is { Section: ContainerSection.Stored, Name: "NetworkAlias" })
        {
            return false;
        }

        // These rules hold on the unit's machine already, and could contradict MachineOf=.
        var setting = option.Section == XFleet && HasData(job) ? XFleetTable.Find(option.Name) : null;
        return setting != XFleetTable.MachineId && setting != XFleetTable.Conflicts && setting != XFleetTable.Replaces;
    }

    /// <summary>Fills in the unit's name, except in the settings that must differ between the two copies.</summary>
    private static UnitOption WithName(UnitOption option, string unit) => option switch
    {
        { Section: XFleet, Name: "Announce" } or { Section: ContainerSection.Stored, Name: "ContainerName" } => option,
        { Section: XFleet } => option with { Value = XFleetSpecifiers.Expand(option.Value, unit) },
        _ => option with { Value = NameSpecifier().Replace(option.Value, found => Expand(found.Value, unit)) },
    };

    private static string Expand(string specifier, string unit) =>
        Specifiers.Expand(specifier, unit, _noMachine).Replace("%", "%%", StringComparison.Ordinal);

    // The specifiers of the prefix are the same for both names.
    [GeneratedRegex("%[%nNiIf]")]
    private static partial Regex NameSpecifier();

    [GeneratedRegex(@"\A[A-Za-z_][A-Za-z0-9_-]{0,30}\z")]
    private static partial Regex UserName();
}
