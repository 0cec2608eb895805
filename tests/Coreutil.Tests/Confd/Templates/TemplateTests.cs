using System.Text;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Tests.Confd.Templates;

public sealed class TemplateTests
{
    // confd.md §7.1: only space, tab, CR and LF are trimmed, and a marker needs a space beside it.
    [Theory]
    [InlineData("[ {{-3}} ]", "[ -3 ]")]
    [InlineData("[ {{- 3 -}} ]", "[3]")]
    [InlineData(" \n{{- 3 -}}\n ", "3")]
    [InlineData("a{{/* c */}}b {{- /* t */ -}} c", "abc")]
    [InlineData("{{\"}}\"}} }}", "}} }}")]
    [InlineData("{{1_000}} {{017}} {{0x10}} {{1e3}} {{'a'}} {{1+2i}}", "1000 15 16 1000 97 (1+2i)")]
    public void The_lexer_splits_an_action(string template, string expected) => Assert.Equal(expected, Render(template));

    // confd.md §7.1, §7.2: a fault is reported with its line when the parser reaches it.
    [Theory]
    [InlineData("{{\"abc}}", "template: t:1: unterminated quoted string")]
    [InlineData("{{$x : 1}}", "template: t:1: undefined variable \"$x\"")]
    [InlineData("\n{{nope}}", "template: t:2: function \"nope\" not defined")]
    [InlineData("{{if true}}a", "template: t:1: unexpected EOF")]
    [InlineData("{{with \"\"}}a{{else with \"x\"}}b{{end}}", "template: t:1: unexpected <with> in else")]
    [InlineData("{{1 | 2}}", "template: t:1: non executable command in pipeline stage 2")]
    [InlineData("{{break}}", "template: t:1: {{break}} outside {{range}}")]
    [InlineData("{{define \"T\"}}a{{end}}{{define \"T\"}}b{{end}}", "template: t:1: template: multiple definition of template \"T\"")]
    [InlineData("{{define \"T\"}}a b{{end}}{{define \"T\"}}c d{{end}}", "template: t:1: template: multiple definition of template \"T\"")]
    [InlineData("{{\u0001}}", "template: t:1: unrecognized character in action: U+0001")]
    [InlineData("{{1_}}", "template: t:1: illegal number syntax: \"1_\"")]
    [InlineData("{{99999999999999999999}}", "template: t:1: integer overflow: \"99999999999999999999\"")]
    [InlineData("{{if $x := 1}}{{end}}{{$x}}", "template: t:1: undefined variable \"$x\"")]
    [InlineData("{{if true}}{{$x := 1}}{{end}}{{$x}}", "template: t:1: undefined variable \"$x\"")]
    [InlineData("{{with $x := 1}}{{else}}{{$y := 1}}{{end}}{{$y}}", "template: t:1: undefined variable \"$y\"")]
    [InlineData("{{range $x := seq 1 2}}{{end}}{{$x}}", "template: t:1: undefined variable \"$x\"")]
    public void The_parser_names_the_fault_and_its_line(string template, string expected) =>
        Assert.Equal(expected, Assert.Throws<TemplateException>(() => Render(template)).Message);

    [Fact]
    public void A_long_word_is_cut_to_ten_runes_in_a_message() => Assert.Equal(
        GoText.FromUtf16("\"éééééééééé\"..."), new Token(TokenKind.String, 0, GoText.FromUtf16(new string('é', 11)), 1).ToString());

