using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;

namespace Coreutil.Applets.Unitctl;

/// <summary>Formats a table like systemctl. Each column is as wide as its widest cell, followed by one space. The last column is not padded.</summary>
internal static class SystemctlTable
{
    /// <summary>Formats the rows. The titles before them and the ending after them are the legend.</summary>
    public static string Format(IReadOnlyList<string> titles, IEnumerable<IReadOnlyList<string>> rows, string ending, bool hasLegend, Terminal? terminal)
    {
        IReadOnlyList<string>[] all = hasLegend ? [titles, .. rows] : [.. rows];
        string after = hasLegend ? ending : "";
        return terminal is null ? ColumnWriter.Format(all, filler: ' ') + after : terminal.Table(all, hasLegend) + terminal.Wrap(after);
    }
}
