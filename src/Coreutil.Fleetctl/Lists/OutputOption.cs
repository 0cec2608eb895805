using System.CommandLine;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Api;

namespace Coreutil.Fleetctl.Lists;

/// <summary>The option <c>-o json</c>. It is an addition of coreutil.</summary>
public sealed class OutputOption
{
    private readonly Option<string> _form = new Option<string>("--output", "-o")
    {
        Description = "Output format: table or json",
        DefaultValueFactory = _ => "table",
    }.AcceptOnlyFromAmong("table", "json");

    public void AddTo(Command command) => command.Add(_form);

    public bool IsJson(ParseResult parsed) => parsed.GetValue(_form) == "json";

    /// <summary>With JSON, the lines for people go to standard error, so that standard output has only the result.</summary>
    public AppletContext ForMessages(ParseResult parsed, AppletContext context) =>
        IsJson(parsed) ? context with { Out = context.Error, OutTerminal = context.ErrorTerminal } : context;

    public static JsonArray ArrayOf(IEnumerable<string> texts) => new([.. texts.Select(text => JsonValue.Create(text))]);

    /// <summary>Returns one JSON value as one line with its line feed.</summary>
    public static string Format(Action<Utf8JsonWriter> write) => $"{Encoding.UTF8.GetString(JsonWriting.Collect(write))}\n";
}
