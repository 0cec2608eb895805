using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Journals;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Prints the journals of several units. This command is an addition of coreutil.</summary>
internal static class LogsCommand
{
    public static Command Create(FleetctlSession session)
    {
        var units = new Argument<string[]>("UNIT...") { Arity = ArgumentArity.ZeroOrMore };
        var lines = new Option<int>("--lines", "-n") { Description = "Number of recent lines of each unit", DefaultValueFactory = _ => 10 };
        var isFollowing = new Option<bool>("--follow", "-f") { Description = "Continue with new lines, also of units that move or appear" };
        var since = new Option<string?>("--since")
        {
            Description = "Print all lines from this time on, also from former machines: 10m, today, 12:00 or a date",
        };
        var until = new Option<string?>("--until") { Description = "Print all lines up to this time, which has the form of --since" };
        var tail = new Option<string?>("--tail") { Description = "The same as --lines, or all" };
        var machine = new Option<string?>("--machine") { Description = "Only the units on this machine" };
        var command = new Command("logs", "Print the journals of several units") { units, lines, tail, isFollowing, since, until, machine };
        var app = new AppOption();
        app.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            string? text = parsed.GetValue(since);
            var from = text is null ? null : ParseSince(text, session.Context.Time.GetUtcNow());
            string? end = parsed.GetValue(until);
            var to = end is null ? null : ParseTime(end, session.Context.Time.GetUtcNow());
            int count = parsed.GetValue(tail) is { } last ? ParseCount(last) : parsed.GetValue(lines);
            bool hasCount = parsed.GetResult(lines) is { Implicit: false } || parsed.GetValue(tail) is not (null or "all");
            string? refusal = text switch
            {
                _ when parsed.GetRequiredValue(units) is [] && app.Read(parsed) is null => "No units given",
                _ when parsed.GetValue(lines) < 0 => "--lines takes a number from 0 on",
                not null when from is null => $"--since takes a time in the past such as 10m, today, 12:00 or \"2026-01-31 12:00\", not '{text}'",
                not null when hasCount => $"Give either --since or {(parsed.GetValue(tail) is null ? "--lines" : "--tail")}",
                _ when count < 0 => "--tail takes a number from 0 on, or all",
                _ when end is null => null,
                _ when to is null || to < from => $"--until takes a time such as 10m or 12:00 that is not before --since, not '{end}'",
                _ when hasCount || parsed.GetValue(isFollowing) => "--until goes with neither --lines, --tail nor --follow",
                _ => null,
            };
            if (refusal is not null)
            {
                await session.Context.Error.WriteLineAsync(refusal.AsMemory(), cancel);
                return ExitCode.Usage;
            }

            var query = new JournalQuery(count, parsed.GetValue(isFollowing), to is null ? from : from ?? DateTimeOffset.UnixEpoch, to);
            return await session.RunAsync(parsed, PrintAsync, message => $"Error retrieving logs: {message}", cancel);

            async Task<int> PrintAsync(IFleetApi api)
            {
                try
                {
                    return await PrintOfClusterAsync(api);
                }
                catch (FleetApiException failure) when (failure.IsUnavailable)
                {
                    var logs = new UnitLogs(api, session.Context, parsed.GetRequiredValue(units), parsed.GetValue(machine) ?? "");
                    var local = await WithoutQuorum.ReadAsync(api, failure, cancel);
                    return await logs.PrintLocalAsync(local, app.Read(parsed), query, cancel);
                }
            }

            async Task<int> PrintOfClusterAsync(IFleetApi api)
            {
                if (to is not null)
                {
                    await new NativeFleetd(api).RequireAsync("--until", cancel);
                }

                string[] words = await ContainerPaths.ResolveAsync(api, parsed.GetRequiredValue(units), cancel);
                var own = await app.FindAsync(api, parsed, cancel);
                var logs = new UnitLogs(api, session.Context, own is null ? words : NamedIn(own, words), parsed.GetValue(machine) ?? "")
                {
                    OfApplication = [.. own?.Select(words) ?? []],
                };
                return await logs.PrintAsync(query, cancel);
            }
        });
        return command;
    }

    /// <summary>Accepts the times of journalctl, and a duration without "ago". A bare number is refused, because it could be a year or a Unix time.</summary>
    internal static DateTimeOffset? ParseSince(string text, DateTimeOffset now) =>
        ParseTime(text, now) is { } time && time <= now ? time : null;

    private static DateTimeOffset? ParseTime(string text, DateTimeOffset now)
    {
        var time = text.All(char.IsAsciiDigit) ? null : TimestampText.Parse(text, now) ?? TimestampText.Parse($"{text} ago", now);
        return time >= DateTimeOffset.UnixEpoch ? time : null;
    }

    /// <summary>Returns a negative number for a text that is no count.</summary>
    private static int ParseCount(string text) => int.TryParse(text == "all" ? $"{int.MaxValue}" : text, out int count) ? count : -1;

    /// <summary>Returns the units that have a word of their own. They are treated as if their whole names were given.</summary>
    private static string[] NamedIn(AppUnits app, string[] words) =>
        [.. words.Select(word => app.SelectInstances([word])).Where(found => found.Length == 1).Select(found => found[0])];
}
