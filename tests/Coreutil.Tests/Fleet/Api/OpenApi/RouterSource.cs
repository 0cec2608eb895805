using System.Text.RegularExpressions;

namespace Coreutil.Tests.Fleet.Api.OpenApi;

/// <summary>Reads the source of fleetd's handlers, because they route with list patterns, which reflection cannot see.</summary>
internal static partial class RouterSource
{
    /// <summary>Stands for any value in a path. It is a valid checksum, because uploads check that before the method.</summary>
    public static string AnyValue { get; } = new('0', 64);

    private static IEnumerable<string> Files => Repository.Sources("src/Coreutil.Fleet/Api/Server");

    /// <summary>Returns the names of the query parameters that a handler looks up.</summary>
    public static IEnumerable<string> ListParameters() =>
        Files.SelectMany(file => Parameter().Matches(File.ReadAllText(file))).Select(found => found.Groups["name"].Value);

    /// <summary>Returns a path for each list with a text. Only a request tells whether it is a route.</summary>
    public static IEnumerable<string> ListPaths() => Files.SelectMany(PathsIn);

    private static IEnumerable<string> PathsIn(string file)
    {
        string prefix = Path.GetFileName(file) == "FilesHandler.cs" ? $"{ApiRoute.Prefix}/x-files/{AnyValue}" : ApiRoute.Prefix;
        return ListPattern().Matches(File.ReadAllText(file)).SelectMany(list => Expand(prefix, list.Groups["parts"].Value.Split(", ")));
    }

    private static IEnumerable<string> Expand(string path, string[] parts)
    {
        if (parts is [] or [".."])
        {
            return [path];
        }

        var choices = Text().Matches(parts[0]).Select(text => text.Value.Trim('"')).DefaultIfEmpty(AnyValue);
        return choices.SelectMany(choice => Expand($"{path}/{choice}", parts[1..]));
    }

    [GeneratedRegex("""[Qq]uery(\[|\.\w+\()"(?<name>\w+)""")]
    private static partial Regex Parameter();

    [GeneratedRegex("""(?<!\w)\[(?<parts>\(?"[a-z][^\]]*)\]""")]
    private static partial Regex ListPattern();

    [GeneratedRegex("\"[a-z0-9-]+\"")]
    private static partial Regex Text();
}
