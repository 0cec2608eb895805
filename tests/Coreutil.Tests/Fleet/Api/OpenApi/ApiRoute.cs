using System.Text.RegularExpressions;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Api.OpenApi;

/// <summary>A row of a table of routes in docs/reference/fleet-api.md. FleetApiTests compares the rows with the router.</summary>
/// <param name="Path">The whole path, with parameters such as <c>{name}</c>.</param>
internal sealed partial record ApiRoute(
    string Section, string Method, string Path, string Request, string Answer, string Errors, string Purpose)
{
    public const string Prefix = "/fleet/v1";

    public static ReferencePage Page { get; } = new(Repository.Root, "fleet-api.md");

    public static IReadOnlyList<ApiRoute> All { get; } = [.. Page.Rows("route").Select(Of)];

    public bool Covers(string method, string path) => method == Method && PathTemplate.Fits(Path, path);

    private static ApiRoute Of(ReferencePage.Row row)
    {
        string[] words = row.Name.Split(' ');
        string prefix = row.Section == "Paths without the prefix" ? "" : Prefix;
        string path = Placeholder().Replace(words[1], name => $"{{{name.Value.ToLowerInvariant()}}}");
        return new(row.Section, words[0], prefix + path, row.Cells[1], row.Cells[2], row.Cells[3], row.Cells[4]);
    }

    [GeneratedRegex("[A-Z]+")]
    private static partial Regex Placeholder();
}
