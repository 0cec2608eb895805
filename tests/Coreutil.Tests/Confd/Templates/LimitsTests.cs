using System.Text;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Templates;

namespace Coreutil.Tests.Confd.Templates;

// No template can crash the process, exhaust its memory or run forever.
public sealed class LimitsTests
{
    private const string Steps = "the template took more than 100000 steps";
    private const string Text = "text of more than 67108864 bytes";
    private const string DoubledMap = "{{$m := repeat 9999 `a`}}{{range seq 1 64}}{{$m = map `a` $m `b` $m}}{{end}}";
    private const int SmallMemory = 1 << 20;

    [Theory]
    [InlineData("{{range seq 1 9999}}{{range seq 1 9999}}{{end}}{{end}}")]
    [InlineData("{{$n := seq 1 9}}{{range $n}}{{range $n}}{{range $n}}{{range $n}}{{range $n}}{{range $n}}{{end}}{{end}}{{end}}{{end}}{{end}}{{end}}")]
    [InlineData("{{define \"T\"}}{{if lt . 60}}{{template \"T\" (add . 1)}}{{template \"T\" (add . 1)}}{{end}}{{end}}{{template \"T\" 0}}")]
    [InlineData("{{range seq 1 99}}{{$x := seq 1 9999}}{{end}}")]
    [InlineData("{{$s := printf \"%999999d\" 1}}{{$x := print $s $s}}{{$x = print $x $x}}")]
    public void The_number_of_steps_is_limited(string template) => Assert.EndsWith(": " + Steps, Refusal(template, 100_000), StringComparison.Ordinal);

    [Theory]
    [SlowTest]
    [InlineData("{{$s := printf \"%999999d\" 1}}{{range seq 1 99}}{{$s}}{{end}}", "text of more than 67108864 bytes")]
    [InlineData("{{$s := printf \"%999999d\" 1}}{{$x := replace $s \" \" $s -1}}", "error calling replace: " + Text)]
    [InlineData("{{$s := \"aa\"}}{{range seq 1 64}}{{$s = print $s $s}}{{end}}", "error calling print: " + Text)]
    [InlineData("{{$s := printf \"%999999d\" 1}}{{$x := join (split $s \"\") $s}}", "error calling join: " + Text)]
    [InlineData("{{$s := printf \"%999999d\" 1}}{{$x := indent 1000 (replace $s \" \" \"\\n\" -1)}}", "error calling indent: " + Text)]
    // Each map contains the previous map twice.
    [InlineData(DoubledMap + "{{$m}}", Text)]
    [InlineData(DoubledMap + "{{toJSON $m}}", "error calling toJSON: " + Text)]
    [InlineData(DoubledMap + "{{toYAML $m}}", "error calling toYAML: " + Text)]
    [InlineData("{{seq 0 10000000}}", "error calling seq: seq of more than 10000000 numbers")]
    [InlineData("{{$s := `x`}}{{range seq 1 27}}{{$s = printf `%s%s` $s $s}}{{end}}", "error calling printf: " + Text)]
    [InlineData("{{len (split (repeat 10000000 `a`) `a`)}}", "split of more than 10000000 parts")]
    [InlineData("{{$s := printf \"%999999d\" 1}}{{atoi (replace $s \" \" \"1\" -1) | len}}", "value out of range")] // in linear, not quadratic time
    public void The_memory_is_limited(string template, string refusal) => Assert.EndsWith(refusal, Refusal(template, Limits.MostSteps), StringComparison.Ordinal);

    [Theory]
    [InlineData("{{$l := list}}{{range seq 1 100}}{{$l = append $l (repeat 50000 `x`)}}{{end}}")]
    [InlineData("{{define `T`}}{{$s := repeat 50000 `x`}}{{if lt . 20}}{{template `T` (add . 1)}}{{end}}{{end}}{{template `T` 0}}")]
    public void Values_that_are_held_together_share_one_limit(string template) => Assert.EndsWith(
        "the values of the template take more than 1048576 bytes of memory",
        Assert.Throws<TemplateException>(() => Execute(template, Limits.MostSteps, mostHeld: SmallMemory)).Message,
        StringComparison.Ordinal);

    [Theory]
    [InlineData("{{len (seq 0 1000000)}}", "1000001")]
    [InlineData("{{len (repeat 65536 (repeat 1024 `x`))}}", "67108864")]
    public void Large_values_within_the_limits_render(string template, string text) =>
        Assert.Equal(text, Execute(template, Limits.MostSteps));

    [Fact]
    public void Values_that_are_dropped_or_shared_do_not_add_up()
    {
        const string Loop = "{{$s := repeat 100000 `x`}}{{$l := list}}{{range seq 1 50}}{{$l = append $l $s}}{{$t := print $s .}}{{end}}";

        Assert.Equal("50", Execute(Loop + "{{len $l}}", Limits.MostSteps, mostHeld: SmallMemory));
    }

    [Theory]
    [InlineData("ls `/s`")]
    [InlineData("lsdir `/s`")]
    [InlineData("gets `/s/*/k`")]
    [InlineData("getvs `/s/*/k`")]
    public void A_search_that_a_loop_repeats_takes_its_steps_once(string search) => Assert.Equal(
        new string(',', 999),
        Execute("{{range $i, $e := " + search + "}}{{if lt (add $i 1) (len (" + search + "))}},{{end}}{{end}}", 30_000, keys: 1000));

    [Fact]
    public void A_list_that_is_changed_in_place_leaves_other_results_of_its_search_alone() => Assert.Equal(
        "[2 1 0] [2] [0 1 2] [0 1 2]",
        Execute("{{$a := ls `/s`}}{{$b := slice $a 0 1}}{{$c := ls `/s`}}{{reverse $a}} {{$b}} {{$c}} {{ls `/s`}}", Limits.MostSteps, 3));

    // The same number of nested calls would exceed the limit.
    [Theory]
    [InlineData("{{range seq 1 100001}}{{template \"T\"}}{{end}}{{define \"T\"}}{{end}}")]
    [InlineData("{{range seq 1 100001}}{{include \"T\"}}{{end}}{{define \"T\"}}{{end}}")]
    public void Successive_calls_do_not_count_as_nested(string template) => Assert.Equal("", Execute(template, Limits.MostSteps));

    [Fact]
    public void A_very_long_number_is_parsed_at_once()
    {
        Assert.EndsWith("illegal number syntax: \"" + new string('9', 200_000) + "\"", Refusal("{{" + new string('9', 200_000) + "}}", Limits.MostSteps), StringComparison.Ordinal);
    }

    // Go prints a time with %d by its fields, not by its String method. The formatter must not call this method without end.
    [Fact]
    public void A_time_printed_as_a_number_does_not_recurse_forever() =>
        Assert.Equal("{128654842 55340232221 0}", Execute("{{printf \"%d\" (datetime.UTC.Truncate 9223372036854775807)}}", Limits.MostSteps));

    private static string Refusal(string template, long mostSteps) => Assert.Throws<TemplateException>(() => Execute(template, mostSteps)).Message;

    private static string Execute(string template, long mostSteps, int keys = 0, long mostHeld = Limits.MostHeld)
    {
        var pairs = Enumerable.Range(0, keys).Select(number => KeyValuePair.Create($"/s/{number}/k", "v"));
        var functions = FunctionSet.Create(KeyMap.Create(pairs, "/"), new HostView(_ => null, TimeProvider.System));
        var parsed = Template.Parse("t", Encoding.UTF8.GetBytes(template), functions);
        return Encoding.UTF8.GetString(parsed.Execute(Value.Missing, mostSteps, mostHeld));
    }
}
