using Coreutil.Confd.Templates;
using static Coreutil.Confd.Functions.FunctionSet;

namespace Coreutil.Confd.Functions;

/// <summary>The functions that read JSON.</summary>
internal static class JsonFunctions
{
    /// <param name="warn">Gets each field with a number that a template prints in another way than it is written.</param>
    public static IEnumerable<TemplateFunction> Create(Action<string>? warn) =>
    [
        Define("json", [GoTypes.String], values => GoJson.ParseObject(Text(values[0]), warn)),
        Define("jsonArray", [GoTypes.String], values => GoJson.ParseArray(Text(values[0]), warn)),
        new("fromJson", [GoTypes.String], values => Value.Interface(GoJson.Parse(Text(values[0]), warn))),
    ];
}
