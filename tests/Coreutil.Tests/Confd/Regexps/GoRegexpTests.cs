using Coreutil.Confd.Functions;
using Coreutil.Confd.Regexps;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Tests.Confd.Regexps;

// The results and messages are those of the regexp package of Go 1.25.
public sealed class GoRegexpTests
{
    [Theory]
    [InlineData("^[[:digit:]]+$", "123", "123")]
    [InlineData("[[:^alpha:]x]+", "ab1x-c", "1x-")]
    [InlineData(@"^\d+$", "123\n", null)]
    [InlineData(@"(?m)^\d+$", "a\n123\n", "123")]
    [InlineData(@"\w+|\d|\s", "é٣\u00a0\v", null)]
    [InlineData(@"\bb\B.", "abcébd", "bd")]
    [InlineData(@"^a\_b$", "a_b", "a_b")]
    [InlineData(@"\Qa.*\E+", "abc a.**", "a.**")]
    [InlineData(@"\x41\x{1F600}\101\0", "A😀A\0", "A😀A\0")]
    [InlineData("^.$", "😀", "😀")]
    [InlineData("a.b|(?s:c.d)", "a\nb c\nd", "c\nd")]
    [InlineData(@"\p{Lu}\pL\PL\p{^N}", "aÉé1-", "Éé1-")]
    [InlineData("(?i)k+(?-i)s", "kS kK\u212as", "kK\u212as")]
    [InlineData(@"(?i)[^k]|\W", "kK\u212a", null)]
    [InlineData("[]a-]+", "b]-a", "]-a")]
    [InlineData("[a-z-[b]]", "b]", "b]")]
    [InlineData("a{,2}|b{02}", "aa bb b{02}", "b{02}")]
    [InlineData("a{2,3}", "a aaaa", "aaa")]
    [InlineData("a{2,}?", "aaaa", "aa")]
    [InlineData("(?U)a+b+?", "aabb", "aabb")]
    [InlineData("a|ab", "ab", "a")]
    [InlineData("(|a)*", "aa", "")]
    public void The_leftmost_match_with_the_highest_priority_is_found(string pattern, string text, string? match) =>
        Assert.Equal(match, Compile(pattern).Find(GoText.FromUtf16(text)) is { } found ? GoText.ToUtf16(found) : null);

    [Theory]
    [InlineData("[^[:alnum:]]", "a-b.c", "_", "a_b_c")]
    [InlineData("a*", "baaac", "X", "XbXcX")]
    [InlineData("", "é😀", "-", "-é-😀-")]
    [InlineData("^a", "aaa", "X", "Xaa")]
    [InlineData(@"(?P<h>[a-z]+):(\d+)", "web:80", "${h} $1 $2", "web web 80")]
    [InlineData("(?<n>a)|(?<n>b)", "ab", "[$n]", "[a][b]")]
    [InlineData("(a)(x)?", "a", "$1x|${1}x|$2|$3|$01", "|ax|||")]
    [InlineData("a", "a", "$$0 $& $ ${0 $", "$0 $& $ ${0 $")]
    [InlineData("(a|b)*", "ab", "$1", "b")]
    public void Each_match_is_replaced_with_its_groups(string pattern, string text, string replacement, string expected) =>
        Assert.Equal(expected, GoText.ToUtf16(Compile(pattern).ReplaceAll(GoText.FromUtf16(text), replacement)));

    [Fact]
    public void Bytes_that_are_no_UTF8_stay_unchanged() => Assert.Equal("\u00ffb\u00c3", Compile("a").ReplaceAll("\u00ffa\u00c3", "b"));

    [Theory]
    [InlineData("(a", "missing closing ): `(a`")]
    [InlineData("a)", "unexpected ): `a)`")]
    [InlineData("x[a", "missing closing ]: `[a`")]
    [InlineData("[z-a]", "invalid character class range: `z-a`")]
    [InlineData("[[:nope:]]", "invalid character class range: `[:nope:]`")]
    [InlineData("*a", "missing argument to repetition operator: `*`")]
    [InlineData("a*+", "invalid nested repetition operator: `*+`")]
    [InlineData("a{1001}", "invalid repeat count: `{1001}`")]
    [InlineData("a{2,1}", "invalid repeat count: `{2,1}`")]
    [InlineData(@"(a)\1", @"invalid escape sequence: `\1`")]
    [InlineData(@"a\Z", @"invalid escape sequence: `\Z`")]
    [InlineData(@"a\", "trailing backslash at end of expression: ``")]
    [InlineData("(?=a)", "invalid or unsupported Perl syntax: `(?=`")]
    [InlineData("(?P<a b>c)", "invalid named capture: `(?P<a b>`")]
    public void A_mistake_is_named_with_its_part(string pattern, string complaint) =>
        Assert.Equal($"error parsing regexp: {complaint}", Refusal(pattern));

    [Fact]
    public void A_script_of_Unicode_is_refused_with_advice() =>
        Assert.Contains("write a script as a range", Refusal(@"\p{Greek}"), StringComparison.Ordinal);

    [Fact]
    public void The_size_and_the_depth_of_an_expression_are_limited()
    {
        Assert.Contains("expression too large", Refusal("(((?:){1000}){1000}){1000}"), StringComparison.Ordinal);
        Assert.Contains("expression too large", Refusal(new string('a', 100_001)), StringComparison.Ordinal);
        Assert.Contains("expression nests too deeply", Refusal(new string('(', 1001)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("(a*)*b")]
    [InlineData("(a|aa)+$b")]
    [InlineData("a")]
    public void Ten_times_the_text_takes_ten_times_the_steps(string pattern)
    {
        long Steps(int length)
        {
            long steps = 0;
            new GoRegexp(pattern, done => steps += done).ReplaceAll(new string('a', length), "$0");
            return steps;
        }

        Assert.InRange(Steps(3000), 3000, 11 * Steps(300));
    }

    [Fact]
    public void All_calls_of_a_rendering_share_the_limit_of_steps()
    {
        var match = new RegexpFunctions(mostSteps: 1500).All.First();
        Value[] arguments = [Value.Of("b"), Value.Of(new string('a', 1000))];

        Assert.Equal(false, match.Body(arguments).Data);
        var refusal = Assert.Throws<FunctionException>(() => match.Body(arguments));
        Assert.EndsWith("more than 1500 steps", refusal.Message, StringComparison.Ordinal);
    }

    private static GoRegexp Compile(string pattern) => new(GoText.FromUtf16(pattern), _ => { });

    private static string Refusal(string pattern) => Assert.Throws<FunctionException>(() => Compile(pattern)).Message;
}
