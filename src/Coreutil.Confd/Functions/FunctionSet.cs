using System.Collections.Immutable;
using Coreutil.Confd.Templates;

namespace Coreutil.Confd.Functions;

/// <summary>
/// All template functions: those of confd 0.16 and master, two of 0.6.3 that old templates still use, those of the fork abtreece/confd, and
/// additions of coreutil.
/// </summary>
internal static class FunctionSet
{
    /// <summary>Creates the functions for one rendering. Of two with the same name, the later one counts.</summary>
    public static IEnumerable<TemplateFunction> Create(KeyMap keys, HostView host, bool isForkForm = false, Action<string>? warn = null) =>
    [
        .. StoreFunctions.Create(keys),
        .. TextFunctions.All,
        .. JsonFunctions.Create(warn),
        .. WordFunctions.All,
        .. NumberFunctions.All,
        .. CollectionFunctions.All,
        .. HelperFunctions.All,
        .. new RegexpFunctions().All,
        .. HostFunctions.Create(host),
        .. ForkFunctions.Added,
        .. isForkForm ? ForkFunctions.Changed : [],
    ];

    internal static TemplateFunction Define(string name, ImmutableArray<string> parameters, Func<Value[], object> body) =>
        new(name, parameters, values => Value.Of(body(values)));

    internal static TemplateFunction DefineVariadic(string name, ImmutableArray<string> parameters, Func<Value[], object> body) =>
        Define(name, parameters, body) with { IsVariadic = true };

    internal static string Text(Value value) => (string)value.Data!;
}
