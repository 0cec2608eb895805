using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Portable;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Import;

/// <summary>Writes <c>.container</c> files for a project of Compose. This addition of coreutil needs no cluster.</summary>
internal static class ImportCommand
{
    private const int LargestInput = 1 << 20;
    private const string Usage = "Run this in the project's directory: docker compose config --format json | fleetctl import DIRECTORY";

    public static Command Create(FleetctlSession session)
    {
        var words = new Argument<string[]>("DIRECTORY") { Arity = ArgumentArity.ZeroOrMore };
        var builds = new Option<bool>("--build") { Description = "Also write a .build file for each build:, so that deploy builds" };
        var command = new Command("import", "Write .container files from 'docker compose config --format json'") { words, builds };
        command.SetAction((parsed, cancel) =>
            RunAsync(session.Context, parsed.GetRequiredValue(words), FindHome(session.Context), cancel, parsed.GetValue(builds)));
        return command;
    }

    /// <param name="home">The current directory.</param>
    internal static async Task<int> RunAsync(
        AppletContext context, string[] words, string home, CancellationToken cancel, bool writesBuilds = false)
    {
        if (words is not [{ Length: > 0 } directory] || context.IsInputTerminal)
        {
            await context.Error.WriteLineAsync(Usage);
            return ExitCode.Usage;
        }

        try
        {
            var project = Parse(await InputBytes.ReadAsync(context.OpenBytes().Input, "standard input", LargestInput, cancel));
            var plan = ComposeProject.Translate(project, home, Path.GetFullPath(directory, home), context.Environment, writesBuilds);
            return Apply(context, plan, home);
        }
        catch (InvalidDataException invalid)
        {
            Print(context.Error, [$"Error importing: {invalid.Message}", Usage]);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            Print(context.Error, [$"Error importing: {failure.Reason()}", "Nothing was written."]);
        }

        return ExitCode.Failure;
    }

    /// <summary>Compose spells the current directory as the shell does, with its symbolic links.</summary>
    private static string FindHome(AppletContext context)
    {
        string real = Directory.GetCurrentDirectory();
        return context.Variable("PWD") is ['/', ..] typed && AreSame(typed, real) ? typed : real;
    }

    private static bool AreSame(string one, string other) =>
        ClientBuild.IsOn ? PosixShell.Test(one, "-ef", other) : FileStatus.Of(one) == FileStatus.Of(other);

    private static ComposeValue Parse(byte[] input)
    {
        if (input.Length == 0)
        {
            throw new InvalidDataException("standard input is empty");
        }

        try
        {
            using var json = JsonDocument.Parse(TextFile.DecodeWhole(input, "standard input"));
            return new(json.RootElement);
        }
        catch (JsonException invalid)
        {
            // The parser's own message quotes the input, which may be a password.
            throw new InvalidDataException($"line {invalid.LineNumber + 1} of standard input is not JSON", invalid);
        }
        catch (InvalidOperationException invalid)
        {
            throw new InvalidDataException("standard input has an escape that is no character", invalid);
        }
    }

    private static int Apply(AppletContext context, ImportPlan plan, string home)
    {
        var existing = ImportFiles.FindExisting(plan).Select(path => ImportReport.Show(path, home));
        plan.Refusals.AddRange(existing.Select(path => (path, "the file exists: move it away, or choose another directory")));
        if (plan.Refusals.Count > 0)
        {
            Print(context.Error, ImportReport.Explain("Cannot import", plan.Refusals).Append("Nothing was written."));
            return ExitCode.Failure;
        }

        ImportFiles.Write(plan);
        Print(context.Error, ImportReport.Explain("Note", plan.Notes));
        Print(context.Out, ImportReport.Summarize(plan, home));
        return ExitCode.Success;
    }

    private static void Print(TextWriter writer, IEnumerable<string> lines)
    {
        foreach (string line in lines)
        {
            writer.WriteLine(line);
        }
    }
}
