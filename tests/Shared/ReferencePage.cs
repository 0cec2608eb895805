using System.Text.RegularExpressions;

namespace Coreutil.Tests.Shared;

/// <summary>The tables of a reference page in docs, for comparing them with what the programs declare and serve.</summary>
internal sealed partial class ReferencePage
{
    private readonly List<Row> _rows = [];

    public ReferencePage(string root, string file)
    {
        string section = "";
        string? firstColumn = null;
        foreach (string line in File.ReadLines(Path.Combine(root, "docs", "reference", file)))
        {
            if (line.StartsWith('|'))
            {
                string[] cells = line.Trim('|').Split('|', StringSplitOptions.TrimEntries);
                firstColumn ??= cells[0];
                _rows.AddRange(CodeIn(cells[0]).Select(name => new Row(section, firstColumn, name, cells)));
                continue;
            }

            firstColumn = null;
            if (line.StartsWith("## ", StringComparison.Ordinal))
            {
                section = line["## ".Length..];
            }
        }
    }

    /// <summary>Returns the texts between backticks.</summary>
    public static IEnumerable<string> CodeIn(string cell) => Code().Matches(cell).Select(code => code.Groups[1].Value);

    /// <summary>Fails with the entries that only one side has.</summary>
    public static void AssertSame(IEnumerable<string> ofProgram, IEnumerable<string> ofPage)
    {
        HashSet<string> real = [.. ofProgram];
        HashSet<string> documented = [.. ofPage];
        string[] differences =
        [
            .. real.Except(documented).Select(entry => $"not on the page: {entry}"),
            .. documented.Except(real).Select(entry => $"only on the page: {entry}"),
        ];

        Assert.NotEmpty(real);
        Assert.True(differences.Length == 0, string.Join('\n', differences));
    }

    /// <summary>Returns the rows of all tables whose first column has this title.</summary>
    public IEnumerable<Row> Rows(string firstColumn) => _rows.Where(row => row.FirstColumn == firstColumn);

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Code();

    /// <summary>One name in the first cell of a row. A row of the page can have several.</summary>
    public sealed record Row(string Section, string FirstColumn, string Name, string[] Cells);
}
