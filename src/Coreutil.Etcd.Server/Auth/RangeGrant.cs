using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Coreutil.Core.Go;
using Coreutil.Etcd.Server.V3;
using Google.Protobuf;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>
/// A permission as the v3 API names it. A role stores one key or a prefix as a pattern of v2, so that both APIs can show and change it.
/// </summary>
internal sealed record RangeGrant(ByteString Key, ByteString End, bool Reads, bool Writes)
{
    private static readonly ByteString _zero = ByteString.CopyFrom(0);

    /// <summary>No key is empty, so a range that begins with a zero byte has them all.</summary>
    public KeyRange Range => KeyRange.Of(Key == _zero && !End.IsEmpty ? ByteString.Empty : Key, End);

    /// <summary>Null if no pattern means the same.</summary>
    private string? Pattern
    {
        get
        {
            string prefix = Key == _zero ? "" : Encoding.UTF8.GetString(Key.Span);
            string[] candidates = Utf8.IsValid(Key.Span) ? [prefix, $"{prefix}*"] : [];
            return Array.Find(candidates, pattern => IsFor(OfPattern(pattern)));
        }
    }

    /// <summary>Returns all permissions of the role.</summary>
    public static IEnumerable<RangeGrant> Of(AuthRole role)
    {
        string[] read = role.Permissions.Read.IsDefault ? [] : [.. role.Permissions.Read];
        string[] write = role.Permissions.Write.IsDefault ? [] : [.. role.Permissions.Write];
        return read.Union(write)
            .Select(pattern => OfPattern(pattern) with { Reads = read.Contains(pattern), Writes = write.Contains(pattern) })
            .Concat(role.Ranges)
            .OrderBy(grant => grant.Key.ToBytes(), ByteKeys.Comparer);
    }

    /// <summary>Returns the role with exactly these permissions.</summary>
    public static AuthRole RoleWith(string name, IEnumerable<RangeGrant> grants)
    {
        var hasPattern = grants.ToLookup(grant => grant.Pattern is not null);
        var sorted = hasPattern[true].OrderBy(grant => grant.Pattern, StringComparer.Ordinal).ToArray();
        var patterns = new AuthPermissions(
            [.. sorted.Where(grant => grant.Reads).Select(grant => grant.Pattern!)],
            [.. sorted.Where(grant => grant.Writes).Select(grant => grant.Pattern!)]);
        return new(name, patterns) { Ranges = [.. hasPattern[false]] };
    }

    public static RangeGrant Read(JsonElement json) => new(
        json.GetProperty("key"u8).GetBytesFromBase64().ToByteString(),
        json.GetProperty("end"u8).GetBytesFromBase64().ToByteString(),
        json.GetProperty("read"u8).GetBoolean(),
        json.GetProperty("write"u8).GetBoolean());

    public void WriteTo(Utf8JsonWriter writer)
    {
        writer.WriteStartObject();
        writer.WriteBase64String("key"u8, Key.Span);
        writer.WriteBase64String("end"u8, End.Span);
        writer.WriteBoolean("read"u8, Reads);
        writer.WriteBoolean("write"u8, Writes);
        writer.WriteEndObject();
    }

    /// <summary>True if both name the same range.</summary>
    public bool IsFor(RangeGrant other) => Key == other.Key && End == other.End;

    /// <summary>Decides about a request of v2, as a pattern would.</summary>
    public bool Allows(string key, bool isRecursive, bool isWrite)
    {
        byte[] bytes = RawText.Encode(key);
        return (isWrite ? Writes : Reads) && Range.Covers(isRecursive ? KeyRange.WithPrefix(bytes) : KeyRange.Only(bytes));
    }

    private static RangeGrant OfPattern(string pattern)
    {
        if (!pattern.EndsWith('*'))
        {
            return new(RawText.Encode(pattern).ToByteString(), ByteString.Empty, Reads: false, Writes: false);
        }

        var (start, end) = KeyRange.WithPrefix(RawText.Encode(pattern[..^1]));
        return new(start.Length == 0 ? _zero : start.ToByteString(), end?.ToByteString() ?? _zero, Reads: false, Writes: false);
    }
}
