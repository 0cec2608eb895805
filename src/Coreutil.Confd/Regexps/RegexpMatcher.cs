using Coreutil.Core.Go;

namespace Coreutil.Confd.Regexps;

/// <summary>
/// Searches a text by following all paths through the automaton at once (Pike's machine). At each position a state keeps only the path
/// with the highest priority, so a search takes at most the length of the text times the number of states.
/// </summary>
/// <param name="states">The automaton.</param>
/// <param name="first">Its first state.</param>
/// <param name="groups">The number of groups, including the whole match.</param>
/// <param name="charge">Receives the steps that are done. It throws to end a search.</param>
internal sealed class RegexpMatcher(State[] states, int first, int groups, Action<long> charge)
{
    /// <summary>So many copied marks or tested ranges count as one step.</summary>
    private const int ItemsPerStep = 8;

    private readonly int[] _noMarks = [.. Enumerable.Repeat(-1, 2 * groups)];
    private readonly long[] _visitedInRound = new long[states.Length];
    private readonly Stack<Path> _unfollowed = new();

    /// <summary>The paths that have reached the present position, by falling priority.</summary>
    private readonly List<Path> _arrived = [];

    /// <summary>Their continuations that wait for a rune or accept, by falling priority.</summary>
    private readonly List<Path> _waiting = [];

    private long _round;

    /// <summary>Returns the start and end of each group in the leftmost match, or null. A group without a match has -1.</summary>
    /// <param name="text">A byte string (<see cref="GoText"/>).</param>
    /// <param name="position">The first position at which a match may begin.</param>
    public int[]? Search(string text, int position)
    {
        int[]? match = null;
        _arrived.Clear();
        while (position <= text.Length && (match is null || _arrived.Count > 0))
        {
            if (match is null)
            {
                _arrived.Add(new Path(first, position, _noMarks));
            }

            FollowEmptySteps(text, position);
            int width = 1;
            int rune = position < text.Length ? GoText.RuneAt(text, position, out width).Value : GoText.EndOfText;
            if (Consume(rune) is { } accepted)
            {
                match = [accepted.Start, position, .. accepted.Marks.AsSpan(2)];
            }

            position += width;
        }

        return match;
    }

    private void FollowEmptySteps(string text, int position)
    {
        _round++;
        _waiting.Clear();
        _unfollowed.Clear();
        for (int i = _arrived.Count - 1; i >= 0; i--)
        {
            _unfollowed.Push(_arrived[i]);
        }

        while (_unfollowed.TryPop(out var path))
        {
            if (_visitedInRound[path.State] != _round)
            {
                _visitedInRound[path.State] = _round;
                Follow(path, text, position);
            }
        }
    }

    private void Follow(Path path, string text, int position)
    {
        charge(1);
        switch (states[path.State])
        {
            case State.Fork fork:
                _unfollowed.Push(path with { State = fork.Other });
                _unfollowed.Push(path with { State = fork.Preferred });
                break;
            case State.Mark mark:
                charge(path.Marks.Length / ItemsPerStep);
                int[] marks = [.. path.Marks];
                marks[mark.Slot] = position;
                _unfollowed.Push(path with { State = mark.Next, Marks = marks });
                break;
            case State.Require require:
                if (Holds(require.Anchor, text, position))
                {
                    _unfollowed.Push(path with { State = require.Next });
                }

                break;
            default:
                _waiting.Add(path);
                break;
        }
    }

    /// <summary>Returns the first path that accepts. Those behind it end, because their matches would have a lower priority.</summary>
    private Path? Consume(int rune)
    {
        _arrived.Clear();
        foreach (var path in _waiting)
        {
            if (states[path.State] is not State.Consume consume)
            {
                return path;
            }

            charge(consume.Runes.Cost / ItemsPerStep);
            if (rune != GoText.EndOfText && consume.Runes.Contains(rune))
            {
                _arrived.Add(path with { State = consume.Next });
            }
        }

        return null;
    }

    private static bool Holds(Anchor anchor, string text, int position) => anchor switch
    {
        Anchor.TextStart => position == 0,
        Anchor.TextEnd => position == text.Length,
        Anchor.LineStart => position == 0 || text[position - 1] == '\n',
        Anchor.LineEnd => position == text.Length || text[position] == '\n',
        Anchor.WordBoundary => IsWord(text, position - 1) != IsWord(text, position),
        _ => IsWord(text, position - 1) == IsWord(text, position),
    };

    private static bool IsWord(string text, int position) =>
        position >= 0 && position < text.Length && RuneSet.Word.Contains(text[position]);

    /// <summary>Paths share their marks, so these are copied before a change.</summary>
    private readonly record struct Path(int State, int Start, int[] Marks);
}
