namespace Coreutil.Fleet.Containers;

/// <summary>Adds a line about the unit's container to the output of <c>systemctl status</c>.</summary>
public static class ContainerLine
{
    /// <summary>
    /// Inserts the line after the last line of the header, before the blank line that separates it from the journal. Scripts that count lines from the
    /// beginning or the end therefore still work. The line has the same indentation as <c>Active:</c>.
    /// </summary>
    public static string Insert(string status, string description)
    {
        int active = status.IndexOf("Active: ", StringComparison.Ordinal);
        int column = active < 0 ? 0 : active - (status.LastIndexOf('\n', active) + 1);
        string line = $"{new string(' ', Math.Max(0, column))}{description}\n";
        int blank = status.IndexOf("\n\n", StringComparison.Ordinal);
        return blank < 0 ? $"{status.TrimEnd('\n')}\n{line}" : status.Insert(blank + 1, line);
    }
}
