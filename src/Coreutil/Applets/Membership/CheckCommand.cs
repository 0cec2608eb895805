using System.CommandLine;
using Coreutil.Cluster.Checks;
using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl.Lists;

namespace Coreutil.Applets.Membership;

/// <summary>Prints what the checks find. The first line and the exit code are those of a monitoring plugin.</summary>
internal static class CheckCommand
{
    private const int Unknown = 3;

    public static Command Create(AppletContext context, string applet, Func<ParseResult, CancellationToken, Task<MachineChecks>> findChecks)
    {
        var command = new Command("check", "examine this machine and its connections to the others, and change nothing");
        var output = new OutputOption();
        output.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            CheckResult[] results = [];
            if (await ClusterCommand.TryAsync(context, applet, ExamineAsync, cancel) != ExitCode.Success)
            {
                return Unknown;
            }

            return Report(context, applet, results, output.IsJson(parsed));

            async Task ExamineAsync()
            {
                var checks = await findChecks(parsed, cancel);
                results = [.. await checks.RunAsync(cancel)];
            }
        });
        return command;
    }

    /// <summary>Returns the exit code. Advice comes last, so that the summary is the first line of both streams together.</summary>
    internal static int Report(AppletContext context, string applet, CheckResult[] all, bool isJson)
    {
        CheckResult[] results = [.. all.Where(result => !result.IsAdvice).OrderByDescending(result => result.Level)];
        context.Out.Write(isJson ? JsonOf(results) : TextOf(results));
        context.Out.Flush();
        foreach (var advice in all.Where(result => result.IsAdvice))
        {
            context.Error.WriteLine($"{applet}: warning: {advice.Text}");
        }

        return (int)results[0].Level;
    }

    private static string TextOf(CheckResult[] results)
    {
        string[] failed = [.. results.Where(result => result.Level != Level.Ok).Select(result => result.Check).Distinct()];
        string summary = $"{WordOf(results[0]).ToUpperInvariant()}: {string.Join(", ", failed.DefaultIfEmpty("no problem found"))}\n";
        return summary + string.Concat(results.Select(result => $"{WordOf(result),-9} {result.Check,-11} {result.Text}\n"));
    }

    private static string JsonOf(CheckResult[] results) => JsonOutput.OfList(results, (json, result) =>
    {
        json.WriteString("check", result.Check);
        json.WriteString("level", WordOf(result));
        json.WriteString("text", result.Text);
    });

    private static string WordOf(CheckResult result) => $"{result.Level}".ToLowerInvariant();
}
