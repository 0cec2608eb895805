using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Supervisor.Requests;

namespace Coreutil.Applets.Unitctl.Commands;

/// <summary>
/// Prints properties, one per line. Their order is that of systemd, not that of the request. Empty properties are printed only if they are requested by name.
/// </summary>
internal static class ShowCommand
{
    public static Command Create(UnitctlSession session)
    {
        var units = UnitctlSession.UnitsArgument();
        var command = new Command("show", "Show properties of one or more units") { units };
        command.SetAction((parsed, cancel) => session.TryAsync(async () =>
        {
            var options = session.Options;
            string[] wanted = [.. UnitctlSession.Words(parsed.GetValue(options.Properties)), .. UnitctlSession.Words(parsed.GetValue(options.PropertyValues))];
            var reply = await CallAsync(session, parsed, await session.NamesAsync(parsed.GetRequiredValue(units)), cancel);
            if (reply.ExitCode != ExitCode.Success)
            {
                await session.Context.Error.WriteLineAsync(reply.Error.AsMemory(), cancel);
                return reply.ExitCode;
            }

            bool isValueOnly = parsed.GetValue(options.IsValueOnly) || parsed.GetValue(options.PropertyValues) is { Length: > 0 };
            foreach (var (name, value) in Lines(reply))
            {
                if (name.Length == 0)
                {
                    session.Context.Out.WriteLine();
                }
                else if (wanted.Length > 0 ? wanted.Contains(name) : value.Length > 0 || parsed.GetValue(options.All))
                {
                    await session.Context.Out.WriteLineAsync((isValueOnly ? value : $"{name}={value}").AsMemory(), cancel);
                }
            }

            return ExitCode.Success;
        }));
        return command;
    }

    public static async Task<UnitdReply> CallAsync(UnitctlSession session, ParseResult parsed, ImmutableArray<string> names, CancellationToken cancel) =>
        await session.Connect(parsed).CallAsync(new UnitdRequest { Verb = "show", Names = names, IsAll = parsed.GetValue(session.Options.All) }, cancel);

    /// <summary>Returns the properties of all units. A property without a name separates two units.</summary>
    public static IEnumerable<KeyValuePair<string, string>> Lines(UnitdReply reply) =>
        reply.Text.Split('\n').SkipLast(1).Select(line => line.Split('=', 2)).Select(parts => KeyValuePair.Create(parts[0], parts.Length > 1 ? parts[1] : ""));
}
