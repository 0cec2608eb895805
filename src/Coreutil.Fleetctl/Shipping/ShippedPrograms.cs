using System.Formats.Tar;
using System.Text;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <param name="IsRefusal">False if the unit may still start.</param>
/// <param name="IsHarm">The unit starts, and its command fails unnoticed at a later time.</param>
internal sealed record ProgramProblem(string Text, bool IsRefusal, bool IsHarm = false);

/// <summary>Finds the commands of a unit whose program in the upload cannot run, before a deployment stops the old version.</summary>
/// <param name="project">The directory of the unit file.</param>
internal sealed class ShippedPrograms(ShippedFiles files, string project)
{
    /// <summary>The kernel reads no more of a script's first line.</summary>
    private const int FirstLineBytes = 256;

    private static readonly string[] _startSettings = ["ExecStartPre", "ExecStart", "ExecStartPost"];
    private static readonly string[] _otherSettings = ["ExecCondition", "ExecReload", "ExecStop", "ExecStopPost"];

    /// <exception cref="IOException">A program cannot be read.</exception>
    public IEnumerable<ProgramProblem> FindProblems(UnitFile file)
    {
        // A mount, or a command that root runs outside the read-only view, can still provide the program.
        bool mayChange = file.Options.Any(option => option.Name is "BindPaths" or "BindReadOnlyPaths");
        bool mayBeSkipped = file.Options.Any(IsCondition);
        foreach (string setting in _startSettings.Concat(_otherSettings))
        {
            foreach (var command in CommandsOf(file, setting))
            {
                if (FindProblem(command.Path) is { } problem)
                {
                    bool fails = problem.IsRefusal && !command.IsFailureIgnored && !mayChange;
                    bool isOfStart = _startSettings.Contains(setting);
                    string name = Path.GetRelativePath(ShippedFiles.Root, command.Path);
                    string text = $"the program {name} of {setting}= {problem.Text}";
                    yield return new(text, IsRefusal: fails && isOfStart && !mayBeSkipped, IsHarm: fails && !isOfStart);
                }

                mayChange |= command.IsPrivileged || command.Words.Skip(1).Any(word => MayRepair(command.Path, word));
            }
        }
    }

    /// <summary>A fleetd that may not mount cannot keep such a command from changing the files.</summary>
    private static bool MayRepair(string program, string argument) =>
        Path.GetFileName(program) is "chmod" or "sed" or "dos2unix" && argument.Contains(ShippedFiles.Root, StringComparison.Ordinal);

    private static bool IsCondition(UnitOption option) =>
        option.Name == "ExecCondition" || (option.Section == "Unit" && option.Name.StartsWith("Condition", StringComparison.Ordinal));

    private static IEnumerable<ExecCommandLine> CommandsOf(UnitFile file, string setting) => file.ListValues("Service", setting)
        .Select(line => ExecLine.Parse(SettingPaths.WithFetchDirectory(line, ShippedFiles.Root), word => word))
        .OfType<ExecLineResult.Parsed>()
        .SelectMany(line => line.Commands);

    private static string ReadFirstLine(string path)
    {
        using var file = File.OpenRead(path);
        byte[] start = new byte[FirstLineBytes];
        int count = file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
        return Encoding.UTF8.GetString(start, 0, count).Split('\n')[0];
    }

    private ProgramProblem? FindProblem(string program)
    {
        if (program.AsSpan().ContainsAny('%', '\0') || !files.TryFind(program, out var found))
        {
            return null;
        }

        if (found is not { Entry.Type: TarEntryType.RegularFile })
        {
            return new($"is not in the upload: check its path, the build and {IgnoreRule.FileName}", IsRefusal: true);
        }

        if (!found.Entry.IsExecutable)
        {
            return new("is not executable: run 'chmod +x' on it, or name its interpreter before it", IsRefusal: true);
        }

        return ReadFirstLine(found.Source) switch
        {
            ['\u007F', 'E', 'L', 'F', ..] => null,
            ['#', '!', .. var line] => FindInInterpreter(line),
            ['\uFEFF', '#', '!', ..] => new("has a byte order mark before its #! line: save the file without one", IsRefusal: true),

            // A machine may know further formats through binfmt_misc.
            _ => new("has no #! line and is not a Linux binary: begin a script with #!, or build for Linux", IsRefusal: false),
        };
    }

    private ProgramProblem? FindInInterpreter(string line)
    {
        string[] words = line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
        if (line.EndsWith('\r'))
        {
            // Some interpreters accept the character at the end of an option.
            bool endsName = words is [_] or ["/usr/bin/env" or "/bin/env", [not '-', ..]];
            return new("has a #! line that ends with CRLF: save the file with LF", IsRefusal: endsName);
        }

        string[] ownPlaces = [$"{project}/", "/home/", "/Users/", "/opt/homebrew/"];
        if (words is [var interpreter, ..] && ownPlaces.Any(place => interpreter.StartsWith(place, StringComparison.Ordinal)))
        {
            const string Advice = "name the interpreter in the command, as in ${FETCH_DIRECTORY}/.venv/bin/python -m MODULE";
            return new($"has {interpreter} in its #! line, which a machine may lack: {Advice}", IsRefusal: false);
        }

        return null;
    }
}
