using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;

namespace Coreutil.Tests.Confd.Backends;

public sealed class YamlKeysTests
{
    [Theory]
    [InlineData("a: {b: x, c: {d: z}}", "/a/b=x /a/c/d=z")]
    [InlineData("a: [x, {b: w}, [z]]", "/a/0=x /a/1/b=w /a/2/0=z")]
    [InlineData("{\"a\": {\"b\": \"1\"}}", "/a/b=1")]
    [InlineData("a: &x {b: 1}\nc: *x", "/a/b=1 /c/b=1")]
    [InlineData("a: &x [1]\nc: *x", "/a/0=1 /c/0=1")]
    [InlineData("a: &x 1\nc: *x", "/a=1 /c=1")]
    [InlineData("a: &x {b: 1, c: 2}\nd:\n  <<: *x\n  c: 3", "/a/b=1 /a/c=2 /d/b=1 /d/c=3")]
    [InlineData("a: &x {k: 1}\nb: &y {k: 2, l: 2}\nc:\n  <<: [*x, *y]", "/a/k=1 /b/k=2 /b/l=2 /c/k=2 /c/l=2 /c/k=1")]
    [InlineData("a: \"017\"\nb: !!str 017\nc: ~", "/a=017 /b=017")]
    [InlineData("{\"id\": 123456789012345678901}", "/id=123456789012345678901")]
    [InlineData("a:\n  b: \"x\n  z\"\n  c: [1,\n  2]", "/a/b=x z /a/c/0=1 /a/c/1=2")]
    [InlineData("", "")]
    [InlineData("~", "")]
    public void A_tree_is_flattened_to_keys(string yaml, string keys) =>
        Assert.Equal(keys, string.Join(' ', Read(yaml).Select(pair => $"{pair.Key}={pair.Value}")));

    [Theory]
    [InlineData("x", "line 1: the top level is no map of keys")]
    [InlineData("a: *x", "line 1: unknown anchor 'x' referenced: put a text with * in quotes")]
    [InlineData("a: {<<: 1}", "line 1: map merge requires map or sequence of maps as the value")]
    [InlineData("[1]: 2", "line 1: a key is no plain text: put it in quotes")]
    [InlineData("a: 1\nb: 2\nc:\n\td: 3", "line 4: this line is indented with a tab, which YAML forbids: use spaces")]
    public void An_invalid_tree_is_refused(string yaml, string complaint) =>
        Assert.Equal($"k.yml: yaml: {complaint}", Assert.Throws<ConfdException>(() => Read(yaml)).Message);

    [Fact]
    public void Nesting_is_limited_to_two_hundred_levels()
    {
        Assert.Single(Read($"a: {new string('[', 198)}1{new string(']', 198)}"));
        Assert.Equal(
            "k.yml: yaml: line 1: the values are nested deeper than 200 levels",
            Assert.Throws<ConfdException>(() => Read($"a: {new string('[', 199)}1{new string(']', 199)}")).Message);
    }

