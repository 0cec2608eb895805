using System.Text.Json;
using Coreutil.Fleet.Api.Server;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Api.Server;

public sealed class DiscoveryDocumentTests
{
    // A generator of client code fails at a name without a definition.
    [Fact]
    public async Task The_description_of_the_API_defines_every_name_that_it_uses()
    {
        using var body = new MemoryStream();
        var http = new DefaultHttpContext();
        (http.Request.Method, http.Response.Body) = ("GET", body);

        await DiscoveryDocument.AnswerAsync(http);

        using var document = JsonDocument.Parse(body.ToArray());
        var schemas = document.RootElement.GetProperty("schemas");
        string[] named = [.. ReferencesIn(document.RootElement).Order(StringComparer.Ordinal)];
        Assert.Equal(["Machine", "MachinePage", "Unit", "Unit", "Unit", "UnitOption", "UnitPage", "UnitState", "UnitState", "UnitStatePage"], named);
        Assert.All(named, name => Assert.Equal(name, schemas.GetProperty(name).GetProperty("id").GetString()));
        Assert.Equal(
            ["machines GET", "state GET", "state/{unitName} GET", "units GET", "units/{unitName} DELETE", "units/{unitName} GET", "units/{unitName} PUT"],
            document.RootElement.GetProperty("resources").EnumerateObject().SelectMany(resource => resource.Value.GetProperty("methods").EnumerateObject())
                .Select(method => $"{method.Value.GetProperty("path")} {method.Value.GetProperty("httpMethod")}").Order(StringComparer.Ordinal));
    }

    private static IEnumerable<string> ReferencesIn(JsonElement element) => element.ValueKind != JsonValueKind.Object ? []
        : element.EnumerateObject().SelectMany(member => member.NameEquals("$ref") ? [member.Value.GetString()!] : ReferencesIn(member.Value));
}
