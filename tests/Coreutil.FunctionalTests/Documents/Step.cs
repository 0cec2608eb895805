using System.Globalization;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>A command of a page with its documented output. docs/internals/manual.md describes the notation.</summary>
internal sealed partial record Step(int Line, string Section, string User, string Host, string Command, string Output)
{
    private const string Gap = "…";
    private const string Id = @"\b[0-9a-f]{12,}\b";
    private const string Hash = @"\b[0-9a-f]{7,8}\b(?!\.\.\.)";
    private const string Size = @"\b\d+(?:\.\d+)?(?:[KMG]| bytes| files?)\b";
    private const string Duration = @"\b(?:\d+min )?\d+(?:\.\d+)?(?:ms|s|min)\b";
    private const string Deployment = @"\bDeployment \d+";
    private const string Time = @"(?:[A-Z][a-z]{2} \d\d |\d{4}-\d\d-\d\dT)\d\d:\d\d:\d\d";

    /// <summary>A page shows an example of each of these, which matches any other of its kind.</summary>
    private static readonly string[] _examples = [Time, Hash, Size, Duration, Deployment];

    public bool NeedsInternet => Command.EndsWith("# needs the internet", StringComparison.Ordinal);

    /// <summary>The command continues while the reader types in other terminals.</summary>
    public bool Waits => Command.Contains("# waits", StringComparison.Ordinal);

    public bool IsInterrupted => Command.EndsWith("# until Ctrl-C", StringComparison.Ordinal);

    public int ExitCode => ExitNote().Match(Command) is { Success: true } note ? int.Parse(note.Groups[1].Value, CultureInfo.InvariantCulture) : 0;

    /// <summary>The command changes nothing. The test may repeat it until the cluster has reached the documented state.</summary>
    public bool IsQuestion => Question().IsMatch(Command) && !MustSucceedAtOnce;

    /// <summary>A route works as soon as a command has said so, unless the page warns its reader.</summary>
    private bool MustSucceedAtOnce => Visit().IsMatch(Command) && !Command.EndsWith("# may take a moment", StringComparison.Ordinal);

    /// <summary>Compares real output with the documented one. Returns the real value of each documented ID, or null if the output differs.</summary>
    public (string Documented, string Real)[]? TryMatch(string real)
    {
        string pattern = string.Concat(Lines(Output).Select(line => line == Gap ? @"(?:.*\n)*?" : string.Concat(Varying().Split(line).Select(PatternOf)) + @"\n"));
        var match = Regex.Match(string.Concat(Lines(real).Select(line => line + "\n")), $@"\A{pattern}\z");
        return match.Success ? [.. Ids().Matches(Output).Select((id, index) => (id.Value, match.Groups[index + 1].Value))] : null;
    }

    /// <summary>The parts of a split line alternate between fixed and varying text.</summary>
    private static string PatternOf(string part, int index)
    {
        if (index % 2 == 0)
        {
            return Regex.Escape(part);
        }

        if (part == Gap)
        {
            return ".*";
        }

        return Ids().IsMatch(part) ? $"({Id})" : _examples.First(example => Regex.IsMatch(part, example));
    }

    private static IEnumerable<string> Lines(string text) =>
        Progress().Replace(text, "").Split('\n')
            .Select(line => string.Join(' ', line.Split([' ', '\t', '\r'], StringSplitOptions.RemoveEmptyEntries)))
            .Where(line => line.Length > 0);

    /// <summary>fleetctl prints these lines only if the machines are slow. Obstacles or log lines can follow, indented.</summary>
    [GeneratedRegex(
        @"^Still waiting.*(\n  [0-9a-f]{32}: .*)*|^Waiting: .*|^Not healthy yet: .*(\nThe last lines of .*(\n  .*)*)?",
        RegexOptions.Multiline)]
    private static partial Regex Progress();

    [GeneratedRegex($"({Gap}|{Id}|{Time}|{Hash}|{Size}|{Duration}|{Deployment})")]
    private static partial Regex Varying();

    [GeneratedRegex(@"^curl .*\.example\.com")]
    private static partial Regex Visit();

    [GeneratedRegex(Id)]
    private static partial Regex Ids();

    [GeneratedRegex(@"[#,] exits with (\d+)$")]
    private static partial Regex ExitNote();

    [GeneratedRegex(
        @"^(fleetctl (list-|status|journal|logs|alerts$|why|ssh \S+ (docker ps|pgrep))|etcdctl (get|ls|cluster-health|member list)"
        + "|unitctl (is-|journal)|systemctl is-|confd -onetime -diff|(curl|cat|grep|journalctl) [^>]*$)")]
    private static partial Regex Question();
}
