using Coreutil.Units.Files;

namespace Coreutil.Tests.Units.Files;

// systemd.exec(5), Environment= and EnvironmentFile=.
public sealed class EnvironmentTextTests
{
    [Theory]
    [InlineData("A=1 B=2", "A=1|B=2")]
    [InlineData("\"A=one two\" B='x y'", "A=one two|B=x y")]
    [InlineData("A=$B", "A=$B")]
    [InlineData("A= nothing 1X=3", "A=")]
    [InlineData("A=%i B=2", "A=v w'|B=2")]
    public void A_line_contains_assignments(string line, string assignments) => Assert.Equal(
        assignments,
        Join(EnvironmentText.ParseAssignments(line, word => word.Replace("%i", "v w'", StringComparison.Ordinal))));

    [Theory]
    [InlineData("A=1\nB=2\r\nC=3", "A=1|B=2|C=3")]
    [InlineData("# A=1\n; B=2\n\n  C = x y  \n", "C=x y")]
    [InlineData("# goes on \\\nA=1\nB=2", "B=2")]
    [InlineData("A='x y' \nB=\"x y\"", "A=x y|B=x y")]
    [InlineData("A=it's", "A=it's")]
    [InlineData("A=x\"y z\"", "A=x\"y z\"")]
    [InlineData("A='x'\"y\"z", "A=xyz")]
    [InlineData("A=\"\\\" \\\\ \\` \\$ \\n\"", "A=\" \\ ` $ \\n")]
    [InlineData("A='\\n'", "A=\\n")]
    [InlineData("A=\\x\\\\", "A=x\\")]
    [InlineData("A=\"one\ntwo\"\nB='1\n2'", "A=one\ntwo|B=1\n2")]
    [InlineData("A=one\\\ntwo\nB=\"1\\\n2\"", "A=onetwo|B=12")]
    [InlineData("A=$B ${C}", "A=$B ${C}")]
    [InlineData("no assignment\nexport A=1\nB=", "B=")]
    public void A_file_is_read_as_systemd_reads_it(string text, string assignments) => Assert.Equal(assignments, Join(EnvironmentText.ParseFile(text)));

    [Theory]
    [InlineData("export A=secret", "A is not set, because no shell reads this file: remove \"export\"")]
    [InlineData("A-B=secret", "the line is ignored: a name has")]
    [InlineData("A: secret", "the line is ignored: write NAME=value")]
    [InlineData("A=secret # note", "# and the text after it")]
    [InlineData("A=\"secret\" # note", "# and the text after it")]
    [InlineData("A='secret\nB=2", "the quote is not closed")]
    [InlineData("# note \\\nA=secret", "this comment also hides the line")]
    [InlineData("A=\"secret\nB=\"2\"\nC=3", "the quote is not closed in its line")]
    [InlineData("A=C:\\secret\\\nB=2", "the backslash makes the next assignment")]
    public void A_line_that_is_ignored_or_misleading_gets_a_remark_without_its_value(string lines, string words)
    {
        var remarks = new List<string>();
        string text = $"X=\"1 #\n2\"\n# c \\\n# d\n{lines}";

        Assert.NotEmpty(EnvironmentText.ParseFile(text, (line, what) => remarks.Add($"{line}: {what}")).ToList());
        Assert.StartsWith($"5: {words}", Assert.Single(remarks), StringComparison.Ordinal);
        Assert.DoesNotContain("secret", remarks[0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("KEY=\"abc\ndef=\"\nOPTIONS=a=1 \\\nb=2\nLIST='a=1\nb=2'\n", 1, 0)]
    [InlineData("A=1\nx\n", 500, 101)]
    public void Values_of_several_lines_get_no_remark_and_a_file_gets_a_limited_number(string lines, int count, int expected)
    {
        int remarks = 0;

        Assert.NotEmpty(EnvironmentText.ParseFile(string.Concat(Enumerable.Repeat(lines, count)), (_, _) => remarks++).ToList());
        Assert.Equal(expected, remarks);
    }

    private static string Join(IEnumerable<KeyValuePair<string, string>> assignments) => string.Join('|', assignments.Select(pair => $"{pair.Key}={pair.Value}"));
}
