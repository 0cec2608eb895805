using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;

namespace Coreutil.Tests.Confd;

public sealed class ResourceTests
{
    private static readonly ConfdSettings _settings = new() { Environment = ImmutableDictionary<string, string>.Empty, ConfigDirectory = "/c" };

    // confd.md §3: the text is parsed with base 0, so a mode without a leading zero is decimal. Only the lowest nine bits are used.
    [Theory]
    [InlineData("0644", 0b110_100_100)]
    [InlineData("0o640", 0b110_100_000)]
    [InlineData("644", 0b010_000_100)]
    [InlineData("04755", 0b111_101_101)]
    [InlineData("0_644", 0b110_100_100)]
    [InlineData("0x1a4", 0b110_100_100)]
    public void A_mode_is_read_as_Go_reads_it(string text, int expected) => Assert.Equal((UnixFileMode)expected, FileModes.Parse(text));

    [Theory]
    [InlineData("rw", "invalid syntax")]
    [InlineData("-1", "invalid syntax")]
    [InlineData("+0644", "invalid syntax")]
    [InlineData("0888", "invalid syntax")]
    [InlineData("99999999999", "value out of range")]
    public void An_invalid_mode_is_refused_with_Gos_message(string text, string why) =>
        Assert.Equal($"strconv.ParseUint: parsing \"{text}\": {why}", Assert.Throws<ConfdException>(() => FileModes.Parse(text)).Message);

    // -1 is upstream confd's default for both. Some configurations contain it explicitly.
    [Fact]
    public void Minus_one_is_the_owner_of_the_confd_process() =>
        Assert.Equal(FileOwner.Effective, FileOwner.Resolve("-1", "-1", Assert.Fail));

    [Fact]
    public void An_owner_is_a_number_or_a_name_from_passwd_or_group()
    {
        uint terminals = uint.Parse(File.ReadLines("/etc/group").First(line => line.StartsWith("tty:", StringComparison.Ordinal)).Split(':')[2], CultureInfo.InvariantCulture);

        Assert.Equal(new FileOwner(0, terminals), FileOwner.Resolve("root", "tty", Assert.Fail));
        Assert.Equal(new FileOwner(12, 13), FileOwner.Resolve("12", "13", Assert.Fail));
        List<string> unknown = [];
        Assert.Equal(FileOwner.Effective with { Group = terminals }, FileOwner.Resolve("tty", "tty", unknown.Add));
        Assert.Equal(["unknown user tty (not in /etc/passwd)"], unknown);
    }

    // confd.md §5: a global prefix replaces the prefix of the resource.
    [Theory]
    [InlineData("", "", "/key")]
    [InlineData("prod/", "", "/prod/key")]
    [InlineData("/prod", "/dev", "/dev/key")]
    public void The_prefix_is_joined_before_the_keys(string own, string global, string expected)
    {
        var resource = Read(
            $"[template]\nsrc = \"t\"\ndest = \"/d\"\nkeys = [\"/key\"]\nprefix = \"{own}\"\n", _settings with { Prefix = global });

        Assert.Equal([expected], resource.Keys);
    }

    // The TOML library reports a fault in nested exceptions that quote each other. Users need only the place and the reason.
    [Theory]
    [InlineData("[template", "t.toml:1:10: ")]
    [InlineData("[template]\nkeys = [ \"a\",\ndest = \"x\"", "t.toml:3:1: Unexpected token `dest` while parsing a value")]
    public void A_TOML_fault_is_one_line_with_its_place(string toml, string expected)
    {
        string message = Assert.Throws<ConfdException>(() => Read(toml, _settings)).Message;

        Assert.StartsWith("Cannot process template resource t.toml - toml: " + expected, message, StringComparison.Ordinal);
        Assert.DoesNotContain("Exception", message, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', message);
    }

    [Theory]
    [InlineData("template = 1")]
    [InlineData("[[template]]\nsrc = \"t\"\n")]
    public void The_template_is_a_table(string toml) => Assert.EndsWith(
        "toml: (last key \"template\"): type mismatch: expected table",
        Assert.Throws<ConfdException>(() => Read(toml, _settings)).Message,
        StringComparison.Ordinal);

    [Theory]
    [InlineData("src = 1", "line 2 (last key \"template.src\"): incompatible types: TOML value has type int64; destination has type string")]
    [InlineData("src = \"t\"\nkeys = \"a\"", "line 3 (last key \"template.keys\"): incompatible types: TOML value has type string; destination has type slice")]
    [InlineData("src = \"t\"\nkeys = [1]", "line 3 (last key \"template.keys\"): incompatible types: TOML value has type int64; destination has type string")]
    [InlineData("src = \"t\"\nuid = true", "line 3 (last key \"template.uid\"): incompatible types: TOML value has type bool; destination has type integer")]
    [InlineData("src = \"t\"\n\noptional = 1.5", "line 4 (last key \"template.optional\"): incompatible types: TOML value has type float64; destination has type boolean")]
    [InlineData("src = \"t\"\ntimeout = \"soon\"", "line 3 timeout = \"soon\" is no duration such as \"30s\"")]
    public void A_value_of_a_wrong_type_is_reported_with_its_line(string lines, string complaint) => Assert.Equal(
        "Cannot process template resource t.toml - toml: " + complaint,
        Assert.Throws<ConfdException>(() => Read("[template]\n" + lines + "\n", _settings)).Message);

    // Upstream confd's TOML reader matches names to the fields of a Go structure, and ignores the case.
    [Fact]
    public void Names_are_read_without_regard_to_case() =>
        Assert.Equal("/d", Read("[Template]\nSRC = \"t\"\nDest = \"/d\"\n", _settings).Destination);

    [Fact]
    public void Partials_are_the_files_except_hidden_and_backup_files_of_editors()
    {
        string directory = Directory.CreateTempSubdirectory("partials").FullName;
        try
        {
            Directory.CreateDirectory(Path.Combine(directory, "partials", "deep"));
            foreach (string name in (string[])["b", "a", ".a.swp", "deep/c"])
            {
                File.WriteAllText(Path.Combine(directory, "partials", name), "");
            }

            Assert.Equal(["a", "b", "deep/c"], TemplateFile.Partials(directory).Select(partial => partial.Name));
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    [Fact]
    public void Coreutils_own_settings_are_read_and_unknown_ones_are_reported()
    {
        var (resource, _, findings) = ResourceReader.Read(
            "t.toml", "[template]\nsrc = \"t\"\noptional = true\nwait = \"1s:2s\"\nbackup = 3\nleft_delimiter = \"<<\"\nownr = \"x\"\n", _settings);

        Assert.Equal((true, 3, "<<", "}}"), (resource.IsOptional, resource.Backups, resource.Delimiters.Left, resource.Delimiters.Right));
        Assert.Equal(new WaitTimes(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2)), resource.Wait);
        Assert.Equal([new Finding("t.toml: unknown key ownr in line 7, did you mean owner?")], findings);
    }

    private static ResourceFile Read(string toml, ConfdSettings settings)
    {
        var reading = ResourceReader.Read("t.toml", toml, settings);
        return reading.Errors is [var first, ..] ? throw first : reading.Resource;
    }
}
