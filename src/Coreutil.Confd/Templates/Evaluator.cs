using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Templates;

/// <summary>
/// Executes the nodes of a template and writes the result. It remembers the last visited node, because errors name its position (confd.md §7.6).
/// </summary>
internal sealed class Evaluator(Template main, long mostSteps, long mostHeld)
{
    private const int DeepestCall = 100000;

    private readonly StringBuilder _output = new();
    private readonly HashSet<string> _including = new(StringComparer.Ordinal);
    private readonly HeldValues _held = new(mostHeld);
    private List<(string Name, Value Value)> _variables = [];
    private Template _template = main;
    private string _executing = main.Name;
    private Definition? _definition;
    private Node? _at;
    private int _depth;
    private long _steps;

    private enum Flow
    {
        Normal,
        Break,
        Continue,
    }

    public string Run(Value data)
    {
        _variables = [("$", data)];
        HoldVariables();
        _definition = _template.Find(_executing)
            ?? throw new TemplateException($"template: {_executing}: {GoText.Quote(_executing)} is an incomplete or empty template");
        WalkAll(data, _definition.Body);
        return _output.ToString();
    }

    private void HoldVariables() => _held.Hold(_variables.Select(variable => variable.Value));

    private Flow WalkAll(Value dot, ImmutableArray<Node> nodes)
    {
        foreach (var node in nodes)
        {
            var flow = Walk(dot, node);
            if (flow != Flow.Normal)
            {
                return flow;
            }
        }

        return Flow.Normal;
    }

    private Flow Walk(Value dot, Node node)
    {
        _at = node;
        Step(1);
        switch (node)
        {
            case Node.Text text:
                Write(text.Value);
                return Flow.Normal;
            case Node.Action action:
                var value = EvaluatePipeline(dot, action.Pipe);
                if (action.Pipe.Variables.IsEmpty)
                {
                    _at = action;
                    Write(value.IsMissing ? "<no value>" : Printed(value));
                }

                return Flow.Normal;
            case Node.Branch branch:
                return WalkBranch(dot, branch);
            case Node.Range range:
                return WalkRange(dot, range);
            case Node.Call call:
                WalkCall(dot, call);
                return Flow.Normal;
            case Node.Break:
                return Flow.Break;
            case Node.Continue:
                return Flow.Continue;
            default:
                throw new InvalidOperationException($"a {node.GetType().Name} cannot be walked");
        }
    }

    private void Step(long count)
    {
        _steps += count;
        if (_steps > mostSteps)
        {
            throw Fail($"the template took more than {mostSteps} steps");
        }
    }

    private void Write(string text)
    {
        bool fits = _output.Length + (long)text.Length <= Limits.LongestOutput;
        _output.Append(fits ? text : throw Fail($"text of more than {Limits.LongestOutput} bytes"));
    }

    private string Printed(Value value)
    {
        try
        {
            return value.Data as string ?? GoFormat.Sprint(value.Data);
        }
        catch (FunctionException tooLong)
        {
            throw Fail(tooLong.Message, tooLong);
        }
    }

    private Flow WalkBranch(Value dot, Node.Branch branch)
    {
        int scope = _variables.Count;
        var value = EvaluatePipeline(dot, branch.Pipe);
        bool isTrue = !value.IsMissing && GoTypes.IsTrue(value.Data);
        _held.Hold([value]);
        var flow = WalkAll(isTrue && branch.MovesDot ? value : dot, isTrue ? branch.Body : branch.Otherwise);
        _held.Release();
        PopVariables(scope);
        return flow;
    }

