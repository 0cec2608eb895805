using System.Text;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Templates;

namespace Coreutil.Tests.Confd.Regexps;

public sealed class RegexpFunctionsTests
{
    [Theory]
    [InlineData(@"regexMatch `\w` `é`", "false")]
    [InlineData("regexReplaceAll `(b)` `ab` `$&`", "a$&")]
    [InlineData("regexReplaceAll `(b)` `ab` `$1x`", "a")]
    [InlineData("regexReplaceAll `(b)` `ab` `${1}x$$&$1$$x`", "abx$&b$x")]
    public void A_pattern_and_its_replacement_have_the_meaning_of_Go(string call, string result) => Assert.Equal(result, Render(call));

    [Theory]
    [InlineData("regexMatch `(a` `a`", "missing closing )")]
    [InlineData("regexMatch `(?=a)` `a`", "unsupported Perl syntax")]
    [InlineData(@"regexMatch `b\Z` `ab`", "invalid escape sequence")]
    [InlineData(@"regexMatch `\u00e9` `é`", "invalid escape sequence")]
    [InlineData("regexFind `(?x) a b` `ab`", "unsupported Perl syntax")]
    [InlineData("regexMatch `a{1001}` `a`", "invalid repeat count")]
    public void A_pattern_that_Go_refuses_fails_with_its_error(string call, string reason) =>
        Assert.Contains(reason, Assert.Throws<TemplateException>(() => Render(call)).Message, StringComparison.Ordinal);

    private static string Render(string call)
    {
        var functions = FunctionSet.Create(KeyMap.Create([], "/"), new HostView(_ => null, TimeProvider.System));
        return Encoding.UTF8.GetString(Template.Parse("t", Encoding.UTF8.GetBytes("{{" + call + "}}"), functions).Execute(Value.Missing));
    }
}
