using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Releases;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>
/// Compares docs/reference/fleet-api.md with a running fleetd. The unit test FleetApiFieldTests covers the fields of rare states.
/// </summary>
public sealed partial class FleetApiPageTests
{
    private readonly ReferencePage _page = new(Published.Root, "fleet-api.md");

    [Fact]
    public async Task The_page_has_every_route_and_field_that_the_tour_finds()
    {
        var entries = await Tour.RunAsync(FleetTour.RunAsync);

        Match[] found = [.. entries.Distinct().Select(entry => ApiEntry().Match(entry)).Where(entry => entry.Success)];
        string[] missing = [.. found.Where(entry => !IsDocumented(entry)).Select(entry => entry.Value)];

        Assert.Contains(found, entry => entry.Groups["field"].Success);
        Assert.True(missing.Length == 0, $"not on the page:\n{string.Join('\n', missing)}");
    }

    /// <summary>True if a route or a field fits its form on the page, where a word such as NAME stands for any value.</summary>
    private static bool Fits(string real, string documented) =>
        Regex.IsMatch(real, $"^{Placeholder().Replace(Regex.Escape(documented), "[^/]+")}$");

    private bool IsDocumented(Match entry)
    {
        string request = $"{entry.Groups["method"]} {entry.Groups["path"]}";
        if (_page.Rows("route").FirstOrDefault(row => Fits(request, row.Name)) is not { Cells: [_, var answer, var errors, _] })
        {
            return false;
        }

        var error = entry.Groups["error"];
        if (error.Success && !errors.Contains(error.Value, StringComparison.Ordinal))
        {
            return false;
        }

        var field = entry.Groups["field"];
        var fields = error.Success ? _page.FieldsOf("Error") : _page.FieldsOfType(answer);
        return !field.Success || fields.Any(documented => Fits(field.Value, documented));
    }

    [GeneratedRegex(@"^(route|field) fleet (?<method>\w+) (/fleet/v1|/v1-alpha)?(?<path>[^ ?]+)\S*( (?<error>\d+))?( (?<field>\S+))?$")]
    private static partial Regex ApiEntry();

    [GeneratedRegex(@"\b(NAME|ID|NUMBER|KEY)\b")]
    private static partial Regex Placeholder();
}
