using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Docker.DotNet.Models;

namespace Coreutil.Fleet.Containers;

/// <summary>
/// Reads the fields of Docker's answers that fleet uses. It replaces the JSON contexts of Docker.DotNet. Those cover the whole API of Docker, and would add
/// 4 MB of type tables to the start of every applet. The library has no setting for this, so its private field is set.
/// </summary>
internal sealed partial class DockerJson : IJsonTypeInfoResolver
{
    private const string Serializer = "Docker.DotNet.JsonSerializer, Docker.DotNet";

    public static JsonSerializerOptions Options { get; } = new() { TypeInfoResolver = new DockerJson() };

    /// <summary>Makes the library use <see cref="Options"/>. It must be called before the first request.</summary>
    public static void Install() => OptionsOf(SerializerOfLibrary(null)) = Options;

    public JsonTypeInfo? GetTypeInfo(Type type, JsonSerializerOptions options) =>
        type == typeof(ContainerInspectResponse) ? Reading(ReadInspection, options)
        : type == typeof(Message) ? Reading(ReadEvent, options)
        : ((IJsonTypeInfoResolver)EventFilters.Default).GetTypeInfo(type, options);

    private static ContainerInspectResponse ReadInspection(JsonNode answer) => new()
    {
        ID = Text(answer["Id"]),
        RestartCount = (long?)answer["RestartCount"] ?? 0,
        Mounts = [.. answer["Mounts"]?.AsArray().Select(mount => new MountPoint { Name = Text(mount?["Name"]) }) ?? []],
        State = new()
        {
            Status = Text(answer["State"]?["Status"]),
            Pid = (int?)answer["State"]?["Pid"] ?? 0,
            Health = new() { Status = Text(answer["State"]?["Health"]?["Status"]) },
        },
        NetworkSettings = new() { Ports = Map<IList<PortBinding>>(answer["NetworkSettings"]?["Ports"], port => [.. port?.AsArray().Select(ReadBinding) ?? []]) },
    };

    private static PortBinding ReadBinding(JsonNode? binding) => new() { HostIP = Text(binding?["HostIp"]), HostPort = Text(binding?["HostPort"]) };

    private static Message ReadEvent(JsonNode message) => new()
    {
        Action = Text(message["Action"]),
        Actor = new() { ID = Text(message["Actor"]?["ID"]), Attributes = Map(message["Actor"]?["Attributes"], Text) },
    };

    private static string Text(JsonNode? node) => (string?)node ?? "";

    private static Dictionary<string, T> Map<T>(JsonNode? node, Func<JsonNode?, T> read) => node?.AsObject().ToDictionary(field => field.Key, field => read(field.Value)) ?? [];

    private static JsonTypeInfo<T> Reading<T>(Func<JsonNode, T> read, JsonSerializerOptions options) => JsonMetadataServices.CreateValueInfo<T>(options, new Reader<T>(read));

    [UnsafeAccessor(UnsafeAccessorKind.StaticMethod, Name = "get_Instance")]
    [return: UnsafeAccessorType(Serializer)]
    private static extern object SerializerOfLibrary([UnsafeAccessorType(Serializer)] object? type);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_options")]
    private static extern ref JsonSerializerOptions OptionsOf([UnsafeAccessorType(Serializer)] object serializer);

    private sealed class Reader<T>(Func<JsonNode, T> read) : JsonConverter<T>
    {
        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => read(JsonNode.Parse(ref reader)!);

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) => throw new NotSupportedException("fleet only reads the answers of Docker");
    }

    [JsonSerializable(typeof(IDictionary<string, IDictionary<string, bool>>))]
    private sealed partial class EventFilters : JsonSerializerContext;
}
