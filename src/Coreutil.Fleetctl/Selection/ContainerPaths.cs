using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Selection;

/// <summary>The file <c>web.container</c> is the unit <c>web.service</c>, and a command takes either name.</summary>
public static class ContainerPaths
{
    private const string Ending = ".container";

    public static bool IsContainer(string path) => path.EndsWith(Ending, StringComparison.Ordinal);

    public static string AsService(string path) => IsContainer(path) ? Path.ChangeExtension(path, ".service") : path;

    /// <summary>Returns the file of a service, which is its own or else a container's.</summary>
    public static string FileOf(string path)
    {
        string container = Path.ChangeExtension(path, Ending);
        return Path.GetExtension(path) == ".service" && !File.Exists(path) && File.Exists(container) ? container : path;
    }

    /// <summary>In fleet 1.0 the word <c>web.container</c> means <c>web.container.service</c>. That stays so if there is one.</summary>
    /// <exception cref="FleetApiException">A service's file of the same name hides that of the container.</exception>
    public static async Task<string> ResolveAsync(IFleetApi api, string argument, CancellationToken cancel)
    {
        if (!IsContainer(argument) || await IsPartOfNameAsync(api, argument, cancel))
        {
            return argument;
        }

        string service = AsService(argument);
        return File.Exists(argument) && File.Exists(service)
            ? throw new FleetApiException($"{argument} and {service} would be the same unit: rename or remove one")
            : service;
    }

    public static async Task<string[]> ResolveAsync(IFleetApi api, IEnumerable<string> arguments, CancellationToken cancel)
    {
        var resolved = new List<string>();
        foreach (string argument in arguments)
        {
            resolved.Add(await ResolveAsync(api, argument, cancel));
        }

        return [.. resolved];
    }

    private static async Task<bool> IsPartOfNameAsync(IFleetApi api, string argument, CancellationToken cancel)
    {
        string name = UnitName.Mangle(argument);
        if (ShellPattern.IsPattern(name))
        {
            return true;
        }

        // The word may also name an instance of an ordinary template, or a template for scale.
        foreach (string unit in (string[])[name, $"{UnitName.Prefix(name)}@.service"])
        {
            var stored = await api.FindUnitAsync(unit, cancel);
            bool isOrdinary = stored is not null && !stored.File.HasSection(ContainerSection.Stored);
            if (isOrdinary || File.Exists(Path.Combine(Path.GetDirectoryName(argument) ?? "", unit)))
            {
                return unit == name || !File.Exists(argument);
            }
        }

        return false;
    }
}
