using System.Text.Json;
using System.Text.Json.Serialization;
using Coreutil.Core.Files;

namespace Coreutil.CloudInit;

/// <summary>The ssh keys that one origin has last listed for a user.</summary>
/// <param name="Source">The file, URL or config drive of a cloud-config. Null for a pipe, and for metadata.</param>
internal sealed record KeySet(string User, bool IsOfMetadata, string? Source, string[] Keys);

/// <summary>The file that tells which ssh keys have left the user-data since an earlier run (formats.md).</summary>
/// <param name="TakesOver">A release without a record had run on this machine before the record began.</param>
internal sealed record KeyRecord(int Format, KeySet[] Sets, bool TakesOver)
{
    public const string FileName = "ssh-keys.json";
    private const int PresentFormat = 1;

    /// <summary>Returns null if there is no such file.</summary>
    /// <exception cref="CloudInitException">The file is damaged, or of a later release.</exception>
    public static KeyRecord? Read(string path)
    {
        if (!File.Exists(path))
        {
            return null;
        }

        string unreadable = $"{path} is damaged or of a later release, so no key is removed: delete it, and check the keys by hand";
        try
        {
            var record = JsonSerializer.Deserialize(InputBytes.Read(path, TextFile.SettingsLimit), KeyJson.Default.KeyRecord);
            return record?.Format == PresentFormat ? record : throw new CloudInitException(unreadable);
        }
        catch (JsonException damaged)
        {
            throw new CloudInitException(unreadable, damaged);
        }
    }

    public static byte[] Encode(IEnumerable<KeySet> sets, bool takesOver) =>
        JsonSerializer.SerializeToUtf8Bytes(new(PresentFormat, [.. sets], takesOver), KeyJson.Default.KeyRecord);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(KeyRecord))]
[JsonSerializable(typeof(KeyChange))]
internal sealed partial class KeyJson : JsonSerializerContext;
