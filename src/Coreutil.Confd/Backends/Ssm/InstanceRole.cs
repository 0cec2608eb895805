using Amazon.Runtime;
using Amazon.Util;
using Amazon.Util.Internal;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>
/// The role of an instance from the first version of the metadata service, which the SDK has dropped. confd 0.16 knows only that version,
/// and the second one does not reach a container unless the instance allows two hops.
/// </summary>
internal sealed class InstanceRole : URIBasedRefreshingCredentialHelper
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(3);

    /// <summary>Prefers the second version. Both give the same role.</summary>
    public static AWSCredentials Open()
    {
        if (!EC2InstanceMetadata.IsIMDSEnabled)
        {
            throw new AmazonClientException("AWS_EC2_METADATA_DISABLED is set");
        }

        try
        {
            return new InstanceProfileAWSCredentials();
        }
        catch (InvalidOperationException)
        {
            return new InstanceRole();
        }
    }

    protected override async Task<CredentialsRefreshState> GenerateNewCredentialsAsync()
    {
        string roles = $"{EC2InstanceMetadata.EC2MetadataRoot}/iam/security-credentials/";
        string role = await AWSSDKUtils.ExecuteHttpRequestAsync(new(roles), "GET", content: null, _timeout, proxy: null, headers: null);
        var keys = await GetObjectFromResponseAsync<SecurityCredentials, SecurityCredentialsJsonSerializerContexts>(
            new(roles + role.Trim()), proxy: null, headers: null);
        ValidateResponse(keys);
        return new(new ImmutableCredentials(keys.AccessKeyId, keys.SecretAccessKey, keys.Token), keys.Expiration);
    }
}
