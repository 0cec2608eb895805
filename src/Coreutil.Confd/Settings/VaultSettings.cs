namespace Coreutil.Confd.Settings;

/// <summary>How confd logs in to Vault. An empty text is a setting that was not given.</summary>
public sealed record VaultSettings
{
    public string AuthType { get; init; } = "";

    /// <summary>The path at which the method of the login is mounted. Empty: its usual one.</summary>
    public string AuthPath { get; init; } = "";

    public string Token { get; init; } = "";

    public string AppId { get; init; } = "";

    public string UserId { get; init; } = "";

    public string RoleId { get; init; } = "";

    public string SecretId { get; init; } = "";

    public string Username { get; init; } = "";

    public string Password { get; init; } = "";

    /// <summary>The file in which Kubernetes gives a pod its token.</summary>
    public string ServiceAccountFile { get; init; } = "/var/run/secrets/kubernetes.io/serviceaccount/token";
}
