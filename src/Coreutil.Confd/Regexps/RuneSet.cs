using System.Globalization;
using System.Text;

namespace Coreutil.Confd.Regexps;

/// <summary>The code points that a literal or a class accepts.</summary>
/// <param name="Contains">Tests a code point.</param>
/// <param name="Cost">The number of ranges that a test may look at.</param>
internal sealed record RuneSet(Func<int, bool> Contains, int Cost = 1)
{
    /// <summary>The short names of the members of <see cref="UnicodeCategory"/>, in their order.</summary>
    private const string Categories = "Lu Ll Lt Lm Lo Mn Mc Me Nd Nl No Zs Zl Zp Cc Cf Cs Co Pc Pd Ps Pe Pi Pf Po Sm Sc Sk So Cn";

    private const int LastCasedRune = 0x1E943;

    private static readonly Lazy<Dictionary<int, int[]>> _cases = new(FindCases);

    public static RuneSet Any { get; } = new(_ => true);

    public static RuneSet Word { get; } = Ranges("09AZaz__");

    public static RuneSet Range(int low, int high) => new(rune => rune >= low && rune <= high);

    public static RuneSet Union(RuneSet[] sets) => new(rune => AnyContains(sets, rune), sets.Sum(set => set.Cost));

    /// <summary>Returns the class of <c>\d</c>, <c>\s</c> or <c>\w</c>. In Go they contain only ASCII.</summary>
    public static RuneSet? Perl(char letter) => letter switch
    {
        'd' => Ranges("09"),
        's' => Ranges("\t\n\f\r  "),
        'w' => Word,
        _ => null,
    };

    /// <summary>Returns the class of <c>[:name:]</c>.</summary>
    public static RuneSet? Posix(string name) => name switch
    {
        "alnum" => Ranges("09AZaz"),
        "alpha" => Ranges("AZaz"),
        "ascii" => Ranges("\0\u007f"),
        "blank" => Ranges("\t\t  "),
        "cntrl" => Ranges("\0\u001f\u007f\u007f"),
        "digit" => Ranges("09"),
        "graph" => Ranges("!~"),
        "lower" => Ranges("az"),
        "print" => Ranges(" ~"),
        "punct" => Ranges("!/:@[`{~"),
        "space" => Ranges("\t\r  "),
        "upper" => Ranges("AZ"),
        "word" => Word,
        "xdigit" => Ranges("09AFaf"),
        _ => null,
    };

    /// <summary>Returns the class of <c>\p{name}</c>. The framework has the categories of Unicode, but not its scripts.</summary>
    public static RuneSet? Unicode(string name) => name.ToUpperInvariant() switch
    {
        "ANY" => Any,
        "ASCII" => Posix("ascii"),
        { Length: 1 or 2 } => Category(name),
        _ => null,
    };

    public RuneSet Negated() => this with { Contains = rune => !Contains(rune) };

    /// <summary>Also accepts the other cases of each member.</summary>
    public RuneSet InAnyCase() => this with
    {
        Contains = rune => _cases.Value.TryGetValue(rune, out int[]? cases) ? Array.Exists(cases, Contains.Invoke) : Contains(rune),
    };

    /// <param name="bounds">The first and the last character of each range.</param>
    private static RuneSet Ranges(string bounds) => Union([.. bounds.Chunk(2).Select(pair => Range(pair[0], pair[1]))]);

    private static bool AnyContains(RuneSet[] sets, int rune)
    {
        foreach (var set in sets)
        {
            if (set.Contains(rune))
            {
                return true;
            }
        }

        return false;
    }

    private static RuneSet? Category(string name)
    {
        bool[] isMember = [.. Categories.Split(' ').Select(category => category.StartsWith(name, StringComparison.OrdinalIgnoreCase))];
        return isMember.Contains(true) ? new RuneSet(rune => isMember[(int)CharUnicodeInfo.GetUnicodeCategory(rune)]) : null;
    }

    /// <summary>Returns all cases of each rune that has several. There can be more than two: k, K and the Kelvin sign.</summary>
    private static Dictionary<int, int[]> FindCases() => Enumerable.Range(0, LastCasedRune + 1)
        .Where(rune => Rune.IsValid(rune) && Folded(rune) != rune)
        .GroupBy(Folded, (folded, others) => (int[])[folded, .. others])
        .SelectMany(cases => cases.Select(rune => KeyValuePair.Create(rune, cases)))
        .ToDictionary();

    /// <summary>The invariant culture leaves out the long s, which Unicode folds to s.</summary>
    private static int Folded(int rune) => rune == 'ſ' ? 's' : Rune.ToLowerInvariant(Rune.ToUpperInvariant(new Rune(rune))).Value;
}