    // confd.md §7.3 to §7.5.
    [Theory]
    [InlineData("{{.}} {{.a.b}} {{print .}}", "<no value> <no value> <nil>")]
    [InlineData("{{with \"x\"}}{{$}}{{.}}{{end}}", "<no value>x")]
    [InlineData("{{$n := 0}}{{range seq 1 4}}{{$n = add $n .}}{{end}}{{$n}}", "10")]
    [InlineData("{{range $i, $v := split \"a,b\" \",\"}}{{$i}}{{$v}}{{end}}", "0a1b")]
    [InlineData("{{range seq 1 9}}{{if eq . 3}}{{continue}}{{end}}{{if eq . 5}}{{break}}{{end}}{{.}}{{end}}", "124")]
    [InlineData("{{range seq 1 2}}{{range seq 1 3}}{{if eq . 2}}{{break}}{{end}}{{.}}{{end}}|{{end}}", "1|1|")]
    [InlineData("{{range seq 1 2}}{{range seq 1 3}}{{if eq . 2}}{{continue}}{{end}}{{.}}{{end}}|{{end}}", "13|13|")]
    [InlineData("{{range seq 1 3}}{{.}}{{range seq 1 0}}{{else}}{{break}}{{end}}|{{end}}", "1|2|3|")]
    [InlineData("{{range seq 1 3}}{{.}}{{range seq 1 0}}{{else}}{{continue}}{{end}}|{{end}}", "123")]
    [InlineData("{{range (json \"{}\").x}}a{{else}}b{{end}}", "b")]
    [InlineData("{{$x := 1}}{{if true}}{{$x := 2}}{{$x}}{{end}}{{$x}}{{range seq 5 6}}{{$x := .}}{{$x}}{{end}}{{$x}}", "21561")]
    [InlineData("{{$x := 1}}{{with 2}}{{$x = .}}{{end}}{{$x}}", "2")]
    [InlineData("{{range $i, $v := seq 5 6}}{{range $i, $w := seq 7 7}}{{$i}}{{$w}}{{end}}{{$i}}{{$v}} {{end}}", "0705 0716 ")]
    [InlineData("{{if false}}a{{else if true}}b{{else}}c{{end}}{{with 0}}a{{else}}{{.}}{{end}}", "b<no value>")]
    [InlineData("{{with 1}}{{template \"T\" 5}}{{.}}{{$}}{{end}}{{define \"T\"}}{{$x := 7}}{{$}}{{end}}", "51<no value>")]
    [InlineData("{{template \"T\" 5}}{{define \"T\"}}({{.}}){{end}}", "(5)")]
    [InlineData("{{range $k, $v := map \"b\" 1 \"a\" 2}}{{$k}}{{$v}}{{end}}", "a2b1")]
    public void The_evaluator_restores_dot_and_variables(string template, string expected) => Assert.Equal(expected, Render(template));

    // confd.md §7.6: the column counts bytes. The column of a chain like $d.a is that of its first field.
    [Theory]
    [InlineData("é{{split \"a\"}}", "template: t:1:4: executing \"t\" at <split>: wrong number of args for split: want 2 got 1")]
    [InlineData("{{toUpper 5}}", "template: t:1:10: executing \"t\" at <5>: expected string; found 5")]
    [InlineData("{{$d := json \"{\\\"a\\\":1}\"}}{{add $d.a 1}}", "template: t:1:34: executing \"t\" at <$d.a>: wrong type for value; expected int; got float64")]
    [InlineData("{{template \"T\"}}{{toUpper 5}}{{define \"T\"}}{{end}}", "template: t:1:26: executing \"t\" at <5>: expected string; found 5")]
    [InlineData("{{template \"T\"}}{{define \"T\"}}{{template \"U\"}}{{toUpper 5}}{{end}}{{define \"U\"}}{{end}}", "template: t:1:56: executing \"T\" at <5>: expected string; found 5")]
    [InlineData("{{range 3}}{{end}}", "template: t:1:8: executing \"t\" at <3>: range can't iterate over 3")]
    [InlineData("{{template \"T\"}}{{define \"T\"}}{{template \"T\"}}{{end}}", "template: t:1:41: executing \"T\" at <{{template \"T\"}}>: exceeded maximum template depth (100000)")]
    public void An_error_points_at_the_node_visited_last(string template, string expected) =>
        Assert.Equal(expected, Assert.Throws<TemplateException>(() => Render(template)).Message);

    // No template may crash the process, so deep nesting of any kind is refused.
    [Theory]
    [InlineData("{{", "(", "1", ")", "}}")]
    [InlineData("", "{{if true}}", "x", "{{end}}", "")]
    public void Deep_nesting_is_an_error(string before, string open, string middle, string close, string after)
    {
        string template = before + string.Concat(Enumerable.Repeat(open, 50000)) + middle + string.Concat(Enumerable.Repeat(close, 50000)) + after;

        Assert.Contains("nested deeper", Assert.Throws<TemplateException>(() => Render(template)).Message, StringComparison.Ordinal);
    }

