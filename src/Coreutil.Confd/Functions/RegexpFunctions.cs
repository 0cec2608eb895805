using Coreutil.Confd.Regexps;
using Coreutil.Confd.Templates;
using static Coreutil.Confd.Functions.FunctionSet;

namespace Coreutil.Confd.Functions;

/// <summary>The functions with regular expressions, for one rendering. All their calls share one limit of steps.</summary>
internal sealed class RegexpFunctions(long mostSteps = Limits.MostRegexpSteps)
{
    private const int MostKept = 16;

    private readonly Dictionary<string, GoRegexp> _compiled = new(StringComparer.Ordinal);
    private long _steps;

    public IEnumerable<TemplateFunction> All => Functions.Select(function => function with { Check = CheckPattern });

    private IEnumerable<TemplateFunction> Functions =>
    [
        Define("regexMatch", [GoTypes.String, GoTypes.String], values => Compile(values[0]).Find(Text(values[1])) is not null),
        Define("regexFind", [GoTypes.String, GoTypes.String], values => Compile(values[0]).Find(Text(values[1])) ?? ""),
        Define("regexReplaceAll", [GoTypes.String, GoTypes.String, GoTypes.String], values =>
            Compile(values[0]).ReplaceAll(Text(values[1]), Text(values[2]))),
    ];

    private void CheckPattern(string? pattern)
    {
        if (pattern is not null)
        {
            _ = Compile(Value.Of(pattern));
        }
    }

    /// <summary>Keeps the latest expressions, because a loop uses the same ones in each round.</summary>
    private GoRegexp Compile(Value pattern)
    {
        if (_compiled.TryGetValue(Text(pattern), out var known))
        {
            return known;
        }

        if (_compiled.Count == MostKept)
        {
            _compiled.Clear();
        }

        return _compiled[Text(pattern)] = new GoRegexp(Text(pattern), Charge);
    }

    private void Charge(long steps)
    {
        _steps += steps;
        if (_steps > mostSteps)
        {
            throw new FunctionException($"the regular expressions of the template took more than {mostSteps} steps");
        }
    }
}
