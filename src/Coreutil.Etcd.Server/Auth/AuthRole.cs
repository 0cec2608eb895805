using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>Patterns of keys. A pattern that ends in <c>*</c> matches all keys with this prefix. A list is <c>default</c> if the JSON has none.</summary>
internal sealed record AuthPermissions(ImmutableArray<string> Read, ImmutableArray<string> Write)
{
    public static AuthPermissions None { get; } = new(default, default);

    public bool IsEmpty => Read.IsDefaultOrEmpty && Write.IsDefaultOrEmpty;

    /// <summary>Whether a request is allowed. A recursive request needs a pattern that matches everything below its key.</summary>
    public bool Allows(string key, bool isRecursive, bool isWrite)
    {
        var patterns = isWrite ? Write : Read;
        return !patterns.IsDefault && patterns.Any(pattern => pattern.EndsWith('*')
            ? key.StartsWith(pattern[..^1], StringComparison.Ordinal)
            : !isRecursive && key == pattern);
    }
}

/// <summary>A role, as the store keeps it and as clients send it.</summary>
internal sealed record AuthRole(string Name, AuthPermissions Permissions)
{
    public const string Root = "root";
    public const string Guest = "guest";

    /// <summary>The role that allows everything. It is not in the store and cannot be changed.</summary>
    public static AuthRole RootRole { get; } = new(Root, new(["/*"], ["/*"]));

    /// <summary>The default role of requests without credentials. It allows everything.</summary>
    public static AuthRole GuestRole { get; } = new(Guest, new(["/*"], ["/*"]));

    public AuthPermissions Grant { get; init; } = AuthPermissions.None;

    public AuthPermissions Revoke { get; init; } = AuthPermissions.None;

    /// <summary>The permissions of the v3 API that no pattern can express. They hold for v2 too, but only v3 shows them.</summary>
    public ImmutableArray<RangeGrant> Ranges { get; init; } = [];

    public bool Allows(string key, bool isRecursive, bool isWrite) =>
        Name == Root || Permissions.Allows(key, isRecursive, isWrite) || Ranges.Any(grant => grant.Allows(key, isRecursive, isWrite));

    public static AuthRole ReadRecord(JsonElement json) => json.TryGetProperty("ranges"u8, out var ranges)
        ? Read(json) with { Ranges = [.. ranges.EnumerateArray().Select(RangeGrant.Read)] }
        : Read(json);

    public static AuthRole Read(JsonElement json) => new(JsonFields.Text(json, "role"), ReadPermissions(json, "permissions"))
    {
        Grant = ReadPermissions(json, "grant"),
        Revoke = ReadPermissions(json, "revoke"),
    };

    public void WriteTo(Utf8JsonWriter writer) => Write(writer, []);

    public string ToRecord() => Encoding.UTF8.GetString(EtcdJson.Write(writer => Write(writer, Ranges)));

    /// <summary>Writes a list that was never set as null, as Go does.</summary>
    public static void WriteTexts(Utf8JsonWriter writer, string name, ImmutableArray<string> texts)
    {
        if (texts.IsDefault)
        {
            writer.WriteNull(name);
            return;
        }

        writer.WriteStrings(name, texts);
    }

    private void Write(Utf8JsonWriter writer, ImmutableArray<RangeGrant> ranges)
    {
        writer.WriteStartObject();
        writer.WriteString("role"u8, Name);
        writer.WriteStartObject("permissions"u8);
        writer.WriteStartObject("kv"u8);
        WriteTexts(writer, "read", Permissions.Read);
        WriteTexts(writer, "write", Permissions.Write);
        writer.WriteEndObject();
        writer.WriteEndObject();
        if (!ranges.IsEmpty)
        {
            writer.WriteArray("ranges", ranges, grant => grant.WriteTo(writer));
        }

        writer.WriteEndObject();
    }

    private static AuthPermissions ReadPermissions(JsonElement json, string name) =>
        JsonFields.Member(json, name) is { } permissions && JsonFields.Member(permissions, "kv") is { } keys
            ? new(JsonFields.Texts(keys, "read"), JsonFields.Texts(keys, "write"))
            : AuthPermissions.None;
}
