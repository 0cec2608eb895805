using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Following;

namespace Coreutil.Fleetctl.Lists;

/// <summary>Implements --watch. It repeats a command, and prints its output whenever that has changed.</summary>
internal static class ListWatch
{
    private const string ClearScreen = "\e[H\e[J";

    /// <summary>Runs until it is cancelled. Only a failure of the first round ends it. Later failures are shown in place of the list.</summary>
    public static async Task<int> RunAsync(AppletContext context, bool isJson, Func<AppletContext, CancellationToken, Task<int>> print, CancellationToken cancel)
    {
        for (Round? shown = null; ; await Task.Delay(Observation.Pause, context.Time, cancel))
        {
            var round = await ReadAsync(context, print, isFirst: shown is null, cancel);
            bool isRefused = shown is null && round.Code != ExitCode.Success;
            if (round != shown)
            {
                string before = isJson || isRefused ? "" : context.OutTerminal is { CanRedraw: true } ? ClearScreen : shown is null ? "" : "\n";
                await context.Out.WritePaintedAsync(before + round.Output, cancel);
                await context.Error.WriteAsync(round.Error.AsMemory(), cancel);
                shown = round;
            }

            if (isRefused)
            {
                return round.Code;
            }
        }
    }

    private static async Task<Round> ReadAsync(AppletContext context, Func<AppletContext, CancellationToken, Task<int>> print, bool isFirst, CancellationToken cancel)
    {
        await using var output = new StringWriter();
        await using var error = new StringWriter();
        try
        {
            int code = await Observation.AskAsync(limit => print(context with { Out = output, Error = error }, limit), context.Time, cancel);
            return new(code, output.ToString(), error.ToString());
        }
        catch (FleetApiException failure) when (!isFirst)
        {
            return new(ExitCode.Failure, "", $"Unable to read the list, trying again: {PlainText.Of(failure.Message)}\n");
        }
    }

    private sealed record Round(int Code, string Output, string Error);
}
