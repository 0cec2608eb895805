using System.Runtime.CompilerServices;
using Coreutil.Confd.Templates;

namespace Coreutil.Confd.Regexps;

/// <summary>A state of the automaton. <c>Next</c> is the number of the state that follows.</summary>
internal abstract record State
{
    public sealed record Consume(RuneSet Runes, int Next) : State;

    public sealed record Require(Anchor Anchor, int Next) : State;

    /// <summary>Notes the position. Group n begins in slot 2n, and ends in slot 2n + 1.</summary>
    public sealed record Mark(int Slot, int Next) : State;

    public sealed record Fork(int Preferred, int Other) : State;

    public sealed record Accept : State;
}

/// <summary>
/// Converts a tree to a nondeterministic automaton by Thompson's construction. It works from the end to the beginning, so that each state
/// knows its successor when it is added. Each method returns the first state of what it has added.
/// </summary>
internal sealed class RegexpCompiler
{
    /// <summary>The most nodes of an expression. A counted repetition multiplies those of its body.</summary>
    public const int MostNodes = 100_000;

    private readonly List<State> _states = [new State.Accept()];
    private int _nodes;

    public static (State[] States, int First) Compile(RegexpNode root)
    {
        var compiler = new RegexpCompiler();
        int first = compiler.Add(root, next: 0);
        return ([.. compiler._states], first);
    }

    public static FunctionException TooLarge() => new($"error parsing regexp: expression too large: it has more than {MostNodes} parts");

    private int Add(RegexpNode node, int next)
    {
        if (++_nodes > MostNodes || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
        {
            throw TooLarge();
        }

        return node switch
        {
            RegexpNode.OneOf one => Add(new State.Consume(one.Runes, next)),
            RegexpNode.At at => Add(new State.Require(at.Anchor, next)),
            RegexpNode.Sequence sequence => sequence.Parts.Reverse().Aggregate(next, (rest, part) => Add(part, rest)),
            RegexpNode.Choice choice => AddChoice(choice, next),
            RegexpNode.Group group => AddGroup(group, next),
            RegexpNode.Repeat repeat => AddRepeat(repeat, next),
            _ => throw new InvalidOperationException($"a {node.GetType().Name} cannot be compiled"),
        };
    }

    private int Add(State state)
    {
        _states.Add(state);
        return _states.Count - 1;
    }

    private int AddChoice(RegexpNode.Choice choice, int next) => choice.Alternatives
        .Select(alternative => Add(alternative, next))
        .Aggregate((earlier, later) => Add(new State.Fork(earlier, later)));

    private int AddGroup(RegexpNode.Group group, int next)
    {
        int end = Add(new State.Mark((2 * group.Number) + 1, next));
        return Add(new State.Mark(2 * group.Number, Add(group.Body, end)));
    }

    /// <summary><c>x{2,4}</c> is <c>xx(xx?)?</c>, and <c>x{2,}</c> is <c>xx+</c>.</summary>
    private int AddRepeat(RegexpNode.Repeat repeat, int next)
    {
        int first = repeat.Most is null ? AddLoop(repeat, next) : next;
        for (int count = repeat.Least; count < repeat.Most; count++)
        {
            first = Add(EnterOrLeave(repeat, Add(repeat.Body, first), next));
        }

        for (int count = repeat.Most is null ? 1 : 0; count < repeat.Least; count++)
        {
            first = Add(repeat.Body, first);
        }

        return first;
    }

    private int AddLoop(RegexpNode.Repeat repeat, int next)
    {
        // The fork and the body refer to each other, so the fork gets its number first.
        int fork = Add(new State.Fork(next, next));
        int body = Add(repeat.Body, fork);
        _states[fork] = EnterOrLeave(repeat, body, next);
        if (repeat.Least > 0)
        {
            return body;
        }

        // An empty round would return to a visited fork and be dropped in spite of its priority, so such an x* is (x+)?.
        return repeat.Body.MayBeEmpty ? Add(EnterOrLeave(repeat, body, next)) : fork;
    }

    private static State.Fork EnterOrLeave(RegexpNode.Repeat repeat, int body, int next) =>
        repeat.IsGreedy ? new State.Fork(body, next) : new State.Fork(next, body);
}
