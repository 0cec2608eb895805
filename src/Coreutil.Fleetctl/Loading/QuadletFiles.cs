using Coreutil.Core.Files;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Reads the files of Quadlet. Those of volumes and networks are optional, and may give only a name.</summary>
internal static class QuadletFiles
{
    public static bool IsResource(string path) => Path.GetExtension(path) is ".volume" or ".network";

    /// <summary>Unlike a service, such a file has no hash from fleet 1.0 to keep, so it is read as its author means it.</summary>
    /// <exception cref="FleetApiException">The syntax is wrong.</exception>
    public static UnitFileResult.Parsed Parse(string path, string text) => TypedUnitFile.Parse(TypedUnitFile.Tidy(text)) switch
    {
        UnitFileResult.Refused(var failure) => throw new FleetApiException($"{path}:{failure.Line}: {failure.Advice ?? failure.What}"),
        var parsed => (UnitFileResult.Parsed)parsed,
    };

    /// <summary>Returns the engine's name for a volume or a network.</summary>
    /// <param name="section">Volume or Network.</param>
    /// <exception cref="FleetApiException">The file has a setting that fleet would ignore.</exception>
    public static string NameOf(string name, string section, string directory)
    {
        if (!IsResource(name))
        {
            return name;
        }

        string path = Path.Combine(directory, name);
        string key = $"{section}Name";
        var parsed = Parse(path, Read(path) ?? "");
        foreach (var (option, line) in parsed.File.Options.Zip(parsed.Lines))
        {
            if (option.Section == section && option.Name != key && option is not { Name: "Driver", Value: "local" or "bridge" })
            {
                throw new FleetApiException($"{path}:{line}: {option.Name}= is not supported, because fleet reads only {key}=")
                {
                    Advice = "Remove the line. If you need it, create this in the machine's engine before the deployment.",
                };
            }
        }

        return parsed.File.ListValues(section, key).LastOrDefault(LocalName.DerivedPrefix + Path.GetFileNameWithoutExtension(name));
    }

    /// <summary>Returns null for a missing file.</summary>
    public static string? Read(string path, Func<string, TextFile>? readText = null)
    {
        try
        {
            return File.Exists(path) ? (readText ?? TypedUnitFile.Read)(path).Text : null;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new FleetApiException(unreadable.Reason(), unreadable);
        }
    }
}
