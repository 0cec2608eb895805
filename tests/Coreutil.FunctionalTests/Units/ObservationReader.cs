using System.Text.Json;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Units;

/// <summary>Reads what scenarios have left in a host, in a form that is the same for both managers.</summary>
internal static class ObservationReader
{
    public static Dictionary<string, Observation> Read(NspawnHost host, string manager, IEnumerable<Scenario> scenarios)
    {
        string directory = host.Inside($"/t/{manager}");
        if (manager == "unitd")
        {
            return ObserveAll(StatesOfUnitd($"{directory}/states"), unit => JournalOfUnitd($"{directory}/journal/{unit}"));
        }

        var journal = JournalOfSystemd($"{directory}/journal");
        return ObserveAll(StatesOfSystemd($"{directory}/states"), unit => journal.GetValueOrDefault(unit, []));

        Dictionary<string, Observation> ObserveAll(Dictionary<string, List<string>> states, Func<string, IEnumerable<string>> journalOf) =>
            scenarios.ToDictionary(scenario => scenario.Name, scenario => Observe(host, manager, scenario, states, journalOf));
    }

    private static Observation Observe(
        NspawnHost host, string manager, Scenario scenario,
        Dictionary<string, List<string>> states, Func<string, IEnumerable<string>> journalOf)
    {
        string directory = host.Inside($"/t/{manager}/{scenario.Name}");
        string result = File.ReadAllText($"{directory}/result");
        string[] units = [.. scenario.ObservedUnits];
        string lines = string.Concat(units.Select(unit => $"{unit}: {string.Join(' ', Distinct(StatesOf(unit)))}\n"));
        lines = scenario.IsRandom ? WithoutPausesOfSocket(lines) : lines;
        string[] trace = File.Exists($"{directory}/trace") ? File.ReadAllLines($"{directory}/trace") : [];
        string journal = string.Concat(
            units.SelectMany(unit => WithoutChance(journalOf(scenario.FullName(unit))).Select(line => $"{unit}: {line}\n")));
        var ordered = scenario.HasNoOrder ? trace.Order(StringComparer.Ordinal) : trace.AsEnumerable();
        string traced = string.Concat(ordered.Select(line => $"{line}\n"));
        return new(File.Exists($"{directory}/ended"), Plain(result), Plain(traced), lines, Plain(journal));

        List<string> StatesOf(string unit) =>
            states.GetValueOrDefault(scenario.FullName(unit), []).FindAll(state => state != scenario.BriefState);

        string Plain(string text) => text.Replace($"{scenario.Name}-", "", StringComparison.Ordinal)
            .Replace($"/t/{manager}/", "/t/", StringComparison.Ordinal);
    }

    /// <summary>docs/reference/differences.md: "A socket is <c>listening</c> for a moment".</summary>
    private static string WithoutPausesOfSocket(string states) =>
        Regex.Replace(states, "active/running( active/listening active/running)*( active/listening(?= failed))?", "active/running");

    /// <summary>systemd reports inactive/dead when it loads a unit. The comparison begins after that.</summary>
    private static IEnumerable<string> Distinct(List<string> states) =>
        states.Prepend("inactive/dead").Where((state, i) => i > 0 && state != (i == 1 ? "inactive/dead" : states[i - 2]));

    private static Dictionary<string, List<string>> StatesOfUnitd(string file)
    {
        var states = new Dictionary<string, List<string>>();
        foreach (string[] words in File.ReadLines(file).Select(line => line.Split(' ')).Where(words => words.Length == 4))
        {
            Add(states, words[0], $"{words[2]}/{words[3]}");
        }

        return states;
    }

