using System.Text.RegularExpressions;
using Coreutil.Confd.Regexps;
using Coreutil.Confd.Templates;
using static Coreutil.Confd.Functions.FunctionSet;

namespace Coreutil.Confd.Functions;

/// <summary>The functions with regular expressions, for one rendering. All their calls share one limit of steps.</summary>
internal sealed partial class RegexpFunctions(Action<string>? warn = null, long mostSteps = Limits.MostRegexpSteps)
{
    private const int MostKept = 16;

    private readonly Dictionary<string, IRegexp> _compiled = new(StringComparer.Ordinal);
    private long _steps;

    public IEnumerable<TemplateFunction> All => Functions.Select(function => function with { Check = CheckPattern });

    private IEnumerable<TemplateFunction> Functions =>
    [
        Define("regexMatch", [GoTypes.String, GoTypes.String], values => Compile(values[0]).Find(Text(values[1])) is not null),
        Define("regexFind", [GoTypes.String, GoTypes.String], values => Compile(values[0]).Find(Text(values[1])) ?? ""),
        Define("regexReplaceAll", [GoTypes.String, GoTypes.String, GoTypes.String], values =>
            ReplaceAll(Compile(values[0]), Text(values[1]), Text(values[2]))),
    ];

    private string ReplaceAll(IRegexp regexp, string text, string replacement)
    {
        if (regexp is GoRegexp && DotNetReference().IsMatch(replacement.Replace("$$", " ", StringComparison.Ordinal)))
        {
            warn?.Invoke("a replacement has a form such as $& or $1x, which inserts no match in Go's syntax: "
                + "write ${0} or ${1}x, or $$ for a dollar sign");
        }

        return regexp.ReplaceAll(text, replacement);
    }

    private void CheckPattern(string? pattern)
    {
        if (pattern is not null)
        {
            _ = Compile(Value.Of(pattern));
        }
    }

    /// <summary>Keeps the latest expressions, because a loop uses the same ones in each round.</summary>
    private IRegexp Compile(Value pattern)
    {
        if (_compiled.TryGetValue(Text(pattern), out var known))
        {
            return known;
        }

        if (_compiled.Count == MostKept)
        {
            _compiled.Clear();
        }

        return _compiled[Text(pattern)] = Parse(Text(pattern));
    }

    /// <summary>Go's meaning has priority. The warning leaves out the pattern, because it may come from a secret key.</summary>
    private IRegexp Parse(string pattern)
    {
        try
        {
            return new GoRegexp(pattern, Charge);
        }
        catch (FunctionException)
        {
            if (DotNetRegexp.TryCreate(pattern, Charge) is not { } regexp)
            {
                throw;
            }

            warn?.Invoke("a regular expression is invalid in Go's syntax, so it follows the rules of .NET: "
                + @"rewrite it for Go, for example \z for \Z and \x{e9} for \u00e9");
            return regexp;
        }
    }

    private void Charge(long steps)
    {
        _steps += steps;
        if (_steps > mostSteps)
        {
            throw new FunctionException($"the regular expressions of the template took more than {mostSteps} steps");
        }
    }

    [GeneratedRegex(@"\$(?:[&`'+]|_\b|[0-9]+[A-Za-z_])")]
    private static partial Regex DotNetReference();
}
