using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Hosts;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true, UseStringEnumConverter = true)]
[JsonSerializable(typeof(RosterFile))]
[JsonSerializable(typeof(Envelope))]
[JsonSerializable(typeof(WorkerToken))]
[JsonSerializable(typeof(PrivatePorts))]
internal sealed partial class HostsJson : JsonSerializerContext;
