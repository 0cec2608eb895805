namespace Coreutil.Confd.Backends.Ssm;

/// <summary>The credentials that sign a request.</summary>
/// <param name="sessionToken">Empty for the lasting keys of a user.</param>
/// <param name="origin">Where they come from, for a message.</param>
internal sealed class AwsKeys(string id, string secret, string sessionToken, string origin)
{
    public string Id { get; } = id.Trim();

    public string Secret { get; } = secret.Trim();

    public string SessionToken { get; } = sessionToken.Trim();

    public string Origin => origin;

    public DateTimeOffset Expiry { get; init; } = DateTimeOffset.MaxValue;
}
