using System.Text.RegularExpressions;

namespace Coreutil.Tests.Shared;

/// <summary>The tables of a reference page in docs, for comparing them with what the programs declare and serve.</summary>
internal sealed partial class ReferencePage
{
    private readonly List<Row> _rows = [];

    public ReferencePage(string root, string file)
    {
        string section = "";
        string subsection = "";
        string? firstColumn = null;
        foreach (string line in File.ReadLines(Path.Combine(root, "docs", "reference", file)))
        {
            if (line.StartsWith('|'))
            {
                string[] cells = line.Trim('|').Split('|', StringSplitOptions.TrimEntries);
                firstColumn ??= cells[0];
                _rows.AddRange(CodeIn(cells[0]).Select(name => new Row(section, subsection, firstColumn, name, cells)));
                continue;
            }

            firstColumn = null;
            if (line.StartsWith("## ", StringComparison.Ordinal))
            {
                section = line["## ".Length..];
                subsection = "";
            }
            else if (line.StartsWith("### ", StringComparison.Ordinal))
            {
                subsection = line["### ".Length..];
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

    /// <summary>Lists the fields of the object under this heading, also inner ones, as <see cref="JsonPaths"/> names them.</summary>
    public IEnumerable<string> FieldsOf(string heading) => Rows("field")
        .Where(row => row.Subsection == heading)
        .SelectMany(row => FieldsOfType(row.Cells[1]).Prepend("").Select(inner => $".{row.Name}{inner}"));

    /// <summary>Lists the fields of the object that a cell links to. A cell without a link has none.</summary>
    public IEnumerable<string> FieldsOfType(string cell)
    {
        var link = ObjectLink().Match(cell);
        if (!link.Success)
        {
            return [];
        }

        string brackets = link.Groups["list"].Success ? "[]" : "";
        return FieldsOf(link.Groups["heading"].Value).Select(path => brackets + path);
    }

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Code();

    [GeneratedRegex(@"(?<list>list of )?\[(?<heading>\w+)\]\(#")]
    private static partial Regex ObjectLink();

    /// <summary>One name in the first cell of a row. A row of the page can have several.</summary>
    public sealed record Row(string Section, string Subsection, string FirstColumn, string Name, string[] Cells);
}
