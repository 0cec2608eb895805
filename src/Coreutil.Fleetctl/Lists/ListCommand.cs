using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Lists;

/// <summary>The common parts of the list commands: --fields, --full, --no-legend, --watch, the table and JSON.</summary>
internal static class ListCommand
{
    internal sealed record Request(string Fields, bool IsFull, bool HasNoLegend)
    {
        /// <summary>--all: also list lost machines and waiting units.</summary>
        public bool IsAll { get; init; }

        /// <summary>The arguments, if the command takes any.</summary>
        public IReadOnlyList<string> Words { get; init; } = [];

        /// <summary>--app: the only units to list.</summary>
        public AppUnits? App { get; init; }

        public bool IsJson { get; init; }

        /// <summary>True without --fields. JSON then has all columns.</summary>
        public bool HasDefaultFields { get; init; }

        /// <summary>The columns that only people get, each with the one that it follows. Scripts rely on the default ones.</summary>
        public (string Field, string After)[] TerminalColumns { get; init; } = [];

        public bool Lists(string unit) => App is null || App.Contains(unit);

        public bool IsForPeople(AppletContext context) => context.OutTerminal is not null && HasDefaultFields && !HasNoLegend && !IsJson;
    }

    /// <summary>Runs the list command.</summary>
    internal delegate Task<int> Run(IFleetApi api, AppletContext context, Request request, CancellationToken cancel);

    /// <param name="session">The global options.</param>
    /// <param name="name">The command.</param>
    /// <param name="description">The text for the help.</param>
    /// <param name="defaultFields">The columns of fleet 1.0.</param>
    /// <param name="fieldOfAll">The additional column of --all. Null: the list has no --all.</param>
    /// <param name="describeFailure">Creates the message for an error of the API.</param>
    /// <param name="run">Reads the rows and prints them.</param>
    public static Command Create(
        FleetctlSession session, string name, string description, string defaultFields, string? fieldOfAll,
        Func<string, string> describeFailure, Run run) =>
        CreateChoosing(session, name, description, defaultFields, fieldOfAll, describeFailure, _ => run);

    /// <summary>Like <see cref="Create"/>, for a list of units, which --app limits.</summary>
    public static Command CreateOfUnits(
        FleetctlSession session, string name, string description, string defaultFields, string? fieldOfAll,
        Func<string, string> describeFailure, Run run)
    {
        var app = new AppOption("Only the units of this application");
        var command = CreateChoosing(session, name, description, defaultFields, fieldOfAll, describeFailure, WithApp);
        app.AddTo(command);
        return command;

        Run WithApp(ParseResult parsed) => async (api, context, request, cancel) =>
            await run(api, context, request with { App = await app.FindAsync(api, parsed, cancel) }, cancel);
    }