    // confd.md §7.8.
    [Theory]
    [InlineData("{{printf \"%5d|%-5d|%05d|%+d|%x|%#x|%o\" 42 42 42 42 255 255 8}}", "   42|42   |00042|+42|ff|0xff|10")]
    [InlineData("{{printf \"%.2f|%6.0f|%e|%g|%.3g\" 3.14159 2.5 314.159 1e21 1234.567}}", "3.14|     2|3.141590e+02|1e+21|1.23e+03")]
    [InlineData("{{printf \"%d\" \"x\"}} {{printf \"%d\"}} {{printf \"a\" 1}} {{printf \"%\"}}", "%!d(string=x) %!d(MISSING) a%!(EXTRA int=1) %!(NOVERB)")]
    [InlineData("{{printf \"%[2]s %[1]s\" \"a\" \"b\"}}", "b a")]
    [InlineData("{{printf \"%q %v %05s\" (split \"a,b\" \",\") 1000000.0 \"ab\"}}", "[\"a\" \"b\"] 1e+06 000ab")]
    public void Printf_formats_as_in_Go(string template, string expected) => Assert.Equal(expected, Render(template));

    [Theory]
    [InlineData("{{printf \"%x %X %b %o %c %U %q\" 255 255 5 8 233 233 233}}", "ff FF 101 10 é U+00E9 'é'")]
    [InlineData("{{printf \"%x %X % x %#x\" \"hi\" \"hi\" \"hi\" \"hi\"}}", "6869 6869 68 69 0x6869")]
    [InlineData("{{printf \"%q %#q %+q\" \"é`\" \"a\" \"é\"}}", "\"é`\" `a` \"\\u00e9\"")]
    [InlineData("{{printf \"%x %b\" 1.5 1.0}}", "0x1.8p+00 4503599627370496p-52")]
    [InlineData("{{printf \"%t %v %T %T\" true nil 1 \"a\"}}", "true <nil> int string")]
    [InlineData("{{println 1 \"a\"}}{{print 1 2 \"a\" \"b\" 3}}", "1 a\n1 2ab3")]
    [InlineData("{{0x1p4}} {{0b101}} {{`a\\`}}", "16 5 a\\")]
    [InlineData("{{block \"T\" 5}}<{{.}}>{{end}}{{template \"T\" 6}}", "<5><6>")]
    public void Values_are_printed_in_every_format_of_Go(string template, string expected) => Assert.Equal(expected, Render(template));

    // Go 1.22 and 1.23 added these.
    [Theory]
    [InlineData("{{range 3}}{{.}}{{end}} {{range $i := 9}}{{$i}}{{if eq $i 1}}{{break}}{{end}}{{end}}", "012 01")]
    [InlineData("{{range 0}}a{{else}}b{{end}}{{range -1}}a{{else}}b{{end}}", "bb")]
    [InlineData("{{with 0}}a{{else with ``}}b{{else with `x`}}{{.}}{{else}}c{{end}}", "x")]
    [InlineData("{{with 0}}a{{else with 0}}b{{else}}c{{end}}", "c")]
    public void Range_counts_and_with_has_a_chain(string template, string expected) =>
        Assert.Equal(expected, Render(template, GoVersion.OfFork));

    [Theory]
    [InlineData("{{if 0}}a{{else with 1}}b{{end}}", "unexpected <with> in input")]
    [InlineData("{{range $i, $e := 3}}{{end}}", "can't use 3 to iterate over more than one variable")]
    public void The_later_forms_have_the_errors_of_Go(string template, string error) =>
        Assert.EndsWith(
            error, Assert.Throws<TemplateException>(() => Render(template, GoVersion.OfFork)).Message, StringComparison.Ordinal);

    private static string Render(string template, GoVersion version = GoVersion.OfUpstream)
    {
        var functions = FunctionSet.Create(Coreutil.Confd.Functions.KeyMap.Create([], "/"), new HostView(_ => null, TimeProvider.System));
        var parsed = Template.Parse("t", Encoding.UTF8.GetBytes(template), functions, version: version);
        return Encoding.UTF8.GetString(parsed.Execute(Value.Missing));
    }
}
