using System.Collections.Immutable;
using System.Globalization;

namespace Coreutil.Raft;

/// <summary>
/// Where each term begins in a log. It outlasts the entries, so two members can compare their logs also below a snapshot.
/// </summary>
/// <param name="Starts">The first known entry of each term, oldest first. The terms before the first one are unknown.</param>
public sealed record TermHistory(ImmutableArray<LogPosition> Starts)
{
    /// <summary>The text of this many terms fits into a header of HTTP.</summary>
    private const int MostTerms = 256;

    public static TermHistory Empty { get; } = new([]);

    /// <summary>Reads the result of <see cref="ToString"/>. Any other text gives <see cref="Empty"/>.</summary>
    public static TermHistory Parse(string text)
    {
        var history = Empty;
        foreach (string start in text.Trim().Split(' '))
        {
            if (start.Split(':') is not [var termText, var indexText]
                || !ulong.TryParse(termText, CultureInfo.InvariantCulture, out ulong term)
                || !ulong.TryParse(indexText, CultureInfo.InvariantCulture, out ulong index))
            {
                return Empty;
            }

            history = history.With(new(term, index));
        }

        return history;
    }

    public override string ToString() => string.Join(' ', Starts.Select(start => $"{start.Term}:{start.Index}"));

    internal TermHistory With(LogPosition start) => new([.. Starts.TakeLast(MostTerms - 1), start]);

    /// <summary>Returns the history of a log that ends with this entry. If this one does not lead there, only the entry is known.</summary>
    internal TermHistory Through(LogPosition last)
    {
        var earlier = Starts.RemoveAll(start => start.Index > last.Index);
        return new(earlier is [.., var newest] && newest.Term == last.Term ? earlier : [last]);
    }

    /// <summary>True if the log provably has another term at this index. The index must not lie after the end of the log.</summary>
    internal bool Contradicts(LogPosition position)
    {
        for (int at = Starts.Length - 1; at >= 0; at--)
        {
            if (Starts[at].Index <= position.Index)
            {
                return Starts[at].Term != position.Term;
            }
        }

        // The terms in a log never fall.
        return Starts is [var oldest, ..] && position.Term > oldest.Term;
    }
}
