using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>A user, as the store keeps it and as clients send it. A list is <c>default</c> if the JSON has none, and is then written as null.</summary>
/// <param name="Password">Plain text in a request, a bcrypt hash in the store.</param>
internal sealed record AuthUser(string Name, string Password, ImmutableArray<string> Roles)
{
    public const string Root = "root";

    public ImmutableArray<string> Grant { get; init; }

    public ImmutableArray<string> Revoke { get; init; }

    /// <summary>A client of the v3 API has added this user, or has granted it a role. Only the store has this field.</summary>
    public bool IsOfV3 { get; init; }

    /// <summary>The roles as a list that is never <c>default</c>.</summary>
    public ImmutableArray<string> AllRoles => Roles.IsDefault ? [] : Roles;

    public bool IsGrantOrRevoke => !Grant.IsDefaultOrEmpty || !Revoke.IsDefaultOrEmpty;

    /// <summary>Adds the role root to the user root. This user always has the role, even if it is not stored.</summary>
    public AuthUser WithRootRole() => Name != Root || (!Roles.IsDefault && Roles.Contains(AuthRole.Root))
        ? this
        : this with { Roles = [.. Roles.IsDefault ? [] : Roles, AuthRole.Root] };

    public static AuthUser Read(JsonElement json) => new(JsonFields.Text(json, "user"), JsonFields.Text(json, "password"), JsonFields.Texts(json, "roles"))
    {
        Grant = JsonFields.Texts(json, "grant"),
        Revoke = JsonFields.Texts(json, "revoke"),
        IsOfV3 = JsonFields.Member(json, "v3") is { ValueKind: JsonValueKind.True },
    };

    /// <summary>Writes the user for a reply, which has no password.</summary>
    public void WriteTo(Utf8JsonWriter writer) => new AuthUser(Name, Password: "", Roles).WriteRecord(writer);

    public string ToRecord() => Encoding.UTF8.GetString(EtcdJson.Write(WriteRecord));

    private void WriteRecord(Utf8JsonWriter writer)
    {
        writer.WriteStartObject();
        writer.WriteString("user"u8, Name);
        writer.WriteIfNotEmpty("password", Password);
        AuthRole.WriteTexts(writer, "roles", Roles);
        writer.WriteIfTrue("v3", IsOfV3);
        writer.WriteEndObject();
    }
}
