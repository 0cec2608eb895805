using System.Collections.Immutable;

namespace Coreutil.Tests.Releases;

/// <summary>Makes a record in which every optional part is present, so that its writer leaves out no field.</summary>
internal static class FilledValue
{
    public static T Of<T>() => (T)Of(typeof(T));

    private static object Of(Type declared)
    {
        var type = Nullable.GetUnderlyingType(declared) ?? declared;
        if (type == typeof(string))
        {
            return "text";
        }

        if (type.IsEnum)
        {
            return Enum.GetValues(type).Cast<object>().Last();
        }

        if (type.IsPrimitive)
        {
            return Convert.ChangeType(1, type, provider: null);
        }

        if (type == typeof(DateTimeOffset))
        {
            return DateTimeOffset.UnixEpoch;
        }

        if (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ImmutableArray<>))
        {
            object empty = type.GetField(nameof(ImmutableArray<>.Empty))!.GetValue(null)!;
            return type.GetMethod(nameof(ImmutableArray<>.Add))!.Invoke(empty, [Of(type.GenericTypeArguments[0])])!;
        }

        return RecordOf(type);
    }

    private static object RecordOf(Type type)
    {
        var constructor = type.GetConstructors()[0];
        object value = constructor.Invoke([.. constructor.GetParameters().Select(parameter => Of(parameter.ParameterType))]);
        foreach (var property in type.GetProperties().Where(property => property.CanWrite))
        {
            property.SetValue(value, Of(property.PropertyType));
        }

        return value;
    }
}
