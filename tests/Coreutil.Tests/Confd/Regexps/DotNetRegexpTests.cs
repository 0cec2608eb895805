using System.Text;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Templates;

namespace Coreutil.Tests.Confd.Regexps;

public sealed class DotNetRegexpTests
{
    private readonly List<string> _warnings = [];

    // The results are those of coreutil 0.2.0.
    [Theory]
    [InlineData(@"regexMatch `b\Z` `ab`", "true")]
    [InlineData(@"regexMatch `\u00e9` `é`", "true")]
    [InlineData(@"regexMatch `\e\cA[\b]` ""\x1b\x01\b""", "true")]
    [InlineData(@"regexFind `\p{IsGreek}` `aβ`", "β")]
    [InlineData("regexFind `(?x) a b # c` `ab`", "ab")]
    [InlineData("regexFind `(?n)(a)(?#c)b` `ab`", "ab")]
    [InlineData("regexMatch `a{1001}` `a`", "false")]
    [InlineData("regexReplaceAll `(?'n'b)` `abc` `[${n}]`", "a[b]c")]
    [InlineData(@"regexReplaceAll `(é)\Z` `aé` `$&|$1x|$_|$+|$$1|$$$1|$`", "aé|éx|aé|é|$1|$é|$")]
    public void A_pattern_that_only_dotnet_knows_works_with_a_warning(string call, string result)
    {
        Assert.Equal(result, Render(call));
        Assert.Contains("follows the rules of .NET", Assert.Single(_warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(@"regexMatch `\w` `é`", "false", 0)]
    [InlineData("regexReplaceAll `(b)` `ab` `$&`", "a$&", 1)]
    [InlineData("regexReplaceAll `(b)` `ab` `$1x`", "a", 1)]
    [InlineData("regexReplaceAll `(b)` `ab` `${1}x$$&$1$$x`", "abx$&b$x", 0)]
    public void A_pattern_that_both_know_has_the_meaning_of_Go(string call, string result, int warnings) =>
        Assert.Equal((result, warnings), (Render(call), _warnings.Count));

    [Theory]
    [InlineData("regexMatch `(a` `a`", "missing closing )")]
    [InlineData("regexMatch `(?=a)` `a`", "unsupported Perl syntax")]
    [InlineData(@"regexMatch `[[:digit:]]\Z` `1`", "invalid escape sequence")]
    [InlineData(@"regexReplaceAll `a\Z` `a` `$99999999999`", "error parsing the replacement")]
    [InlineData(@"regexReplaceAll `\Z` (repeat 1000000 `a`) (repeat 5000 `$_`)", "text of more than")]
    public void A_call_that_cannot_work_fails_with_its_reason(string call, string reason) =>
        Assert.Contains(reason, Assert.Throws<TemplateException>(() => Render(call)).Message, StringComparison.Ordinal);

    private string Render(string call)
    {
        var functions = FunctionSet.Create(KeyMap.Create([], "/"), new HostView(_ => null, TimeProvider.System), warn: _warnings.Add);
        return Encoding.UTF8.GetString(Template.Parse("t", Encoding.UTF8.GetBytes("{{" + call + "}}"), functions).Execute(Value.Missing));
    }
}
