using System.Text.Json.Serialization;

namespace Coreutil.Cluster.Backups;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(BackupManifest))]
[JsonSerializable(typeof(SavedKey))]
[JsonSerializable(typeof(RestorePlan))]
[JsonSerializable(typeof(OldMember[]))]
internal sealed partial class BackupJson : JsonSerializerContext;