    private Flow WalkRange(Value dot, Node.Range range)
    {
        int scope = _variables.Count;
        var value = EvaluatePipeline(dot, range.Pipe);
        var items = Items(value, range.Pipe.Variables.Length);
        _held.Hold([value]);
        int loopScope = _variables.Count;
        bool isEmpty = true;
        var flow = Flow.Normal;
        foreach (var (index, element) in items)
        {
            isEmpty = false;
            Step(1);
            BindLoopVariables(range.Pipe, index, element);
            flow = WalkAll(element, range.Body);
            PopVariables(loopScope);
            if (flow == Flow.Break)
            {
                break;
            }
        }

        _held.Release();

        // In Go, a break in the else branch ends only this range. A continue there belongs to the enclosing loop.
        flow = isEmpty ? WalkAll(dot, range.Otherwise) : Flow.Normal;
        PopVariables(scope);
        return flow == Flow.Break ? Flow.Normal : flow;
    }

    private IEnumerable<(Value Index, Value Element)> Items(Value value, int variables) => value.Data switch
    {
        null => [],
        long or byte or GoNamedInteger when _template.Version == GoVersion.OfFork => Numbers(value.Data, variables),
        GoSlice slice => Enumerable.Range(0, slice.Length).Select(i => (Value.Of((long)i), slice[i])),
        GoMap map => map.Entries.Select(entry => (Value.Of(entry.Key), Value.Interface(entry.Value))).ToArray(),
        _ => throw Fail($"range can't iterate over {GoFormat.Sprint(value.Data)}"),
    };

    private IEnumerable<(Value Index, Value Element)> Numbers(object limit, int variables) => limit switch
    {
        _ when variables > 1 => throw Fail($"can't use {GoFormat.Sprint(limit)} to iterate over more than one variable"),
        byte count => CountTo(count, number => (byte)number),
        GoNamedInteger count => CountTo(count.Number, number => new GoNamedInteger(count.TypeName, number)),
        _ => CountTo((long)limit, number => number),
    };

    private static IEnumerable<(Value Index, Value Element)> CountTo(long count, Func<long, object> typed)
    {
        for (long number = 0; number < count; number++)
        {
            yield return (Value.Missing, Value.Of(typed(number)));
        }
    }

    /// <summary>
    /// Sets the variables of a range. A single variable gets the element. With two variables, the first gets the index. The pipeline has already declared or
    /// assigned them.
    /// </summary>
    private void BindLoopVariables(Node.Pipeline pipe, Value index, Value element)
    {
        var names = pipe.Variables;
        for (int i = 0; i < names.Length; i++)
        {
            var bound = i == names.Length - 1 ? element : index;
            if (pipe.IsAssignment)
            {
                Assign(names[i], bound);
            }
            else
            {
                int slot = _variables.Count - names.Length + i;
                _variables[slot] = (names[i], bound);
            }
        }
    }

    private void WalkCall(Value dot, Node.Call call) =>
        WalkDefinition(call.Name, () => call.Pipe is null ? Value.Missing : EvaluatePipeline(dot, call.Pipe));

