using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Inspection;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(MachineUsage[]))]
[JsonSerializable(typeof(ExecRequest))]
public sealed partial class InspectionJson : JsonSerializerContext;
