using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Supervisor;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Requests;

namespace Coreutil.Applets.Unitctl;

/// <summary>The common parts of all commands: the connection, the names of units, and the conversion of a reply to output and exit code.</summary>
internal sealed class UnitctlSession(AppletContext context, UnitctlOptions options)
{
    public AppletContext Context => context;

    public UnitctlOptions Options => options;

    public UnitdClient Connect(ParseResult parsed) => new(Path.Combine(Path.GetFullPath(parsed.GetRequiredValue(options.StateDirectory)), UnitdOptions.SocketName));

    /// <summary>Runs a command. If unitd cannot be reached, it prints one line and exits with 1.</summary>
    public async Task<int> TryAsync(Func<Task<int>> run)
    {
        try
        {
            return await run();
        }
        catch (UnitdException failure)
        {
            await context.Error.WriteLineAsync($"unitctl: {failure.Message}");
            return ExitCode.Failure;
        }
    }

    public Task<int> CallAsync(ParseResult parsed, UnitdRequest request, CancellationToken cancel) => TryAsync(async () =>
    {
        using var step = context.Progress?.Begin(() => $"Waiting for unitd: {request.Verb} {string.Join(' ', request.Names)}");
        var reply = await Connect(parsed).CallAsync(request, cancel);
        if (request.Verb == "status" && TerminalFor(parsed) is { } terminal)
        {
            await context.Out.WritePaintedAsync(terminal.Report(PlainWriter.Clean(reply.Text)), cancel);
        }
        else
        {
            await context.Out.WriteAsync(reply.Text.AsMemory(), cancel);
        }

        if (reply.Error.Length > 0)
        {
            await context.Error.WriteLineAsync(reply.Error.AsMemory(), cancel);
        }

        return reply.ExitCode;
    });

    public static Argument<string[]> UnitsArgument(ArgumentArity? arity = null) => new("UNIT") { Arity = arity ?? ArgumentArity.OneOrMore };

    public Terminal? TerminalFor(ParseResult parsed) => context.OutTerminal?.Widen(parsed.GetValue(options.IsFull));

    public bool HasLegend(ParseResult parsed) =>
        !parsed.GetValue(options.HasNoLegend) && !parsed.GetValue(options.IsQuiet) && parsed.GetValue(options.Legend) is not ("no" or "false" or "0" or "off");

    /// <summary>Converts arguments to unit names. An invalid name is escaped, with a warning.</summary>
    public async Task<ImmutableArray<string>> NamesAsync(IEnumerable<string> arguments)
    {
        var names = ImmutableArray.CreateBuilder<string>();
        foreach (string argument in arguments)
        {
            if (argument.Length == 0)
            {
                throw new UnitdException("a unit's name is empty");
            }

            var (name, isEscaped) = UnitArgument.Complete(argument);
            if (isEscaped)
            {
                await context.Error.WriteLineAsync($"Invalid unit name \"{argument}\" escaped as \"{UnitArgument.Escape(argument)}\" (maybe you should use systemd-escape?).");
            }

            names.Add(name);
        }

        return names.ToImmutable();
    }

    /// <summary>Splits comma-separated options, which may be repeated.</summary>
    public static string[] Words(string[]? lists) => [.. (lists ?? []).SelectMany(list => list.Split(',', StringSplitOptions.RemoveEmptyEntries))];
}