    [Theory]
    [InlineData("[*P, *P]", 60, "aliases repeat more than")]
    [InlineData("{<<: [*P, *P]}", 60, "aliases repeat more than")]
    [InlineData("[*P]", 300, "nested deeper than")]
    [InlineData("{LONG: [*P, *P]}", 14, "all keys together")]
    public void Aliases_cannot_enlarge_a_tree_without_limit(string shape, int count, string complaint)
    {
        shape = shape.Replace("LONG", new string('k', 1000), StringComparison.Ordinal);
        string yaml = "a0: &a0 {k: v}\n" + string.Concat(Enumerable.Range(1, count).Select(n => $"a{n}: &a{n} {shape.Replace("P", $"a{n - 1}", StringComparison.Ordinal)}\n"));

        Assert.Contains(complaint, Assert.Throws<ConfdException>(() => Read(yaml)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_open_bracket_is_an_error_of_the_file() => Assert.Throws<ConfdException>(() => Read("a: [b\nc: d\n"));

    [Fact]
    public void A_long_list_is_not_nested() => Assert.Equal(1000, Read($"a: [{string.Join(',', Enumerable.Range(0, 1000))}]").Count);

    // YAML 1.1. Upstream confd converts each value to text in this way.
    [Theory]
    [InlineData("yes", "true")]
    [InlineData("Off", "false")]
    [InlineData("null", null)]
    [InlineData("-.inf", "-Inf")]
    [InlineData(".NaN", "NaN")]
    [InlineData("017", "15")]
    [InlineData("0x1F", "31")]
    [InlineData("0b101", "5")]
    [InlineData("0o17", "15")]
    [InlineData("-12", "-12")]
    [InlineData("1_000", "1000")]
    [InlineData("018", "18")]
    [InlineData("9223372036854775807", "9223372036854775807")]
    [InlineData("9223372036854775808", "9223372036854775808")]
    [InlineData("0xDEADBEEFDEADBEEFDEADBEEFDEADBEEFDEADBEEF", "0xDEADBEEFDEADBEEFDEADBEEFDEADBEEFDEADBEEF")]
    [InlineData("0123456789012345678901", "0123456789012345678901")]
    [InlineData("1234e567", "1234e567")]
    [InlineData("-9223372036854775808", "-9223372036854775808")]
    [InlineData("1e3", "1000")]
    [InlineData("1.50", "1.5")]
    [InlineData("1.2.3", "1.2.3")]
    [InlineData("12:30", "12:30")]
    [InlineData("0x", "0x")]
    [InlineData("text", "text")]
    public void A_plain_scalar_is_written_as_its_value(string text, string? value) =>
        Assert.Equal(value, YamlScalar.Resolve(text, isForkForm: false));

    [Theory]
    [InlineData("on", "on")]
    [InlineData("NO", "NO")]
    [InlineData("True", "true")]
    public void In_the_forks_form_only_true_and_false_are_truth_values(string text, string value) =>
        Assert.Equal(value, YamlScalar.Resolve(text, isForkForm: true));

    [Theory]
    [InlineData("a: 1\n---\na: 2\nb: 2", "line 3: this is behind the first document, so its keys are not read")]
    [InlineData("a: 1\n---\n---\nb: 2", "line 4: this is behind the first document")]
    [InlineData("a: 1\n---\nb: *none", "line 3: this is behind the first document")]
    [InlineData("a: 2\na: 1", "line 2: \"a\" is also in line 1")]
    public void A_value_that_gives_no_key_is_named(string yaml, string warning)
    {
        var read = YamlKeys.Read(yaml, "k.yml", isForkForm: false);

        Assert.Equal(new("/a", "1"), read.Pairs[^1]);
        Assert.StartsWith($"k.yml: yaml: {warning}", Assert.Single(read.Warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a: {version: 1.10}", "value of /a/version is read as a number, which changes its text")]
    [InlineData("zip: [01234]", "value of /zip/0 is read as a number, which changes its text")]
    [InlineData("sha: 1234e56", "value of /sha is read as a number, which changes its text")]
    [InlineData("{\"json\": 1.0}", "value of /json is read as a number, which changes its text")]
    [InlineData("country: NO", "value of /country becomes false")]
    [InlineData("a: &x yes\nb: *x", "value of /a becomes true")]
    [InlineData("a: {on: x}", "name of /a/true becomes true")]
    [InlineData("010: x", "name of /8 is read as a number, which changes its text")]
    public void A_text_that_changes_is_named_once(string yaml, string change) => Assert.Equal(
        $"k.yml: yaml: line 1: the {change}: put it in quotes to keep it",
        Assert.Single(YamlKeys.Read(yaml, "k.yml", isForkForm: false).Warnings));

    [Theory]
    [InlineData("a: [true, 12, -1.5, 1.2.3, '1.10', \"NO\", !!str 017, !!int 017, ~, 12345678901234567890123]", false)]
    [InlineData("country: NO", true)]
    public void A_text_that_stays_causes_no_warning(string yaml, bool isForkForm) =>
        Assert.Empty(YamlKeys.Read(yaml, "k.yml", isForkForm).Warnings);

    [Fact]
    public void Changed_texts_beyond_a_hundred_are_counted()
    {
        var warnings = YamlKeys.Read($"a: [{string.Join(',', Enumerable.Repeat("yes", 103))}]", "k.yml", isForkForm: false).Warnings;

        Assert.Equal((101, "k.yml: yaml: 3 more texts change in this way: put them in quotes"), (warnings.Length, warnings[^1]));
    }

    [Fact]
    public void The_marks_around_one_document_cause_no_warning() =>
        Assert.Empty(YamlKeys.Read("---\na: 1\n...\n---\n# end\n", "k.yml", isForkForm: false).Warnings);

    private static IReadOnlyList<KeyValuePair<string, string>> Read(string yaml) => YamlKeys.Read(yaml, "k.yml", isForkForm: false).Pairs;
}
