using System.Buffers;
using System.CommandLine;
using System.Text;
using System.Text.Json;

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

    /// <summary>Returns one JSON value as one line with its line feed.</summary>
    public static string Format(Action<Utf8JsonWriter> write)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes))
        {
            write(json);
        }

        return $"{Encoding.UTF8.GetString(bytes.WrittenSpan)}\n";
    }
}