    private static Dictionary<string, List<string>> StatesOfSystemd(string file)
    {
        var states = new Dictionary<string, List<string>>();
        foreach (string line in File.ReadLines(file).Where(line => line.Contains("ActiveState", StringComparison.Ordinal)))
        {
            using var signal = JsonDocument.Parse(line);
            string path = signal.RootElement.GetProperty("path").GetString()!;
            string unit = Regex.Replace(path[(path.LastIndexOf('/') + 1)..], "_([0-9a-f]{2})",
                match => ((char)Convert.ToByte(match.Groups[1].Value, 16)).ToString());
            var changed = signal.RootElement.GetProperty("payload").GetProperty("data")[1];
            if (changed.TryGetProperty("ActiveState", out var active) && changed.TryGetProperty("SubState", out var sub))
            {
                Add(states, unit, $"{active.GetProperty("data").GetString()}/{sub.GetProperty("data").GetString()}");
            }
        }

        return states;
    }

    /// <summary>The messages that systemd itself logged for each unit, as priority and text.</summary>
    private static Dictionary<string, List<string>> JournalOfSystemd(string file)
    {
        var lines = new Dictionary<string, List<string>>();
        foreach (string line in File.ReadLines(file))
        {
            using var entry = JsonDocument.Parse(line);
            if (entry.RootElement.TryGetProperty("UNIT", out var name)
                && entry.RootElement.GetProperty("MESSAGE").ToString() is var text && !IsAboutTheFile(text))
            {
                string unit = name.ToString();
                // If the first half of a restart ends at once, systemd logs its two lines in the wrong order.
                if (text.StartsWith("Stopping ", StringComparison.Ordinal)
                    && lines.TryGetValue(unit, out var before) && Regex.IsMatch(before[^1], "^[0-9] (Stopped|Closed) "))
                {
                    continue;
                }

                Add(lines, unit, $"{entry.RootElement.GetProperty("PRIORITY").GetString()} {text}");
            }
        }

        return lines;
    }

    /// <summary>unitd reports faults of a unit file in <c>status</c> and <c>verify</c>. systemd logs them at each load.</summary>
    private static bool IsAboutTheFile(string text) =>
        text.StartsWith("/etc/systemd/", StringComparison.Ordinal) || Regex.IsMatch(text, "(Refusing|unit will not be started)\\.$")
        || text.Contains("= has no effect in combination with ", StringComparison.Ordinal);

    /// <summary>unitd also names the missing environment file, which systemd does not.</summary>
    private static IEnumerable<string> JournalOfUnitd(string file) => !File.Exists(file) ? [] : File.ReadLines(file)
        .Select(line => line.Split('\t', 6)).Where(fields => fields[4] == "unitd")
        .Select(fields => $"{fields[2]} {Regex.Replace(fields[5], "(?<=Failed to load environment files: .*) \\(/[^)]*\\)$", "")}");

    /// <summary>
    /// Removes random parts: process numbers, and the order in which several processes end or are found.
    /// A dying process may also be killed twice, if the manager checks again before it is gone.
    /// </summary>
    private static IEnumerable<string> WithoutChance(IEnumerable<string> lines)
    {
        var killed = new HashSet<string>();
        var several = new List<string>();
        foreach (string line in lines.Where(line => !line.Contains(": Killing process ", StringComparison.Ordinal) || killed.Add(line)))
        {
            string plain = Regex.Replace(line, @"(?<=process |PID |triggered by )[0-9]+|(?<=propagation )\(.*\)", "N");
            if (Regex.IsMatch(plain, ": .*process (exited|N)"))
            {
                several.Add(plain);
                continue;
            }

            foreach (string earlier in several.Order(StringComparer.Ordinal))
            {
                yield return earlier;
            }

            several.Clear();
            yield return plain;
        }

        foreach (string last in several.Order(StringComparer.Ordinal))
        {
            yield return last;
        }
    }

    private static void Add<TKey, TItem>(Dictionary<TKey, List<TItem>> lists, TKey key, TItem item)
        where TKey : notnull
    {
        if (!lists.TryGetValue(key, out var list))
        {
            lists[key] = list = [];
        }

        list.Add(item);
    }
}
