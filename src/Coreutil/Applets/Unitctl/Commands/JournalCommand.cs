using System.CommandLine;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Requests;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Unitctl.Commands;

internal static class JournalCommand
{
    public static Command Create(UnitctlSession session)
    {
        var units = UnitctlSession.UnitsArgument();
        var lines = new Option<string>("--lines", "-n") { Description = "number of lines to show, or all (default: 10, and all with --since or --until)" };
        var isFollowing = new Option<bool>("--follow", "-f") { Description = "continue with new lines" };
        var priority = new Option<string>("--priority", "-p") { Description = "show this priority and more urgent ones, or a range FROM..TO" };
        var isThisBoot = new Option<bool>("--boot", "-b") { Description = "show only what was written since the machine was booted" };
        var since = new Option<string>("--since", "-S") { Description = "show nothing older: a date, a time, today, \"2h ago\"" };
        var until = new Option<string>("--until", "-U") { Description = "show nothing newer" };
        var output = new Option<string>("--output", "-o") { Description = "short or json", DefaultValueFactory = _ => "short" };
        var command = new Command("journal", "Show what units printed") { units, lines, isFollowing, priority, isThisBoot, since, until, output };
        command.SetAction((parsed, cancel) => session.TryAsync(async () =>
        {
            var (from, to) = (ReadTime(parsed.GetValue(since)), ReadTime(parsed.GetValue(until)));
            string count = parsed.GetValue(lines) ?? (from is null && to is null ? "10" : "all");
            int number = int.MaxValue;
            if (count != "all" && !(int.TryParse(count, NumberStyles.None, CultureInfo.InvariantCulture, out number)))
            {
                throw new UnitdException($"--lines {count} is neither a number nor all");
            }

            string form = parsed.GetRequiredValue(output);
            if (form is not ("short" or "json"))
            {
                throw new UnitdException($"--output {form} is neither short nor json");
            }

            string level = parsed.GetValue(priority) ?? "debug";
            var (highest, lowest) = Priorities.ParseRange(level) ?? throw new UnitdException(
                $"--priority {level} is none: emerg, alert, crit, err, warning, notice, info, debug, their numbers 0 to 7, or a range FROM..TO");
            var written = session.Connect(parsed).ReadLinesAsync(
                new UnitdRequest
                {
                    Verb = "journal",
                    Names = await session.NamesAsync(parsed.GetRequiredValue(units)),
                    Lines = number,
                    IsFollowing = parsed.GetValue(isFollowing),
                    HighestPriority = highest,
                    LowestPriority = lowest,
                    IsThisBoot = parsed.GetValue(isThisBoot),
                    Since = from,
                    Until = to,
                    IsJson = form == "json",
                },
                cancel);
            await foreach (string line in written)
            {
                await session.Context.Out.WriteLineAsync(line.AsMemory(), cancel);
            }

            return ExitCode.Success;
        }));
        return command;

        DateTimeOffset? ReadTime(string? text) => text is null ? null : TimestampText.Parse(text, session.Context.Time.GetUtcNow())
            ?? throw new UnitdException($"'{text}' is no time: write 2026-01-31 12:00, 12:00, today, yesterday or \"2h ago\"");
    }
}
