using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.WebUtilities;

namespace Coreutil.Tests.Fleet.Api.OpenApi;

/// <summary>Turns the row of a route into an operation of OpenAPI.</summary>
internal static partial class RouteOperation
{
    public static JsonObject Of(ApiRoute route)
    {
        var operation = new JsonObject
        {
            ["operationId"] = IdOf(route),
            ["tags"] = new JsonArray(route.Section),
            ["description"] = TextOf(route.Purpose),
            ["parameters"] = new JsonArray([.. ParametersOf(route)]),
        };
        if (ContentOf(route.Request) is { } content)
        {
            bool isOptional = route.Request.StartsWith("optional ", StringComparison.Ordinal);
            operation["requestBody"] = new JsonObject { ["required"] = !isOptional, ["content"] = content };
        }

        operation["responses"] = ResponsesOf(route);
        return operation;
    }

    /// <summary>Returns the name of the schema in a cell, or null.</summary>
    public static string? BodyIn(string cell) => ReferencePage.CodeIn(cell).SingleOrDefault(code => char.IsUpper(code[0]));

    /// <summary>Returns a name such as <c>postUnitsByNameStart</c>, which a generator gives to the client's method.</summary>
    private static string IdOf(ApiRoute route)
    {
        string path = route.Path == "/" ? "page" : route.Path.Replace(ApiRoute.Prefix, "", StringComparison.Ordinal);
        var words = path.Replace("{", "by-", StringComparison.Ordinal).Split('/', '-', '.', '}').Where(word => word is not ("" or "x"));
        return route.Method.ToLowerInvariant() + string.Concat(words.Select(CultureInfo.InvariantCulture.TextInfo.ToTitleCase));
    }

    private static string TextOf(string cell) => cell.Replace("](#", "](fleet-api.md#", StringComparison.Ordinal);

    private static IEnumerable<JsonObject> ParametersOf(ApiRoute route)
    {
        foreach (string name in route.Path.Split('/').Where(part => part.StartsWith('{')).Select(part => part.Trim('{', '}')))
        {
            var schema = Schema.Of(name == "number" ? "integer" : "string");
            yield return new() { ["name"] = name, ["in"] = "path", ["required"] = true, ["schema"] = schema };
        }

        foreach (string code in ReferencePage.CodeIn(route.Request).Where(code => code.StartsWith('?')))
        {
            var row = Assert.Single(ApiRoute.Page.Rows("parameter"), row => row.Name == code[1..]);
            var one = Schema.Of(row.Cells[1]);
            var schema = route.Request.Contains($"repeated `{code}`", StringComparison.Ordinal) ? Schema.ListOf(one) : one;
            JsonObject query = new() { ["name"] = row.Name, ["in"] = "query", ["schema"] = schema, ["description"] = TextOf(row.Cells[2]) };
            if (route.Request.Contains($"required `{code}`", StringComparison.Ordinal))
            {
                query["required"] = true;
            }

            yield return query;
        }
    }

    private static JsonObject ResponsesOf(ApiRoute route)
    {
        var responses = new JsonObject();
        foreach (Match status in Status().Matches(route.Answer))
        {
            responses[status.Value] = ResponseOf(status.Value, route.Answer);
        }

        foreach (Match status in Status().Matches(route.Errors))
        {
            responses[status.Value] = ContentOf(route.Errors) is null ? UsualError() : ResponseOf(status.Value, route.Errors);
        }

        responses["default"] = UsualError();
        return responses;

        static JsonObject UsualError() => new() { ["$ref"] = "#/components/responses/Failure" };
    }

    private static JsonObject ResponseOf(string status, string cell)
    {
        var response = new JsonObject { ["description"] = ReasonPhrases.GetReasonPhrase(int.Parse(status, CultureInfo.InvariantCulture)) };
        if (ContentOf(cell) is { } content)
        {
            response["content"] = content;
        }

        return response;
    }

    /// <summary>Returns null if the cell names neither a schema nor a media type.</summary>
    private static JsonObject? ContentOf(string cell)
    {
        string? mediaType = ReferencePage.CodeIn(cell).SingleOrDefault(code => code.Contains('/', StringComparison.Ordinal));
        var schema = BodyIn(cell) switch
        {
            { } name when cell.Contains("list of", StringComparison.Ordinal) => Schema.ListOf(Schema.Named(name)),
            { } name => Schema.Named(name),
            null when mediaType == "application/octet-stream" => Schema.Of("string", "binary"),
            null when mediaType is not null => Schema.Of("string"),
            null => null,
        };
        return schema is null ? null : new() { [mediaType ?? "application/json"] = new JsonObject { ["schema"] = schema } };
    }

    [GeneratedRegex(@"\d{3}")]
    private static partial Regex Status();
}
