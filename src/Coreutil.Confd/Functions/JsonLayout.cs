using System.Runtime.CompilerServices;
using System.Text;
using Coreutil.Confd.Templates;

namespace Coreutil.Confd.Functions;

/// <summary>Writes the lists, maps and structures of a template value as JSON.</summary>
/// <param name="scalar">Returns the JSON of a name, of a nil list and of each other value, in which the functions differ.</param>
internal sealed class JsonLayout(StringBuilder text, Func<object?, string> scalar, bool isIndented)
{
    private const int DeepestNesting = 1000;

    public static string Write(object? data, Func<object?, string> scalar, bool isIndented)
    {
        var text = new StringBuilder();
        new JsonLayout(text, scalar, isIndented).Append(data, depth: 0);
        return text.ToString();
    }

    /// <summary>Refuses to open a list or a map that lies in too many others.</summary>
    public static void CheckDepth(int depth)
    {
        if (depth >= DeepestNesting || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
        {
            throw new FunctionException($"nested deeper than {DeepestNesting} levels");
        }
    }

    private void Append(object? data, int depth)
    {
        switch (data)
        {
            case GoSlice { IsNil: false } slice:
                AppendMembers("[]", slice.Elements.ToArray().Select(element => ((string?)null, element)), depth);
                break;
            case GoMap map:
                AppendMembers("{}", map.Entries.Select(entry => ((string?)entry.Key, entry.Value)), depth);
                break;
            case GoObject { Fields.Count: > 0 } structure:
                AppendMembers("{}", structure.Fields.Select(field => ((string?)field.Name, field.Value)), depth);
                break;
            default:
                text.Append(scalar(data));
                break;
        }

        Limits.CheckText(text.Length);
    }

    /// <summary>The members of a list have no names.</summary>
    private void AppendMembers(string brackets, IEnumerable<(string? Name, object? Value)> members, int depth)
    {
        CheckDepth(depth);
        text.Append(brackets[0]);
        bool isEmpty = true;
        foreach (var (name, value) in members)
        {
            text.Append(isEmpty ? "" : ",").Append(LineBreak(depth + 1));
            isEmpty = false;
            if (name is not null)
            {
                text.Append(scalar(name)).Append(isIndented ? ": " : ":");
                Limits.CheckText(text.Length);
            }

            Append(value, depth + 1);
        }

        text.Append(isEmpty ? "" : LineBreak(depth)).Append(brackets[1]);
    }

    private string LineBreak(int depth) => isIndented ? "\n" + new string(' ', 2 * depth) : "";
}
