using System.Text.RegularExpressions;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Regexps;

/// <summary>
/// A regular expression with the syntax and the results of .NET, which templates for coreutil 0.1.0 and 0.2.0 may use. The engine does not
/// count its steps, so they are estimated, and each search has a timeout.
/// </summary>
internal sealed partial class DotNetRegexp : IRegexp
{
    private const int StepsOfCompiling = 20_000;
    private const int TimeoutSeconds = 10;
    private const RegexOptions Options = RegexOptions.CultureInvariant | RegexOptions.NonBacktracking;

    private readonly Regex _regex;
    private readonly Action<long> _charge;

    private DotNetRegexp(Regex regex, Action<long> charge) => (_regex, _charge) = (regex, charge);

    /// <summary>Returns null for an invalid pattern, and for one with a class such as <c>[:digit:]</c>, which .NET misreads.</summary>
    public static DotNetRegexp? TryCreate(string pattern, Action<long> charge)
    {
        if (pattern.Length > RegexpCompiler.MostNodes || PosixClass().IsMatch(pattern))
        {
            return null;
        }

        charge(StepsOfCompiling + pattern.Length);
        try
        {
            return new(new Regex(GoText.ToUtf16(pattern), Options, TimeSpan.FromSeconds(TimeoutSeconds)), charge);
        }
        catch (Exception invalid) when (invalid is ArgumentException or NotSupportedException)
        {
            return null;
        }
    }

    public string? Find(string text)
    {
        var match = Search(text, wide => _regex.Match(wide));
        return match.Success ? GoText.FromUtf16(match.Value) : null;
    }

    public string ReplaceAll(string text, string replacement)
    {
        string wideReplacement = GoText.ToUtf16(replacement);
        string[] parts = [.. ReplacementPart().Matches(wideReplacement).Select(part => part.Value)];
        long length = 0;
        return GoText.FromUtf16(Search(text, wide => _regex.Replace(wide, Expand)));

        // Each reference can be as long as the text, so the limit is checked after each one.
        string Expand(Match match) => string.Concat(parts.Select(part =>
        {
            string expanded = match.Result(part);
            _charge(part.Length);
            length += expanded.Length;
            Limits.CheckText(length);
            return expanded;
        }));
    }

    private T Search<T>(string text, Func<string, T> search)
    {
        _charge(text.Length);
        try
        {
            return search(GoText.ToUtf16(text));
        }
        catch (RegexMatchTimeoutException timeout)
        {
            throw new FunctionException($"the regular expression took more than {TimeoutSeconds} seconds: simplify it", timeout);
        }
        catch (RegexParseException invalid)
        {
            throw new FunctionException($"error parsing the replacement: {GoText.FromUtf16(invalid.Message)}", invalid);
        }
    }

    [GeneratedRegex(@"\[:\^?[a-z]+:\]")]
    private static partial Regex PosixClass();

    /// <summary>A text with at most one reference to the match.</summary>
    [GeneratedRegex(@"\$\$?[^$]*|[^$]+")]
    private static partial Regex ReplacementPart();
}
