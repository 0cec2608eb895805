using Coreutil.Core.Files;
using Coreutil.Tests.Shared;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Units.Files;

// units.md §1 and systemd.syntax(7).
public sealed class TypedUnitFileTests
{
    private static readonly string[] _lines =
    [
        "ExecStart=/bin/echo one \\\n  two \\\n\tthree", "Description=Grüße", "# a comment", "", "[X-Fleet]",
        "Conflicts=a.service \\\n b.service", "Environment=A=1",
    ];

    [Fact]
    public void A_clean_file_and_its_variants_give_the_same_hash_and_the_same_settings()
    {
        for (int seed = 0; seed < 30; seed++)
        {
            var random = new Random(seed);
            string clean = $"[Service]\n{string.Join('\n', random.GetItems(_lines, 6))}\n";
            foreach (var (name, bytes) in SavedText.VariantsOf(clean))
            {
                string text = TextFile.Decode(bytes, name).WithOwnLineEnds;

                Assert.Equal(Parse(clean).Hash(), Parse(text).Hash());
                Assert.Equal<UnitFileReader.PlacedOption>(UnitFileReader.Read(clean).Options, UnitFileReader.Read(text).Options);
                Assert.Empty(TypedUnitFile.FindRemarks(text));
            }
        }
    }

    // Upstream fleet takes the second line for an option, and so loses its indentation. Stored units have that hash.
    [Fact]
    public void A_file_with_CRLF_that_upstream_fleet_accepts_keeps_its_stored_text()
    {
        const string Text = "[Service]\r\nExecStart=/bin/echo one \\\r\n  --two=2\r\n";

        Assert.Equal("[Service]\nExecStart=/bin/echo one \\\n--two=2\n", Parse(Text).Serialise());
        Assert.Empty(TypedUnitFile.FindRemarks(Text));
    }

    [Theory]
    [InlineData("# A=1 \\\nB=2\n", 3, "fleet drops this line")]
    [InlineData("# A=1 \\\n#  2 \\\n[X-Fleet]\n", 4, "fleet drops this line")]
    [InlineData("A=1 \\ \n  --two=2\n", 2, "a blank follows the backslash")]
    [InlineData("A=1\r\nB=2 \\\r\n\r\nC=3\r\n", 3, "fleet misreads this setting")]
    [InlineData("A=\"1 \\\r\n  b = c\"\r\n", 2, "fleet misreads this setting")]
    [InlineData("A=1 \\\n  User=a \\\nExecStop=/bin/true\n", 4, "the backslash above makes this line a part of A=")]
    [InlineData("A=1 \\\n[X-Fleet]\n", 3, "the backslash above")]
    public void A_line_that_fleet_drops_or_joins_gets_a_remark(string lines, int line, string words)
    {
        var remark = Assert.Single(TypedUnitFile.FindRemarks($"[Service]\n{lines}"));

        Assert.Equal(line, remark.Line);
        Assert.StartsWith(words, remark.What, StringComparison.Ordinal);
    }

    [Fact]
    public void A_command_in_comments_gets_no_remark() => Assert.Empty(TypedUnitFile.FindRemarks("[Service]\n#A=1 \\ \n#  2 \\\n\nB=2\n"));

    [Theory]
    [InlineData("[X-Fleet] # rules\n", "\"# rules\" follows [X-Fleet]: move it to a line of its own")]
    [InlineData("[S]\r\nA=1 \\ \r\n  two\r\n", "in line 2 a blank follows the backslash")]
    [InlineData("[S]\nA=1 \\\n# c\n two\n", "for fleet the comment in line 3 ends the continued line")]
    public void A_refusal_names_its_cause(string text, string advice) =>
        Assert.StartsWith(advice, (TypedUnitFile.Parse(text) as UnitFileResult.Refused)?.Failure.Advice, StringComparison.Ordinal);

    // The words are those that systemd-analyze verify of systemd 252 shows.
    [Theory]
    [InlineData("/bin/echo one \\\r\n  two\r\n", "/bin/echo|one|two")]
    [InlineData("/bin/echo one\u00a0x a\vb \u00a0\n", "/bin/echo|one\u00a0x|a\vb|\u00a0")]
    public void A_command_has_the_words_that_systemd_finds(string line, string words)
    {
        string value = Assert.Single(UnitFileReader.Read($"[Service]\nExecStart={line}").Options).Option.Value;

        Assert.Equal(words, string.Join('|', UnitWords.Split(value)!.Value.Select(word => word.Text)));
    }

    private static UnitFile Parse(string text) => Assert.IsType<UnitFileResult.Parsed>(TypedUnitFile.Parse(text)).File;
}
