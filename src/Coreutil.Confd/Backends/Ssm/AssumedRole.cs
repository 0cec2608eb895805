using Amazon.Runtime;
using Amazon.SecurityToken;
using Amazon.SecurityToken.Model;
using Coreutil.Core.Secrets;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>
/// The role of a profile. The SDK's own class cannot serve in a native program, because it does not tell a registered client of STS which
/// credentials shall sign the request.
/// </summary>
internal sealed class AssumedRole(AWSCredentials source, AwsProfile profile, SecretMask mask) : RefreshingAWSCredentials
{
    protected override async Task<CredentialsRefreshState> GenerateNewCredentialsAsync()
    {
        string? role = profile["role_arn"];
        var signer = new FetchedKeys(await source.GetCredentialsAsync(), $"the source of {role}", mask);
        using var sts = new AmazonSecurityTokenServiceClient(signer, AwsSdk.Configure(new AmazonSecurityTokenServiceConfig()));
        var request = new AssumeRoleRequest
        {
            RoleArn = role,
            RoleSessionName = profile["role_session_name"] ?? "confd",
            ExternalId = profile["external_id"],
        };
        var keys = (await sts.AssumeRoleAsync(request)).Credentials;
        return keys?.Expiration is { } expiry
            ? new(new ImmutableCredentials(keys.AccessKeyId, keys.SecretAccessKey, keys.SessionToken), expiry)
            : throw new AmazonClientException("the answer has no keys, so check the endpoint of STS");
    }
}
