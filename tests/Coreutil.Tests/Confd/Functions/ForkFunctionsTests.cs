using System.Text;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Templates;

namespace Coreutil.Tests.Confd.Functions;

// The results are those of abtreece/confd of April 2026.
public sealed class ForkFunctionsTests
{
    [Theory]
    [InlineData("{{empty ``}} {{empty 0}} {{empty .}} {{empty list}} {{empty `0`}}", "true true true true false")]
    [InlineData("{{true | ternary `a` `b`}} {{ternary 1 2 false}}", "a 2")]
    [InlineData("{{coalesce `` 0 nil `x` `y`}} {{coalesce ``}}", "x <no value>")]
    [InlineData("{{(fromJson `{\"a\":[1,2]}`).a}} {{fromJson `1.5`}} {{fromJson `null`}}", "[1 2] 1.5 <no value>")]
    [InlineData("a:{{nindent 2 \"b\\n\\nc\"}}|{{nindent 2 ``}}|{{nindent -1 `d`}}", "a:\n  b\n  \n  c|\n|\nd")]
    [InlineData("{{squote `it's`}} {{repeat 3 `ab`}}{{repeat -1 `c`}} {{nospace \" a\\tb\\u00a0c\\n\"}}", "'it''s' ababab abc")]
    [InlineData("{{snakecase `myXMLName 2go`}} {{kebabcase `a__BigÉtat`}}", "my_xml_name_2go a-big-état")]
    [InlineData("{{camelcase `MAX_open-été`}}", "maxOpenÉté")]
    [InlineData("{{sha256sum `abc`}}", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad")]
    [InlineData("{{$m := dict `b` 1 `a` nil}}{{join (keys $m) `+`}} {{values $m}}", "a+b [<nil> 1]")]
    [InlineData("{{hasKey (dict `a` nil) `a`}} {{hasKey dict `a`}}", "true false")]
    [InlineData("{{pluck `a` (dict `a` 1) (dict `b` 2) (dict `a` 3)}} {{append (list 1 `x`) 2}}", "[1 3] [1 x 2]")]
    [InlineData("{{lookupIfaceIPV4 `lo`}}|{{lookupIfaceIPV4 `none`}}|{{lookupIfaceIPV6 `none`}}", "127.0.0.1||")]
    public void An_added_function_has_its_result_in_both_forms(string template, string expected)
    {
        Assert.Equal(expected, Render(template, isForkForm: true));
        Assert.Equal(expected, Render(template, isForkForm: false));
    }

    [Theory]
    [InlineData("{{toJson .}} {{toJson list}} {{toJson (gets `/none`)}} {{toJson (pluck `a`)}}", "null [] null null")]
    [InlineData("{{toJson (gets `/a`)}} {{toJson (list 1 2.5 1e-7 1e21 true)}}", """[{"Key":"/a","Value":"1"}] [1,2.5,1e-7,1e+21,true]""")]
    [InlineData("""{{toJson "<é&\"\b\x01\xff\u2028"}}""", """ "\u003cé\u0026\"\b\u0001\ufffd\u2028" """)]
    [InlineData("{{toJson (datetime.UTC.Truncate 9223372036854775807)}}", "\"1754-08-30T22:43:41.128654842Z\"")]
    [InlineData("{{toPrettyJson (dict `b` (list 1 dict) `a` list)}}", "{\n  \"a\": [],\n  \"b\": [\n    1,\n    {}\n  ]\n}")]
    public void JSON_is_written_as_in_Go(string template, string expected) => Assert.Equal(expected.Trim(), Render(template));

    [Theory]
    [InlineData("{{seq 3 1}} {{seq 1 2}}", "[] [1 2]", "[3 2 1] [1 2]")]
    [InlineData("{{indent 1 \"a\\n\\nb\\n\"}}", " a\n\n b\n", " a\n \n b\n ")]
    [InlineData("{{$l := split `a,b` `,`}}{{reverse $l}} {{$l}}", "[b a] [b a]", "[b a] [a b]")]
    [InlineData("{{reverse (sortKVByLength (gets `/*`))}}", "[{/bb 2} {/a 1}]", "[{/bb 2} {/a 1}]")]
    public void A_changed_function_has_the_forks_result_only_in_its_form(string template, string usual, string inForkForm)
    {
        Assert.Equal(usual, Render(template, isForkForm: false));
        Assert.Equal(inForkForm, Render(template, isForkForm: true));
    }

    [Fact]
    public void The_host_name_is_that_of_the_kernel() =>
        Assert.Equal(File.ReadAllText("/proc/sys/kernel/hostname"), Render("{{hostname}}\n"));

    [Fact]
    public void Two_appends_to_one_list_do_not_change_each_other() => Assert.Equal(
        "[1 2 3] [1 2 3 a] [1 2 3 b]",
        Render("{{$l := append (list 1 2) 3}}{{$a := append $l `a`}}{{$b := append $l `b`}}{{$l}} {{$a}} {{$b}}"));

    [Fact]
    public void A_loop_of_appends_takes_linear_steps() =>
        Assert.Equal("5000", Render("{{$l := list}}{{range 5000}}{{$l = append $l .}}{{end}}{{len $l}}", mostSteps: 50_000));

    [Theory]
    [InlineData("{{repeat 9223372036854775807 `ab`}}", "text of more than")]
    [InlineData("{{nindent 1000000 (repeat 100 \"\\n\")}}", "text of more than")]
    [InlineData("{{$l := list}}{{range 1001}}{{$l = list $l}}{{end}}{{toJson $l}}", "nested deeper than 1000 levels")]
    [InlineData("{{$l := 1}}{{range 1001}}{{$l = list $l}}{{end}}{{toYAML $l}}", "nested deeper than 1000 levels")]
    [InlineData("{{$m := 1}}{{range 1001}}{{$m = dict `a` $m}}{{end}}{{toYAML $m}}", "nested deeper than 1000 levels")]
    [InlineData("{{toJson 1i}}", "json: unsupported type: complex128")]
    [InlineData("{{fromJson `{`}}", "unexpected end of JSON input")]
    public void A_call_that_cannot_succeed_names_the_cause(string template, string complaint) =>
        Assert.Contains(complaint, Assert.Throws<TemplateException>(() => Render(template)).Message, StringComparison.Ordinal);

    private static string Render(string template, bool isForkForm = false, long mostSteps = Limits.MostSteps)
    {
        var keys = KeyMap.Create([new("/a", "1"), new("/bb", "2")], "/");
        var functions = FunctionSet.Create(keys, new HostView(_ => null, TimeProvider.System), isForkForm);
        var parsed = Template.Parse("t", Encoding.UTF8.GetBytes(template), functions, version: GoVersion.OfFork);
        return Encoding.UTF8.GetString(parsed.Execute(Value.Missing, mostSteps));
    }
}
