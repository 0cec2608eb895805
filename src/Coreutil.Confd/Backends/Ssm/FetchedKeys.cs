using Amazon.Runtime;
using Coreutil.Core.Secrets;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>The keys that sign one request. They do not change meanwhile, so no message about that request can show them.</summary>
internal sealed class FetchedKeys : AWSCredentials
{
    private readonly ImmutableCredentials _keys;

    public FetchedKeys(ImmutableCredentials keys, string origin, SecretMask mask)
    {
        (_keys, Origin) = (keys, origin);
        mask.Set($"secret of {origin}", keys.SecretKey);
        mask.Set($"token of {origin}", keys.Token ?? "");
    }

    /// <summary>Where they come from, for a message.</summary>
    public string Origin { get; }

    public override ImmutableCredentials GetCredentials() => _keys;
}
