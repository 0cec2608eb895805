using System.Collections.Immutable;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Units;

/// <summary>
/// Unit files, and the commands for them. A file contains <c>scenario NAME</c>, <c>unit NAME</c> blocks and one <c>run</c> block. The lines of a block are
/// indented. A unit's lines begin in the section of its type. Optional lines are <c>differs REASON</c>, <c>ours LINE</c> (a line that unitd prints instead, for
/// each relevant difference), <c>unordered</c> (several processes write traces at the same time), <c>brief STATE</c> (a state that may be too short to be seen)
/// and <c>needs PATH</c> (a file that the machine must have).
/// </summary>
internal sealed record Scenario(string Name, string? Difference, bool IsUnordered, string? BriefState, ImmutableArray<(string Name, string Text)> Units, ImmutableArray<string> Steps)
{
    /// <summary>If the managers differ, these are lines of the observation under unitd.</summary>
    public ImmutableArray<string> Ours { get; init; } = [];

    /// <summary>A file of this machine that the scenario needs.</summary>
    public string? Needed { get; init; }

    /// <summary>It was made from a seed, so it has no gates and cannot declare a difference.</summary>
    public bool IsRandom { get; init; }

    public bool IsPossible => Needed is null || Path.Exists(Needed);

    /// <summary>True if a step makes the manager read all unit files again.</summary>
    public bool ReloadsManager => Steps.Any(step => step.Split(' ')[0] is "enable" or "disable" or "daemon-reload");

    /// <summary>The units that have a state. Templates and drop-ins have none.</summary>
    public IEnumerable<string> ObservedUnits =>
        Units.Select(unit => unit.Name).Where(unit => !unit.Contains("@.", StringComparison.Ordinal) && !unit.Contains('/'));

    private static readonly string[] _unitVerbs =
    [
        "start", "stop", "restart", "try-restart", "reload", "reset-failed", "kill", "until", "show", "enable", "disable",
        "background", "open-when",
    ];

    public static ImmutableArray<Scenario> ReadAll(string directory) =>
        [.. Directory.EnumerateFiles(directory, "*.scenarios").Order(StringComparer.Ordinal).SelectMany(file => Parse(File.ReadAllLines(file)))];

    public static IEnumerable<Scenario> Parse(string[] lines)
    {
        Scenario? scenario = null;
        bool isRun = false;
        foreach (string line in lines.Where(line => line.Trim().Length > 0 && line[0] != '#'))
        {
            string[] words = line.Split(' ', 2);
            isRun = words[0] == "run" || (isRun && words[0].Length == 0);
            switch (words[0])
            {
                case "scenario":
                    if (scenario is not null)
                    {
                        yield return scenario;
                    }

                    scenario = new(words[1], null, false, null, [], []);
                    break;
                case "differs":
                    scenario = scenario! with { Difference = words[1] };
                    break;
                case "ours":
                    scenario = scenario! with { Ours = scenario.Ours.Add(words[1]) };
                    break;
                case "unordered":
                    scenario = scenario! with { IsUnordered = true };
                    break;
                case "brief":
                    scenario = scenario! with { BriefState = words[1] };
                    break;
                case "needs":
                    scenario = scenario! with { Needed = words[1] };
                    break;
                case "unit":
                    scenario = scenario! with { Units = scenario.Units.Add((words[1], "")) };
                    break;
                case "run":
                    break;
                case "" when isRun:
                    scenario = scenario! with { Steps = scenario.Steps.Add(line.Trim()) };
                    break;
                case "":
                    var (unit, text) = scenario!.Units[^1];
                    scenario = scenario with { Units = scenario.Units.SetItem(scenario.Units.Length - 1, (unit, $"{text}{line[2..]}\n")) };
                    break;
                default:
                    throw new InvalidDataException($"neither a block nor indented: {line}");
            }
        }

        if (scenario is not null)
        {
            yield return scenario;
        }
    }

    /// <summary>
    /// True if the order of the trace is random. Several processes write at the same time, or one unit starts another one without After= or Before=
    /// (systemd.unit(5): both then start together).
    /// </summary>
    public bool HasNoOrder => IsUnordered
        || (Units.Any(unit => Regex.IsMatch(unit.Text, "^(Requires|Wants|BindsTo)=", RegexOptions.Multiline))
            && !Units.Any(unit => Regex.IsMatch(unit.Text, "^(After|Before)=", RegexOptions.Multiline)));

    /// <summary>The name of the unit, unique among all scenarios.</summary>
    public string FullName(string unit) => $"{Name}-{unit}";

    /// <summary>The text of the unit for one manager, with full names and the directory for traces.</summary>
    public string TextFor(string manager, string unit, string text)
    {
        string section = unit[(unit.LastIndexOf('.') + 1)..] switch
        {
            "service" => "Service",
            "target" or "device" or "slice" => "Unit",
            var type => char.ToUpperInvariant(type[0]) + type[1..],
        };
        string traced = $"Environment=TRACE=/t/{manager}/{Name}/trace SCENARIO={manager}-{Name}\n";
        string whole = text.StartsWith('[') ? text : $"[{section}]\n{text}";
        whole = section == "Service" && whole.Contains("[Service]\n", StringComparison.Ordinal) ? whole.Replace("[Service]\n", $"[Service]\n{traced}", StringComparison.Ordinal) : whole;
        return Complete(whole).Replace("@DIR@", $"/t/{manager}/{Name}", StringComparison.Ordinal);
    }

    /// <summary>The steps with full names. A name without a type is a service.</summary>
    public IEnumerable<string> StepsFor(string manager) => Steps.Select(step =>
    {
        string[] words = step.Split(' ');
        if (_unitVerbs.Contains(words[0]))
        {
            for (int i = 1; i < words.Length; i++)
            {
                words[i] = Units.Any(unit => unit.Name == $"{words[i]}.service") ? $"{words[i]}.service" : words[i];
            }
        }

        return Complete(string.Join(' ', words)).Replace("@DIR@", $"/t/{manager}/{Name}", StringComparison.Ordinal);
    });

    private string Complete(string text)
    {
        foreach (var (unit, _) in Units)
        {
            int at = unit.IndexOf('@', StringComparison.Ordinal);
            int dot = unit.LastIndexOf('.');
            string stem = Regex.Escape(at < 0 ? unit[..dot] : unit[..at]);
            string type = Regex.Escape(unit[dot..]);
            text = Regex.Replace(text, $@"(?<![\w@./\\-]){stem}(@[\w.\\-]*)?{type}\b", match => FullName(match.Value));
        }

        return text;
    }
}
