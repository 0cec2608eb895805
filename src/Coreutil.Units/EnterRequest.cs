using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Coreutil.Units;

/// <summary>
/// A command for <c>coreutil unit-enter</c>. It comes first on that program's standard input, because other users can read a command line,
/// and because a unit's variables must not influence a program that is still root.
/// </summary>
/// <param name="Process">The process whose user, namespaces and cgroups the command gets. Null: those of the caller.</param>
public sealed record EnterRequest(ImmutableArray<string> Command, IReadOnlyDictionary<string, string> Environment, int? Process)
{
    public const string Program = "unit-enter";

    /// <summary>The device that replaces the standard streams, or null.</summary>
    public string? Terminal { get; init; }

    /// <summary>Reads no byte of the input behind the request, which belongs to the command.</summary>
    public static EnterRequest ReadFrom(Stream input)
    {
        byte[] length = new byte[sizeof(int)];
        input.ReadExactly(length);
        byte[] json = new byte[BitConverter.ToInt32(length)];
        input.ReadExactly(json);
        return JsonSerializer.Deserialize(json, EnterJson.Default.EnterRequest) ?? throw new IOException("the request is empty");
    }

    public byte[] ToBytes()
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(this, EnterJson.Default.EnterRequest);
        return [.. BitConverter.GetBytes(json.Length), .. json];
    }
}

[JsonSerializable(typeof(EnterRequest))]
internal sealed partial class EnterJson : JsonSerializerContext;
