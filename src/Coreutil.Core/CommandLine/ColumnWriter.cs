using System.Text;
using Coreutil.Core.Terminals;

namespace Coreutil.Core.CommandLine;

/// <summary>
/// Formats columns like Go's <c>tabwriter</c> with tab width 8, padding 1 and tabs as filler (fleetctl's lists). The width of a column is its longest cell plus
/// one, rounded up to a multiple of eight. The last cell of a line is not padded.
/// </summary>
public static class ColumnWriter
{
    private const int TabWidth = 8;

    /// <param name="filler">With a space, the widths are not rounded up.</param>
    public static string Format(IReadOnlyList<IReadOnlyList<string>> rows, char filler = '\t')
    {
        int step = filler == '\t' ? TabWidth : 1;
        int columns = rows.Count == 0 ? 0 : rows.Max(row => row.Count);
        int[] widths = new int[columns];
        foreach (var row in rows)
        {
            for (int column = 0; column < row.Count - 1; column++)
            {
                int needed = (TextWidth.Of(row[column]) + 1 + step - 1) / step * step;
                widths[column] = Math.Max(widths[column], needed);
            }
        }

        var text = new StringBuilder();
        foreach (var row in rows)
        {
            for (int column = 0; column < row.Count; column++)
            {
                text.Append(row[column]);
                if (column < row.Count - 1)
                {
                    text.Append(filler, (widths[column] - TextWidth.Of(row[column]) + step - 1) / step);
                }
            }

            text.Append('\n');
        }

        return text.ToString();
    }
}
