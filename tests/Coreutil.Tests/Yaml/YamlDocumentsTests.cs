using Coreutil.Yaml;

namespace Coreutil.Tests.Yaml;

public sealed class YamlDocumentsTests
{
    private const string Wrapped = "k:\n  - \"a\n  b\"\n";

    [Theory]
    [InlineData(Wrapped, "{k=[a b]}")]
    [InlineData("k: \"it\\'s\"\n", "{k=it's}")]
    [InlineData("k: \"x\"#comment\n", "{k=x}")]
    [InlineData("a:\n  k: [\n  x,\n  y\n]\n", "{a={k=[x y]}}")]
    [InlineData(Wrapped + "c: |\n  text", "{k=[a b] c=text}")]
    [InlineData(Wrapped + "c: &x 1\nd: *x\n", "{k=[a b] c=1 d=1}")]
    public void Forms_that_only_libyaml_allows_are_read(string text, string expected) => Assert.Equal(expected, Show(text));

    [Theory]
    [InlineData("test: [CMD, curl, -f, http://localhost:80/]\n", "{test=[CMD curl -f http://localhost:80/]}")]
    [InlineData("k: {url: 'http://a/?b', ports: [80:80]}\nurl: http://a/?b\n", "{k={url=http://a/?b ports=[80:80]} url=http://a/?b}")]
    [InlineData("x: &a-b_1\n  k: 1\ny:\n  <<: *a-b_1\n", "{x={k=1} y={<<={k=1}}}")]
    [InlineData("a:\t1\t# note\nb: |\n  x\n  \ty\n", "{a=1 b=x\n\ty\n}")]
    [InlineData("{\n\t\"a\":1,\n\t\"b\": [\"x\\/\\ud83d\\ude00\"]\n}\n", "{a=1 b=[x/😀]}")]
    [InlineData("a: |\r\n  x\r\nb: 1\r\n", "{a=x\n b=1}")]
    public void The_usual_forms_are_read(string text, string expected) => Assert.Equal(expected, Show(text));

    [Fact]
    public void Repeated_keys_merge_keys_and_all_documents_reach_the_caller() =>
        Assert.Equal("{a=1 a=2 <<={b=3}} {c=4}", Show("a: 1\na: 2\n<<: {b: 3}\n---\nc: 4\n"));

    [Fact]
    public void An_alias_may_come_before_its_anchor() => Assert.Equal("{a=[1] b=[1]}", Show("a: *x\nb: &x [1]\n"));

    [Theory]
    [InlineData("", 1)]
    [InlineData(Wrapped, 4)]
    public void A_value_has_its_place_tag_and_style(string before, int line)
    {
        var root = Assert.IsType<YamlNode.Mapping>(Assert.Single(Parse(before + "c: !!binary 'eA=='\n").Roots));
        var (key, value) = root.Entries.Last();

        Assert.True(key is YamlNode.Scalar { IsPlain: true, Tag: null });
        Assert.True(value is YamlNode.Scalar { IsPlain: false, Tag: "tag:yaml.org,2002:binary" });
        Assert.Equal(new(line, 4), value.Place);
    }

    [Theory]
    [InlineData("a: 1\n\n# note\n\nb:\n\tc: 2\n", 6)]
    [InlineData("a: 1\n\n\n\tc: 2\n", 4)]
    [InlineData("a:\n  - x\n\t- y\n", 3)]
    [InlineData("a: |\n  x\n  y\n\tz\n", 4)]
    [InlineData(Wrapped + "b:\n\tc: 2\n", 5)]
    [InlineData("a: 1\r\nb:\r\n\tc: 2\r\n", 3)]
    [InlineData("a:\n-\tx\n", 2)]
    public void A_tab_as_indentation_is_reported_with_its_own_line(string text, int line)
    {
        var fault = Parse(text).Fault;

        Assert.Equal((line, "this line is indented with a tab, which YAML forbids: use spaces"), (fault?.Place.Line, fault?.Message));
    }

    [Theory]
    [InlineData(Wrapped + "b: c: d\n", 4, "not allowed")]
    [InlineData("a: \"open\nb: 1\nc: \"x\"\n", 3, "look at line 1")]
    [InlineData("a:\u00A01\nb: 2\n", 2, "Line 1 has a no-break space")]
    [InlineData("a: [x,\nb: 1\nc: 2\n", 3, "look at line 1")]
    [InlineData("a: 1\r\n\r\n# note\r\nb:2\r\n\r\nc: 3\r\n", 4, "has no key")]
    [InlineData("a: |\n  x\ny\nc: 3\n", 3, "has no key")]
    [InlineData("a: 1\nb: *.conf\n", 2, "put a text with * in quotes")]
    [InlineData("a: 1\nb: &x.y 1\n", 2, "an anchor has only")]
    [InlineData("a: 😀\r\nb: [http://a:80/?b=c]\r\n", 2, "put a text with this '?' in quotes")]
    [InlineData("b: {\n  url: http://a/?b\n}\n", 2, "put a text with this '?' in quotes")]
    [InlineData("b: [::1]\n", 1, "put a text with this ':' in quotes")]
    [InlineData("a: 1\nb: x\0y\n", 2, "zero byte")]
    [InlineData("a: &x [*x]\n", 1, "deeper than 200 levels")]
    [InlineData("a: \"\\UFFFFFFFF\"\n", 1, "escape")]
    public void A_fault_names_its_line_and_its_cause(string text, int line, string cause)
    {
        var fault = Parse(text).Fault;

        Assert.Equal(line, fault?.Place.Line);
        Assert.Contains(cause, fault?.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_documents_before_a_fault_are_kept()
    {
        var documents = Parse("a: 1\n---\nb: [\n");

        Assert.Equal("{a=1}", Show(Assert.Single(documents.Roots)));
        Assert.NotNull(documents.Fault);
    }

    [Fact]
    public void Depth_aliases_and_the_number_of_values_have_limits()
    {
        string doubling = "a0: &a0 [x, x]\n" + string.Concat(Enumerable.Range(1, 40).Select(i => $"a{i}: &a{i} [*a{i - 1}, *a{i - 1}]\n"));

        Assert.Contains("aliases repeat", Parse(doubling).Fault?.Message, StringComparison.Ordinal);
        Assert.Contains("200 levels", Parse(new string('[', 100_000)).Fault?.Message, StringComparison.Ordinal);
        Assert.Contains("200 levels", Parse(Wrapped + "b: " + new string('[', 100_000)).Fault?.Message, StringComparison.Ordinal);
        Assert.Contains("limit of 3 ", YamlDocuments.Parse("[a, b, c]", mostValues: 3).Fault?.Message, StringComparison.Ordinal);
        Assert.Null(YamlDocuments.Parse("[a, b]", mostValues: 3).Fault);
    }

    private static YamlDocuments Parse(string text) => YamlDocuments.Parse(text, mostValues: 1000);

    private static string Show(string text)
    {
        var documents = Parse(text);
        Assert.Null(documents.Fault);
        return string.Join(' ', documents.Roots.Select(Show));
    }

    private static string Show(YamlNode node) => node switch
    {
        YamlNode.Sequence list => $"[{string.Join(' ', list.Items.Select(Show))}]",
        YamlNode.Mapping map => $"{{{string.Join(' ', map.Entries.Select(entry => $"{Show(entry.Key)}={Show(entry.Value)}"))}}}",
        _ => Assert.IsType<YamlNode.Scalar>(node).Value,
    };
}
