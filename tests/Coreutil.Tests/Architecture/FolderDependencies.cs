using System.Reflection;
using System.Reflection.Emit;

namespace Coreutil.Tests.Architecture;

/// <summary>Reads from a compiled assembly which folders use types of which other folders. Each folder has its own namespace.</summary>
internal static class FolderDependencies
{
    private const BindingFlags All = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly;
    private const int FirstByteOfLongCodes = 0xFE;

    private static readonly Dictionary<int, OpCode> _codes =
        typeof(OpCodes).GetFields(BindingFlags.Public | BindingFlags.Static).Select(field => (OpCode)field.GetValue(null)!).ToDictionary(code => (int)(ushort)code.Value);

    /// <summary>Returns folders that use each other in a circle, each with an example. Empty if there is no circle.</summary>
    public static IReadOnlyList<string> FindCircle(Assembly assembly)
    {
        var uses = new SortedDictionary<string, SortedDictionary<string, string>>(StringComparer.Ordinal);
        // The compiler's own types have no namespace.
        foreach (var type in assembly.GetTypes().Where(type => type.Namespace is not null))
        {
            foreach (var used in TypesUsedBy(type).SelectMany(Parts).Where(used => used.Assembly == assembly && used.Namespace is not null && FolderOf(used) != FolderOf(type)))
            {
                uses.TryAdd(FolderOf(type), new(StringComparer.Ordinal));
                uses[FolderOf(type)].TryAdd(FolderOf(used), $"{FolderOf(type)} -> {FolderOf(used)}: {type.Name} uses {used.Name}");
            }
        }

        // A folder that uses no other remaining folder is in no circle.
        while (uses.FirstOrDefault(folder => !folder.Value.Keys.Any(uses.ContainsKey)).Key is { } leaf)
        {
            uses.Remove(leaf);
        }

        var path = new List<string>();
        for (string? folder = uses.Keys.FirstOrDefault(); folder is not null && !path.Contains(folder); folder = uses[folder].Keys.First(uses.ContainsKey))
        {
            path.Add(folder);
        }

        return [.. path.Select(folder => uses[folder].First(other => uses.ContainsKey(other.Key)).Value)];
    }

    /// <summary>Returns the names of the outermost types whose code calls the method.</summary>
    public static IEnumerable<string> FindCallers(Assembly assembly, MethodInfo called) =>
        from type in assembly.GetTypes()
        from method in type.GetMembers(All).OfType<MethodBase>()
        where method.GetMethodBody() is not null && MembersUsedBy(method).Contains(called)
        select type.FullName!.Split('+')[0].Split('.')[^1];

    /// <summary>The commands of an applet belong to its folder, because the applet is the list of its commands.</summary>
    private static string FolderOf(Type type) =>
        type.Namespace!.Split('.') is ["Coreutil", "Applets", var applet, ..] ? $"Coreutil.Applets.{applet}" : type.Namespace!;

    private static IEnumerable<Type?> TypesUsedBy(Type type)
    {
        foreach (var member in type.GetMembers(All))
        {
            switch (member)
            {
                case FieldInfo field:
                    yield return field.FieldType;
                    break;
                case MethodBase method:
                    foreach (var used in TypesUsedBy(method))
                    {
                        yield return used;
                    }

                    break;
                default:
                    break;
            }
        }

        yield return type.BaseType;
        foreach (var contract in type.GetInterfaces())
        {
            yield return contract;
        }
    }

    private static IEnumerable<Type?> TypesUsedBy(MethodBase method)
    {
        yield return (method as MethodInfo)?.ReturnType;
        foreach (var parameter in method.GetParameters())
        {
            yield return parameter.ParameterType;
        }

        if (method.GetMethodBody() is not { } body)
        {
            yield break;
        }

        foreach (var variable in body.LocalVariables)
        {
            yield return variable.LocalType;
        }

        foreach (var member in MembersUsedBy(method))
        {
            yield return member as Type ?? member?.DeclaringType;
            foreach (var argument in member is MethodInfo { IsGenericMethod: true } called ? called.GetGenericArguments() : [])
            {
                yield return argument;
            }
        }
    }

    private static IEnumerable<MemberInfo?> MembersUsedBy(MethodBase method)
    {
        Type[]? ofType = method.DeclaringType is { IsGenericType: true } generic ? generic.GetGenericArguments() : null;
        Type[]? ofMethod = method.IsGenericMethod ? method.GetGenericArguments() : null;
        return TokensOf(method.GetMethodBody()!.GetILAsByteArray()!).Select(token => method.Module.ResolveMember(token, ofType, ofMethod));
    }

    /// <summary>Returns the references to types, methods and fields in the code of a method.</summary>
    private static IEnumerable<int> TokensOf(byte[] code)
    {
        for (int at = 0; at < code.Length;)
        {
            int value = code[at++];
            var operand = _codes[value == FirstByteOfLongCodes ? (value << 8) | code[at++] : value].OperandType;
            if (operand is OperandType.InlineMethod or OperandType.InlineField or OperandType.InlineType or OperandType.InlineTok)
            {
                yield return BitConverter.ToInt32(code, at);
            }

            at += operand switch
            {
                OperandType.InlineNone => 0,
                OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
                OperandType.InlineVar => 2,
                OperandType.InlineI8 or OperandType.InlineR => 8,
                OperandType.InlineSwitch => 4 + (4 * BitConverter.ToInt32(code, at)),
                _ => 4,
            };
        }
    }

    /// <summary>Returns the type itself, and the types in its brackets.</summary>
    private static IEnumerable<Type> Parts(Type? type) => type switch
    {
        null => [],
        { HasElementType: true } => Parts(type.GetElementType()),
        { IsGenericType: true } => type.GetGenericArguments().SelectMany(Parts).Append(type.GetGenericTypeDefinition()),
        _ => [type],
    };
}
