using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Overview;

namespace Coreutil.Tests.Fleet.Api.OpenApi;

/// <summary>Adds the schemas of the types that have a generated serializer to <paramref name="schemas"/>.</summary>
/// <param name="isRequest">A request must have what the reader demands, and a response has what the writer never leaves out.</param>
internal sealed class SerializedSchemas(IDictionary<string, JsonObject> schemas, bool isRequest)
{
    /// <summary>The overview comes first, because only it writes nulls, and a shared type must allow them.</summary>
    private static readonly JsonSerializerContext[] _contexts = [OverviewJson.Default, OperationsApiJson.Default, InspectionJson.Default];

    /// <summary>Generated clients use the names of the schemas, so a type that is renamed needs an entry here.</summary>
    private static readonly Dictionary<string, string> _publicNames = new()
    {
        ["AppEntry"] = "App",
        ["ClusterEvent"] = "Event",
        ["ClusterOverview"] = "Overview",
        ["DeployPace"] = "Pace",
        ["DeployProgress"] = "Progress",
        ["OperationReason"] = "Reason",
        ["OperationStep"] = "Step",
        ["SecretEntry"] = "Secret",
    };

    private static readonly Type[] _types =
    [
        .. _contexts
            .SelectMany(context => context.GetType().GetProperties())
            .Where(property => property.PropertyType.IsSubclassOf(typeof(JsonTypeInfo)))
            .Select(property => property.PropertyType.GenericTypeArguments[0])
            .Distinct(),
    ];

    /// <summary>Adds the schema with this name and all that it uses, unless they are there.</summary>
    public void Add(string name)
    {
        if (schemas.ContainsKey(name))
        {
            return;
        }

        var types = Array.FindAll(_types, type => NameOf(type) == name);
        Assert.True(types.Length == 1, $"fleet's serializers have {types.Length} types with the name {name}");
        var type = _contexts.Select(context => context.GetTypeInfo(types[0])).OfType<JsonTypeInfo>().First();
        var properties = type.Properties.Where(property => property.Get is not null).ToList();
        var fields = new JsonObject();
        schemas[name] = Schema.WithFields(fields, properties.Where(IsRequired).Select(property => property.Name));
        foreach (var property in properties)
        {
            var field = Schema.AsField(SchemaOf(property.PropertyType, type.Options));
            if (property.IsGetNullable && ConditionOf(property) == JsonIgnoreCondition.Never)
            {
                field["nullable"] = true;
            }

            fields[property.Name] = field;
        }
    }

    private static string NameOf(Type type) => _publicNames.GetValueOrDefault(type.Name, type.Name);

    private static JsonIgnoreCondition ConditionOf(JsonPropertyInfo property)
    {
        var own = property.AttributeProvider!.GetCustomAttributes(inherit: false).OfType<JsonIgnoreAttribute>().SingleOrDefault();
        return own?.Condition ?? property.Options.DefaultIgnoreCondition;
    }

    private static JsonObject ScalarOf(Type type) => type.Name switch
    {
        nameof(String) => Schema.Of("string"),
        nameof(Boolean) => Schema.Of("boolean"),
        nameof(Int32) or nameof(UInt16) => Schema.Of("integer"),
        nameof(Int64) or nameof(UInt64) => Schema.Of("integer", "int64"),
        nameof(Double) => Schema.Of("number", "double"),
        nameof(DateTimeOffset) => Schema.Of("string", "date-time"),
        nameof(TimeSpan) => Schema.Named("Duration"),
        "Byte[]" => Schema.Of("string", "byte"),
        _ => throw new NotSupportedException($"{nameof(SerializedSchemas)} needs a schema for {type}"),
    };

    private static JsonObject EnumOf(JsonTypeInfo type)
    {
        var values = Enum.GetValues(type.Type).Cast<object>().Select(value => JsonSerializer.SerializeToNode(value, type)).ToArray();
        var schema = Schema.Of(values[0]!.GetValueKind() == JsonValueKind.String ? "string" : "integer");
        schema["enum"] = new JsonArray(values);
        return schema;
    }

    private bool IsRequired(JsonPropertyInfo property) =>
        isRequest ? property.IsRequired : !property.IsGetNullable && ConditionOf(property) != JsonIgnoreCondition.WhenWritingDefault;

    private JsonObject SchemaOf(Type declared, JsonSerializerOptions options)
    {
        var type = options.GetTypeInfo(Nullable.GetUnderlyingType(declared) ?? declared);
        if (type.Kind == JsonTypeInfoKind.Object)
        {
            Add(NameOf(type.Type));
            return Schema.Named(NameOf(type.Type));
        }

        if (type.ElementType is { } element)
        {
            var inner = SchemaOf(element, options);
            return type.Kind == JsonTypeInfoKind.Dictionary ? Schema.MapOf(inner) : Schema.ListOf(inner);
        }

        return type.Type.IsEnum ? EnumOf(type) : ScalarOf(type.Type);
    }
}
