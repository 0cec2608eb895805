using System.Collections.Immutable;

namespace Coreutil.Confd.Templates;

/// <summary>
/// A function with its Go signature. The evaluator has already checked the types of the arguments. For <c>interface {}</c> and <see cref="GoTypes.AnyValue"/>,
/// it passes any value. The function reports errors with <see cref="FunctionException"/>.
/// </summary>
internal sealed record TemplateFunction(string Name, ImmutableArray<string> Parameters, Func<Value[], Value> Body)
{
    /// <summary>The last parameter accepts any number of arguments.</summary>
    public bool IsVariadic { get; init; }

    /// <summary>
    /// Set for <c>and</c> (false) and <c>or</c> (true). The first argument with this truth value is the result, and later arguments are not evaluated.
    /// </summary>
    public bool? StopsAt { get; init; }

    /// <summary>The function calls the template that its first argument names. The evaluator does this itself.</summary>
    public bool IsInclude { get; init; }

    /// <summary>Returns the steps that a call with these arguments counts as. Null: the size of the result counts.</summary>
    public Func<Value[], long?>? Cost { get; init; }

    /// <summary>For <c>-validate</c>: throws if a call must fail. It gets the first argument if that is a constant text.</summary>
    public Action<string?>? Check { get; init; }

    public int FixedCount => Parameters.Length - (IsVariadic ? 1 : 0);

    public string ParameterType(int index) => Parameters[Math.Min(index, Parameters.Length - 1)];
}
