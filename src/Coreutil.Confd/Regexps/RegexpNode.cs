using System.Collections.Immutable;

namespace Coreutil.Confd.Regexps;

/// <summary>A condition on the runes before and behind a position.</summary>
internal enum Anchor
{
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    WordBoundary,
    NoWordBoundary,
}

/// <summary>A node of a parsed regular expression. The parser has already applied the flags.</summary>
internal abstract record RegexpNode
{
    /// <summary>The node can match without consuming a rune.</summary>
    public abstract bool MayBeEmpty { get; }

    public sealed record OneOf(RuneSet Runes) : RegexpNode
    {
        public override bool MayBeEmpty => false;
    }

    public sealed record At(Anchor Anchor) : RegexpNode
    {
        public override bool MayBeEmpty => true;
    }

    public sealed record Sequence(ImmutableArray<RegexpNode> Parts) : RegexpNode
    {
        public override bool MayBeEmpty { get; } = Parts.All(part => part.MayBeEmpty);
    }

    /// <summary>The first alternative that leads to a match counts.</summary>
    public sealed record Choice(ImmutableArray<RegexpNode> Alternatives) : RegexpNode
    {
        public override bool MayBeEmpty { get; } = Alternatives.Any(alternative => alternative.MayBeEmpty);
    }

    public sealed record Group(int Number, RegexpNode Body) : RegexpNode
    {
        public override bool MayBeEmpty { get; } = Body.MayBeEmpty;
    }

    /// <summary>Without <paramref name="Most"/> there is no upper bound.</summary>
    public sealed record Repeat(RegexpNode Body, int Least, int? Most, bool IsGreedy) : RegexpNode
    {
        public override bool MayBeEmpty { get; } = Least == 0 || Body.MayBeEmpty;
    }
}
