using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Selection;

/// <summary>Expands shell-style patterns to units of the cluster. A valid unit name never contains a wildcard.</summary>
internal static class UnitPatterns
{
    /// <summary>Looks only at the last part of a path, because the name of a directory may contain any character.</summary>
    public static bool IsPattern(string argument) => ShellPattern.IsPattern(UnitName.Mangle(argument));

    /// <summary>Replaces each pattern by its units, sorted by name. Other arguments stay as they are. A pattern never repeats a unit.</summary>
    /// <exception cref="FleetApiException">A pattern matches no unit.</exception>
    public static async Task<ImmutableArray<string>> ExpandAsync(IFleetApi api, IReadOnlyList<string> arguments, CancellationToken cancel)
    {
        arguments = await ContainerPaths.ResolveAsync(api, arguments, cancel);
        string[] names = arguments.Any(IsPattern) ? [.. (await api.ListUnitsAsync(cancel)).Select(unit => unit.Name).Order(StringComparer.Ordinal)] : [];
        if (arguments.Where(IsPattern).FirstOrDefault(pattern => !names.Any(name => IsMatch(pattern, name))) is { } unmatched)
        {
            throw new FleetApiException($"no unit matches '{unmatched}'")
            {
                Advice = "See 'fleetctl list-unit-files'. A pattern matches a template only if it contains '@.'.",
            };
        }

        var seen = arguments.Select(UnitName.Mangle).ToHashSet(StringComparer.Ordinal);
        return [.. arguments.SelectMany(argument => IsPattern(argument) ? names.Where(name => IsMatch(argument, name) && seen.Add(name)) : [argument])];
    }

    /// <summary>Returns the name for a command that takes one unit.</summary>
    /// <exception cref="FleetApiException">A pattern matches no unit, or several.</exception>
    public static async Task<string> ExpandOneAsync(IFleetApi api, string argument, CancellationToken cancel)
    {
        var names = await ExpandAsync(api, [argument], cancel);
        return names.Length == 1
            ? UnitName.Mangle(names[0])
            : throw new FleetApiException($"'{argument}' matches {names.Length} units") { Advice = $"This command takes one unit, such as {names[0]}." };
    }

    /// <summary>True if the word is the unit, its template, the part before the @, or a pattern that fits.</summary>
    /// <param name="app">An application whose name the word may leave out.</param>
    public static bool Means(string word, string unit, string? app = null) =>
        word == UnitName.Prefix(unit) || UnitName.Mangle(word) == Instance.ServiceOf(unit) || IsMatch(word, unit)
        || (ContainerPaths.IsContainer(word) && Means(ContainerPaths.AsService(word), unit))
        || (app is not null && Means($"{app}-{word}", unit));

    /// <summary>
    /// Compares the type only if the pattern has a dot, so that <c>*serv*</c> does not match every service. A backslash is a part of names, as in <c>\x2d</c>.
    /// </summary>
    public static bool IsMatch(string pattern, string name)
    {
        string escaped = pattern.Replace(@"\", @"\\", StringComparison.Ordinal);
        return (!UnitName.IsTemplate(name) || pattern.Contains("@.", StringComparison.Ordinal))
            && (ShellPattern.IsMatch(escaped, UnitName.WithoutSuffix(name))
                || (pattern.Contains('.', StringComparison.Ordinal) && ShellPattern.IsMatch(escaped, name)));
    }
}
