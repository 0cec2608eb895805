using System.Collections.Immutable;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>Finds the units that the unit manager starts or stops together with another one (systemd.unit(5)).</summary>
public static class Dependents
{
    /// <summary>Returns the units whose stop also stops this unit.</summary>
    public static ImmutableArray<string> ReadNeeds(string name, UnitFile file) =>
        [.. ReadNames(name, file, "Requires", "Requisite", "BindsTo", "BindTo", "PartOf")];

    /// <summary>Returns the units that this one starts, although it can run without them.</summary>
    public static ImmutableArray<string> ReadWants(string name, UnitFile file) => [.. ReadNames(name, file, "Wants", "Upholds")];

    /// <summary>Returns the units that these settings of [Unit] name.</summary>
    public static IEnumerable<string> ReadNames(string name, UnitFile file, params string[] settings) =>
        file.Options.Where(option => option.Section == "Unit" && settings.Contains(option.Name))
            .SelectMany(option => XFleetSpecifiers.Expand(option.Value, name).Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));

    /// <summary>Returns the names of the timer, the socket and the path that would start this service.</summary>
    public static IEnumerable<string> TriggersOf(string name) =>
        UnitName.Suffix(name) == "service" ? ((string[])["timer", "socket", "path"]).Select(type => $"{UnitName.WithoutSuffix(name)}.{type}") : [];

    /// <summary>Returns the unit that a timer, socket or path starts. Returns null for a unit of another type.</summary>
    public static string? ReadTriggered(string name, UnitFile file)
    {
        string usual = $"{UnitName.WithoutSuffix(name)}.service";
        string? triggered = UnitName.Suffix(name) switch
        {
            "timer" => file.Value("Timer", "Unit") ?? usual,
            "path" => file.Value("Path", "Unit") ?? usual,
            "socket" => file.Value("Socket", "Service") ?? usual,
            _ => null,
        };
        return triggered is null ? null : XFleetSpecifiers.Expand(triggered, name);
    }

    /// <summary>Returns the units that this one needs, directly or through others.</summary>
    public static ImmutableArray<string> NeedsOf(string name, Func<string, ImmutableArray<string>> readNeeds) => Follow(name, readNeeds);

    /// <summary>Returns the units that need this one, directly or through others.</summary>
    public static ImmutableArray<string> Of(string name, IEnumerable<(string Name, ImmutableArray<string> Needs)> units) =>
        Follow(name, needed => [.. units.Where(unit => unit.Needs.Contains(needed)).Select(unit => unit.Name)]);

    /// <summary>Returns the units that need this one, directly or through others.</summary>
    public static ImmutableArray<string> Of(string name, Func<string, IEnumerable<string>> findDirect) =>
        Follow(name, needed => [.. findDirect(needed)]);

    private static ImmutableArray<string> Follow(string name, Func<string, ImmutableArray<string>> neighboursOf)
    {
        List<string> found = [name];
        HashSet<string> known = [name];
        for (int next = 0; next < found.Count; next++)
        {
            found.AddRange(neighboursOf(found[next]).Where(known.Add));
        }

        return [.. found.Skip(1)];
    }
}
