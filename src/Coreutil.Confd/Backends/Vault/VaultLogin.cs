using System.Text.Json.Nodes;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Core.Secrets;

namespace Coreutil.Confd.Backends.Vault;

/// <summary>The ways of confd 0.16 to get a token.</summary>
internal sealed class VaultLogin
{
    private const string TokenVariable = "VAULT_TOKEN";
    private const string Types = "app-role, app-id, cert, github, kubernetes, token or userpass";

    private readonly VaultSettings _settings;
    private readonly (string Field, string Value)[]? _fields;

    /// <exception cref="ConfdException">A setting is missing or unusable.</exception>
    public VaultLogin(ConfdSettings settings)
    {
        _settings = settings.Vault;
        string ofVariable = settings.Environment.GetValueOrDefault(TokenVariable) ?? "";
        bool usesFlag = _settings is { AuthType: "token", Token.Length: > 0 };
        GivenToken = (usesFlag ? _settings.Token : ofVariable).Trim();
        if (GivenToken.AsSpan().ContainsAnyExceptInRange('!', '~'))
        {
            string place = usesFlag ? "-auth-token" : TokenVariable;
            throw new ConfdException($"vault: {place} has several words or a character that no token has: keep only the token");
        }

        _fields = ListFields();
    }

    /// <summary>The token to begin with, or an empty text. As in confd 0.16, VAULT_TOKEN goes before the token of a login.</summary>
    public string GivenToken { get; }

    /// <summary>False if <see cref="GivenToken"/> is all that confd has.</summary>
    public bool IsPossible => _fields is not null;

    /// <summary>True if Vault counts the failures of this login for its user lockout.</summary>
    public bool CanLockOut => _settings.AuthType is "app-role" or "userpass";

    /// <summary>Vault answers the same for a wrong secret ID and for one that has ended.</summary>
    public string Advice => _settings.AuthType == "app-role"
        ? "check -auth-type, -path and the credentials. A secret ID that has worked may be used up or expired, so create a new one"
        : "check -auth-type, -path and the credentials";

    public string Path
    {
        get
        {
            string usual = _settings.AuthType == "app-role" ? "approle" : _settings.AuthType;
            string mount = _settings.AuthPath.Length > 0 ? _settings.AuthPath.Trim('/') : usual;
            return _settings.AuthType == "userpass" ? $"/auth/{mount}/login/{_settings.Username}" : $"/auth/{mount}/login";
        }
    }

    /// <summary>Kubernetes renews its file, so that is read each time.</summary>
    public JsonObject CreateBody(SecretMask mask)
    {
        (string, string)[] ofFile = _settings.AuthType == "kubernetes" ? [("jwt", ReadServiceAccount())] : [];
        var body = new JsonObject();
        foreach (var (field, value) in ofFile.Concat(_fields ?? []))
        {
            body[field] = value;
            if (field != "role")
            {
                mask.Set(field, value);
            }
        }

        return body;
    }

    private static string Required(string flag, string value) => value.Length > 0
        ? value
        : throw new ConfdException($"{flag} is missing from configuration: give -{flag}, or {flag.Replace('-', '_')} in confd.toml");

    private (string, string)[]? ListFields()
    {
        switch (_settings.AuthType)
        {
            case "":
                throw new ConfdException($"you have to set the auth type when using the vault backend: give -auth-type {Types}");
            case "app-role":
                return [("role_id", Required("role-id", _settings.RoleId)), ("secret_id", Required("secret-id", _settings.SecretId))];
            case "app-id":
                return [("app_id", Required("app-id", _settings.AppId)), ("user_id", Required("user-id", _settings.UserId))];
            case "cert":
                return [];
            case "github":
                return [("token", Required("auth-token", _settings.Token))];
            case "kubernetes":
                return [("role", Required("role-id", _settings.RoleId))];
            case "userpass":
                Required("username", _settings.Username);
                return [("password", Required("password", _settings.Password))];
            case "token":
                Required("auth-token", GivenToken);
                return null;
            default:
                return GivenToken.Length > 0 ? null : throw new ConfdException($"vault: -auth-type {_settings.AuthType} is not {Types}");
        }
    }

    private string ReadServiceAccount()
    {
        try
        {
            return TextFile.Read(_settings.ServiceAccountFile).Text.Trim();
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"vault: -auth-type kubernetes needs the pod's service account: {unreadable.Reason()}", unreadable);
        }
    }
}
