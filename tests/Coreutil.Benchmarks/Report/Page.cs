using System.Text.RegularExpressions;

namespace Coreutil.Benchmarks.Report;

/// <summary>Replaces each line {NAME} of page.md with a table or the plots, and each cell {ROW} with that row's figures.</summary>
public static class Page
{
    /// <summary>Returns the texts of the page and its plots by their file names.</summary>
    public static Dictionary<string, string> Files(string template, Result[] results)
    {
        var rows = results.SelectMany(result => result.Rows()).ToArray();
        var plots = Plot.All.Where(plot => rows.Count(plot.Shows) > 1).ToArray();
        var parts = results.ToDictionary(result => result.Group, result => Tables.OfGroup(result.Rows()));
        parts["origins"] = Tables.OfOrigins(results);
        parts["plots"] = string.Join('\n', plots.Select(plot => $"![{plot.Title}, by the number of {plot.Noun}s]({plot.FileName})"));

        var files = plots.ToDictionary(plot => plot.FileName, plot => plot.Draw([.. rows.Where(plot.Shows)]));
        string summarized = Regex.Replace(template, @"(?<=\| )\{(?<second>second peer: )?(?<row>.+)\}", Summarize);
        files["performance.md"] = Regex.Replace(
            summarized, @"(?m)^\{(.+)\}$", match => parts.GetValueOrDefault(match.Groups[1].Value, "This group was not measured."));
        return files;

        string Summarize(Match cell)
        {
            var row = rows.FirstOrDefault(one => one.Name == cell.Groups["row"].Value);
            return Tables.SummaryOf(cell.Groups["second"].Success ? row?.BesideSecondPeer() : row);
        }
    }
}