    private void WalkDefinition(string name, Func<Value> evaluateArgument)
    {
        if (_template.Find(name) is not { } called)
        {
            throw Fail(_template.FaultOf(name) ?? $"template {GoText.Quote(name)} not defined");
        }

        if (_depth == DeepestCall || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
        {
            throw TooDeep();
        }

        var argument = evaluateArgument();
        var (variables, executing, definition) = (_variables, _executing, _definition);
        _depth++;
        (_variables, _executing, _definition) = ([("$", argument)], name, called);
        HoldVariables();
        WalkAll(argument, called.Body);
        _held.Release();
        (_variables, _executing, _definition) = (variables, executing, definition);
        _depth--;
    }

    /// <summary>Creates the error for an exhausted stack. Inside a called template, the nesting of calls is the likely cause.</summary>
    private TemplateException TooDeep() => Fail(_depth > 0 ? $"exceeded maximum template depth ({DeepestCall})" : "nested too deeply");

    /// <summary>Implements <c>include</c>. It is like the template action, but returns the text as a value for a pipeline.</summary>
    private Value Include(Value[] arguments)
    {
        int start = _output.Length;
        string name = (string)arguments[0].Data!;
        var argument = arguments.Length > 1 ? arguments[1].Unwrap() : Value.Missing;
        if (_template.FindIncluded(name) is { } file)
        {
            WalkFile(file, argument);
        }
        else
        {
            WalkDefinition(name, () => argument);
        }

        Limits.CheckText(_output.Length - start);
        string text = _output.ToString(start, _output.Length - start);
        _output.Length = start;
        return Value.Of(text);
    }

    private void WalkFile(Template file, Value argument)
    {
        if (!_including.Add(file.Name))
        {
            throw new FunctionException($"{file.Name} includes itself");
        }

        var outer = _template;
        _template = file;
        WalkDefinition(file.Name, () => argument);
        _template = outer;
        _including.Remove(file.Name);
    }

    private Value EvaluatePipeline(Value dot, Node.Pipeline pipe)
    {
        if (!RuntimeHelpers.TryEnsureSufficientExecutionStack())
        {
            throw TooDeep();
        }

        _at = pipe;
        Step(1);
        Value? final = null;
        foreach (var command in pipe.Commands)
        {
            final = EvaluateCommand(dot, command, final).Unwrap();
        }

        var value = final ?? Value.Missing;
        foreach (string name in pipe.Variables)
        {
            if (pipe.IsAssignment)
            {
                Assign(name, value);
            }
            else
            {
                _variables.Add((name, value));
            }
        }

        return value;
    }

    private Value EvaluateCommand(Value dot, Node.Command command, Value? final)
    {
        var first = command.Arguments[0];
        switch (first)
        {
            case Node.Field field:
                _at = field;
                return EvaluateFields(dot, dot, field, field.Fields, command.Arguments, final);
            case Node.Chain chain:
                return EvaluateChain(dot, chain, command.Arguments, final);
            case Node.Identifier identifier:
                return EvaluateFunction(dot, identifier, command, command.Arguments, final);
            case Node.Pipeline pipe:
                RefuseArguments(command.Arguments, final);
                return EvaluatePipeline(dot, pipe);
            case Node.Variable variable:
                return EvaluateVariable(dot, variable, command.Arguments, final);
        }

        _at = first;
        RefuseArguments(command.Arguments, final);
        return first switch
        {
            Node.Bool literal => Value.Of(literal.Value),
            Node.Dot => dot,
            Node.Number number => Constant(number),
            Node.String text => Value.Of(text.Value),
            Node.Nil => throw Fail("nil is not a command"),
            _ => throw Fail($"can't evaluate command {GoText.Quote(first.ToString())}"),
        };
    }

    private void RefuseArguments(ImmutableArray<Node> arguments, Value? final)
    {
        if (arguments.Length > 1 || final is not null)
        {
            throw Fail($"can't give argument to non-function {arguments[0]}");
        }
    }

    private Value Constant(Node.Number number)
    {
        _at = number;
        return number.Literal.Ideal is { } value ? Value.Of(value) : throw Fail($"{number.Literal.Text} overflows int");
    }

    private Value EvaluateVariable(Value dot, Node.Variable variable, ImmutableArray<Node> arguments, Value? final)
    {
        _at = variable;
        var value = Lookup(variable.Name);
        if (variable.Fields.IsEmpty)
        {
            RefuseArguments(arguments, final);
            return value;
        }

        return EvaluateFields(dot, value, variable, variable.Fields, arguments, final);
    }

    private Value EvaluateChain(Value dot, Node.Chain chain, ImmutableArray<Node> arguments, Value? final)
    {
        _at = chain;
        var receiver = EvaluateArgument(dot, null, chain.Inner);
        return EvaluateFields(dot, receiver, chain, chain.Fields, arguments, final);
    }

    private Value EvaluateFields(
        Value dot, Value receiver, Node node, ImmutableArray<string> fields, ImmutableArray<Node> arguments, Value? final)
    {
        foreach (string field in fields[..^1])
        {
            receiver = EvaluateField(dot, field, node, [], null, receiver);
        }

        // Only the last field can be a method with arguments.
        return EvaluateField(dot, fields[^1], node, arguments, final, receiver);
    }

    private Value EvaluateField(Value dot, string field, Node node, ImmutableArray<Node> arguments, Value? final, Value receiver)
    {
        if (receiver.IsMissing)
        {
            return Value.Missing;
        }

        bool hasArguments = arguments.Length > 1 || final is not null;
        switch (receiver.Data)
        {
            case null:
                throw Fail($"nil pointer evaluating {receiver.TypeName}.{field}");
            case GoObject method when method.TryGetMethod(field, out var function):
                return EvaluateCall(dot, function, node, arguments, final);
            case GoObject structure when structure.TryGetField(field, out var value):
                return hasArguments ? throw Fail($"{field} has arguments but cannot be invoked as function") : value;
            case GoMap map:
                return hasArguments ? throw Fail($"{field} is not a method but has arguments")
                    : map.TryGet(field, out object? entry) ? Value.Interface(entry) : Value.Missing;
            default:
                throw Fail($"can't evaluate field {field} in type {receiver.TypeName}");
        }
    }

    private Value EvaluateFunction(Value dot, Node.Identifier identifier, Node node, ImmutableArray<Node> arguments, Value? final)
    {
        _at = identifier;
        return EvaluateCall(dot, _template.Function(identifier.Name), node, arguments, final);
    }

    /// <summary>Calls a function. The first word is the function's name. The value from the pipeline is the last argument.</summary>
    private Value EvaluateCall(Value dot, TemplateFunction function, Node node, ImmutableArray<Node> words, Value? final)
    {
        var arguments = words.IsEmpty ? words : words[1..];
        CheckCount(function, arguments.Length, final is not null);
        if (function.StopsAt is { } stopsAt)
        {
            return EvaluateUntil(stopsAt, dot, arguments, final);
        }

        var values = new Value[arguments.Length + (final is null ? 0 : 1)];
        _held.Hold(values);
        for (int i = 0; i < arguments.Length; i++)
        {
            values[i] = EvaluateArgument(dot, function.ParameterType(i), arguments[i]);
        }

        if (final is { } piped)
        {
            values[^1] = Validate(piped, function.ParameterType(arguments.Length));
        }

        try
        {
            _at = function.IsInclude ? node : _at;
            long? cost = function.Cost?.Invoke(values);
            var made = function.IsInclude ? Include(values) : function.Body(values);
            Limits.CheckText(made.Data is string text ? text.Length : 0);
            long steps = cost ?? Limits.CostOf(made);
            Step(steps);
            _held.Release();
            _held.Add(made, values, steps);
            return made;
        }
        catch (FunctionException refused)
        {
            _at = node;
            throw Fail($"error calling {function.Name}: {refused.Message}", refused);
        }
    }

    private void CheckCount(TemplateFunction function, int written, bool isPiped)
    {
        int count = written + (isPiped ? 1 : 0);
        if (function.IsVariadic && count < function.FixedCount)
        {
            throw Fail($"wrong number of args for {function.Name}: want at least {function.FixedCount} got {written}");
        }

        if (!function.IsVariadic && count != function.FixedCount)
        {
            throw Fail($"wrong number of args for {function.Name}: want {function.FixedCount} got {count}");
        }
    }

    private Value EvaluateUntil(bool stopsAt, Value dot, ImmutableArray<Node> arguments, Value? final)
    {
        var value = Value.Missing;
        foreach (var argument in arguments)
        {
            value = EvaluateArgument(dot, GoTypes.AnyValue, argument);
            if (GoTypes.IsTrue(value.Data) == stopsAt)
            {
                return value;
            }
        }

        return final ?? value;
    }

    /// <summary>Evaluates an argument for a parameter of <paramref name="type"/>. Null: return the value as it is.</summary>
    private Value EvaluateArgument(Value dot, string? type, Node node)
    {
        _at = node;
        switch (node)
        {
            case Node.Dot:
                return Validate(dot, type);
            case Node.Nil:
                return type is null ? throw Fail("indirection through explicit nil")
                    : GoTypes.IsNilable(type) ? Zero(type) : throw Fail($"cannot assign nil to {type}");
            case Node.Field field:
                return Validate(EvaluateFields(dot, dot, field, field.Fields, [], null), type);
            case Node.Variable variable:
                return Validate(EvaluateVariable(dot, variable, [variable], null), type);
            case Node.Pipeline pipe:
                return Validate(EvaluatePipeline(dot, pipe), type);
            case Node.Identifier identifier:
                return Validate(EvaluateFunction(dot, identifier, identifier, [], null), type);
            case Node.Chain chain:
                return Validate(EvaluateChain(dot, chain, [], null), type);
            default:
                return Literal(node, type ?? GoTypes.Interface);
        }
    }

    private Value Literal(Node node, string type) => (type, node) switch
    {
        (GoTypes.Interface, Node.Number number) => Value.Interface(Constant(number).Data),
        (GoTypes.Interface, Node.Bool literal) => Value.Interface(literal.Value),
        (GoTypes.Interface, Node.String text) => Value.Interface(text.Value),
        (GoTypes.AnyValue, Node.Number number) => Constant(number),
        (GoTypes.AnyValue, Node.Bool literal) => Value.Of(literal.Value),
        (GoTypes.AnyValue, Node.String text) => Value.Of(text.Value),
        (GoTypes.Bool, Node.Bool literal) => Value.Of(literal.Value),
        (GoTypes.Bool, _) => throw Fail($"expected bool; found {node}"),
        (GoTypes.String, Node.String text) => Value.Of(text.Value),
        (GoTypes.String, _) => throw Fail($"expected string; found {node}"),
        (GoTypes.Int or GoTypes.Duration, Node.Number { Literal.Int: { } number }) => Value.Of(number),
        (GoTypes.Int or GoTypes.Duration, _) => throw Fail($"expected integer; found {node}"),
        _ => throw Fail($"can't handle {node} for arg of type {type}"),
    };

    private Value Validate(Value value, string? type)
    {
        if (type is null)
        {
            return value;
        }

        if (value.IsMissing)
        {
            return GoTypes.IsNilable(type) ? Zero(type) : throw Fail($"invalid value; expected {type}");
        }

        if (type == GoTypes.AnyValue)
        {
            return value;
        }

        if (type == GoTypes.Interface)
        {
            return Value.Interface(value.Data);
        }

        return value.Data is { } data && IsAssignable(data, type)
            ? Value.Of(data)
            : throw Fail($"wrong type for value; expected {type}; got {value.Unwrap() switch { { IsMissing: true } => GoTypes.Interface, var inner => inner.TypeName }}");
    }

    /// <summary>A slice with a named type fits its unnamed form. For example, gets returns a []memkv.KVPair.</summary>
    private static bool IsAssignable(object data, string type) =>
        GoTypes.NameOf(data) == type || (data is GoSlice slice && slice.UnderlyingName == type);

    private static Value Zero(string type) => type switch
    {
        GoTypes.Interface => Value.Interface(null),
        GoTypes.AnyValue => Value.Missing,
        GoTypes.Map => Value.Of(new GoMap()),
        _ => Value.Of(new GoSlice(type, [])),
    };

    private Value Lookup(string name)
    {
        int found = _variables.FindLastIndex(variable => variable.Name == name);
        return found < 0 ? throw Fail($"undefined variable: {name}") : _variables[found].Value;
    }

    private void Assign(string name, Value value)
    {
        int found = _variables.FindLastIndex(variable => variable.Name == name);
        _variables[found < 0 ? throw Fail($"undefined variable: {name}") : found] = (name, value);
    }

    private void PopVariables(int count) => _variables.RemoveRange(count, _variables.Count - count);

    private TemplateException Fail(string message, Exception? inner = null)
    {
        var node = _at!;
        string before = _definition!.Text[..node.Position];
        int line = 1 + before.Count(c => c == '\n');
        int column = before.Length - 1 - before.LastIndexOf('\n');
        return new TemplateException(
            GoText.ToUtf16($"template: {_definition.File}:{line}:{column}: executing {GoText.Quote(_executing)} at <{node}>: {message}"), inner);
    }
}