    /// <summary>Like <see cref="Create"/>, for a command with an option of its own that selects the list.</summary>
    public static Command CreateChoosing(
        FleetctlSession session, string name, string description, string defaultFields, string? fieldOfAll,
        Func<string, string> describeFailure, Func<ParseResult, Run> choose)
    {
        var fields = new Option<string>("--fields") { Description = "Columns to print.", DefaultValueFactory = _ => defaultFields };
        var isFull = new Option<bool>("--full", "-l") { Description = "Do not ellipsize fields on output" };
        var hasNoLegend = new Option<bool>("--no-legend") { Description = "Do not print a legend (column headers)" };
        var isAll = new Option<bool>("--all") { Description = "Also list lost machines and units that wait for a machine" };
        var isWatching = new Option<bool>("--watch", "-w") { Description = "Print the list again whenever it changes" };
        var output = new OutputOption();
        var command = new Command(name, description) { fields, isFull, hasNoLegend, isWatching };
        output.AddTo(command);
        if (fieldOfAll is not null)
        {
            command.Add(isAll);
        }

        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => parsed.GetValue(isWatching)
                ? ListWatch.RunAsync(
                    session.Context, output.IsJson(parsed), (context, limit) => choose(parsed)(api, context, Read(parsed), limit), cancel)
                : choose(parsed)(api, session.Context, Read(parsed), cancel),
            describeFailure,
            cancel));
        return command;

        Request Read(ParseResult parsed)
        {
            bool hasAll = fieldOfAll is not null && parsed.GetValue(isAll);
            string chosen = parsed.GetValue(fields) ?? "";
            bool isDefault = parsed.GetResult(fields) is null or { Implicit: true };
            return new(hasAll && isDefault ? $"{chosen},{fieldOfAll}" : chosen, parsed.GetValue(isFull) || output.IsJson(parsed), parsed.GetValue(hasNoLegend))
            {
                IsAll = hasAll,
                Words = [.. command.Arguments.OfType<Argument<string[]>>().SelectMany(parsed.GetRequiredValue)],
                IsJson = output.IsJson(parsed),
                HasDefaultFields = isDefault,
            };
        }
    }

    /// <summary>Prints the selected columns. An unknown column is refused with the text of upstream fleetctl.</summary>
    /// <remarks>JSON has the text of a column, and null for a dash, unless <paramref name="jsonValues"/> has a value for that column.</remarks>
    public static async Task<int> PrintAsync<T>(
        AppletContext context, Request request, IReadOnlyDictionary<string, Func<T, string>> columns, IEnumerable<T> rows, CancellationToken cancel,
        IReadOnlyDictionary<string, Func<T, JsonNode?>>? jsonValues = null)
    {
        string[] chosen = request.Fields.Split(',');
        if (request.Fields.Length == 0)
        {
            await context.Error.WriteLineAsync("Must define output format".AsMemory(), cancel);
            return ExitCode.Failure;
        }

        if (chosen.FirstOrDefault(field => !columns.ContainsKey(field)) is { } unknown)
        {
            await context.Error.WriteLineAsync($"Invalid key in output format: \"{unknown}\"".AsMemory(), cancel);
            return ExitCode.Failure;
        }

        if (request.IsJson)
        {
            var names = request.HasDefaultFields ? columns.Keys : chosen.Distinct();
            var list = new JsonArray([.. rows.Select(row => new JsonObject(names.Select(field => KeyValuePair.Create(
                field, jsonValues?.GetValueOrDefault(field) is { } value ? value(row) : OrNull(columns[field](row))))))]);
            await context.Out.WriteAsync(OutputOption.Format(json => list.WriteTo(json)).AsMemory(), cancel);
            return ExitCode.Success;
        }

        bool isForPeople = request.IsForPeople(context);
        foreach (var (extra, after) in request.TerminalColumns.Where(one => isForPeople && rows.Any(row => columns[one.Field](row) != "-")))
        {
            chosen = [.. chosen.SelectMany(field => field == after ? (string[])[field, extra] : [field])];
        }

        var table = ImmutableArray.CreateBuilder<IReadOnlyList<string>>();
        if (!request.HasNoLegend)
        {
            table.Add([.. chosen.Select(field => field.ToUpperInvariant())]);
        }

        table.AddRange(rows.Select(row => chosen.Select(field => columns[field](row)).ToArray()));
        string text = context.OutTerminal?.Widen(request.IsFull).Table(table, hasHeading: !request.HasNoLegend) ?? ColumnWriter.Format(table);
        await context.Out.WritePaintedAsync(text, cancel);
        return ExitCode.Success;
    }

    public static string OrDash(string? text) => string.IsNullOrEmpty(text) ? "-" : text;

    public static JsonNode? OrNull(string? text) => text is null or "" or "-" ? null : JsonValue.Create(text);

    /// <summary>Formats the time as one word, in UTC.</summary>
    public static string TimeText(DateTimeOffset? time) =>
        time?.UtcDateTime.ToString("yyyy-MM-ddTHH:mm:ssZ", CultureInfo.InvariantCulture) ?? "-";
}
