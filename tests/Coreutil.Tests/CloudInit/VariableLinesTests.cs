using System.Collections.Immutable;
using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

public sealed class VariableLinesTests
{
    [Theory]
    [InlineData("", "A=1\nB=2\n")]
    [InlineData("# A=\nB=0\nAA=5", "# A=\nB=2\nAA=5\nA=1\n")]
    [InlineData("A=\"1\"\nB=\"2\" # eth1\n", "A=\"1\"\n# eth1\nB=2\n")]
    [InlineData("export A=1\n", "export A=1\nA=1\nB=2\n")]
    [InlineData("A=0\n\nB=0\n", "A=1\n\nB=2\n")]
    public void Lines_of_other_variables_stay(string before, string after) =>
        Assert.Equal(after, VariableLines.Set(before, ImmutableSortedDictionary<string, string>.Empty.Add("A", "1").Add("B", "2")));

    [Theory]
    [InlineData("a=b c", "A=a=b c\n")]
    [InlineData("a\\b", "A=\"a\\\\b\"\n")]
    [InlineData("'a'\nB=b", "A=\"'a'\nB=b\"\n")]
    public void A_value_gets_quotes_if_it_would_change_without_them(string value, string text)
    {
        Assert.Equal(text, VariableLines.Set("", ImmutableSortedDictionary<string, string>.Empty.Add("A", value)));
        Assert.Equal(value, VariableLines.Get(text, "A"));
    }

    [Theory]
    [InlineData("A=1\nA=\"2\"\n", "2")]
    [InlineData("AA=1\nA=\n", null)]
    public void The_last_value_counts_and_an_empty_one_does_not(string text, string? value) => Assert.Equal(value, VariableLines.Get(text, "A"));

    [Theory]
    [InlineData("A=\"10.1.1.1\" # eth1", "10.1.1.1")]
    [InlineData("A=10.1.1.1   # the 'second' one", "10.1.1.1")]
    [InlineData("A=0\nexport  A='10.1.1.1';", "10.1.1.1")]
    [InlineData(" \tA=10.1.1.1 \n# A=0\nAA=0", "10.1.1.1")]
    [InlineData("A= # none", null)]
    public void A_variable_is_read_as_the_shell_reads_it(string text, string? value) =>
        Assert.Equal(value, VariableLines.GetAsShell(text, "A"));
}
