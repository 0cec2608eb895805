using System.CommandLine;

namespace Coreutil.Core.CommandLine;

/// <summary>Orders the help of a program by task.</summary>
/// <param name="text">Has a line <c>HEADING: NAME …</c> for each group, and <c>$ LINE</c> for each example.</param>
public sealed class HelpOutline(string text)
{
    private const int FirstExamples = 4;

    public IEnumerable<(string Heading, string[] Names)> Groups => text.Split('\n').Where(line => line is [not '$', ..])
        .Select(line => line.Split(": ")).Select(halves => (halves[0], halves[1].Split(' ')));

    /// <summary>Returns the examples of a command, or the first ones for the program itself.</summary>
    public string[] ExamplesOf(IReadOnlyList<Command> path)
    {
        string call = $"{string.Join(' ', path.Select(command => command.Name))} ";
        var all = text.Split('\n').Where(line => line.StartsWith('$')).Select(line => line[2..]);
        return [.. path.Count == 1 ? all.Take(FirstExamples) : all.Where(line => $"{line} ".Contains(call, StringComparison.Ordinal))];
    }
}
