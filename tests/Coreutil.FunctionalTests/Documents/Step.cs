using System.Globalization;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>A command of a page with its documented output. CONTRIBUTING.md describes the notation.</summary>
internal sealed partial record Step(int Line, string Section, string User, string Host, string Command, string Output)
{
    private const string Gap = "…";
    private const string Id = @"\b[0-9a-f]{12,}\b";
    private const string Time = @"[A-Z][a-z]{2} \d\d \d\d:\d\d:\d\d";

    public bool NeedsInternet => Command.EndsWith("# needs the internet", StringComparison.Ordinal);

    /// <summary>The command continues while the reader types in other terminals.</summary>
    public bool Waits => Command.Contains("# waits", StringComparison.Ordinal);

    public bool IsInterrupted => Command.EndsWith("# until Ctrl-C", StringComparison.Ordinal);

    public int ExitCode => ExitNote().Match(Command) is { Success: true } note ? int.Parse(note.Groups[1].Value, CultureInfo.InvariantCulture) : 0;

    /// <summary>The command changes nothing. The test may repeat it until the cluster has reached the documented state.</summary>
    public bool IsQuestion => Question().IsMatch(Command);

    /// <summary>Compares real output with the documented one. Returns the real value of each documented ID, or null if the output differs.</summary>
    public (string Documented, string Real)[]? TryMatch(string real)
    {
        string pattern = string.Concat(Lines(Output).Select(line => line == Gap ? @"(?:.*\n)*?" : string.Concat(Varying().Split(line).Select(PatternOf)) + @"\n"));
        var match = Regex.Match(string.Concat(Lines(real).Select(line => line + "\n")), $@"\A{pattern}\z");
        return match.Success ? [.. Ids().Matches(Output).Select((id, index) => (id.Value, match.Groups[index + 1].Value))] : null;
    }

    /// <summary>The parts of a split line alternate between fixed and varying text.</summary>
    private static string PatternOf(string part, int index) => index % 2 == 0 ? Regex.Escape(part) : part == Gap ? ".*" : Ids().IsMatch(part) ? $"({Id})" : Time;

    private static IEnumerable<string> Lines(string text) =>
        Progress().Replace(text, "").Split('\n')
            .Select(line => string.Join(' ', line.Split([' ', '\t', '\r'], StringSplitOptions.RemoveEmptyEntries)))
            .Where(line => line.Length > 0);

    /// <summary>fleetctl prints these lines only if the machines are slow. The obstacle of each machine can follow, indented.</summary>
    [GeneratedRegex(@"^Still waiting.*(\n  [0-9a-f]{32}: .*)*", RegexOptions.Multiline)]
    private static partial Regex Progress();

    [GeneratedRegex($"({Gap}|{Id}|{Time})")]
    private static partial Regex Varying();

    [GeneratedRegex(Id)]
    private static partial Regex Ids();

    [GeneratedRegex(@"[#,] exits with (\d+)$")]
    private static partial Regex ExitNote();

    [GeneratedRegex(
        @"^(fleetctl (list-|status|journal|why|ssh \S+ (docker ps|pgrep))|etcdctl (get|ls|cluster-health|member list)"
        + "|unitctl (is-|journal)|systemctl is-|confd -onetime -diff|(curl|cat|grep|journalctl) [^>]*$)")]
    private static partial Regex Question();
}
