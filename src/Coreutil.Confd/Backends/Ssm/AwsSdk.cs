using System.Net;
using Amazon;
using Amazon.Runtime;
using Amazon.RuntimeDependencies;
using Amazon.SecurityToken;
using Amazon.SSO;
using Amazon.SSOOIDC;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Sets up the state of AWS's SDK, which belongs to the whole process. So tests of it need a process of their own.</summary>
internal static class AwsSdk
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <exception cref="ConfdException">The variables or the files are unusable, or name no region.</exception>
    public static void Prepare(AwsEnvironment environment, AwsProfiles profiles)
    {
        environment.Export();

        // The SDK would ask the metadata service for a missing region.
        Environment.SetEnvironmentVariable("AWS_REGION", ReadRegion(environment, profiles));
        HttpClient.DefaultProxy = new RemoteProxy(HttpClient.DefaultProxy);

        // A native program cannot load these by reflection. Their requests need no signature.
        var (registry, nobody) = (GlobalRuntimeDependencyRegistry.Instance, new AnonymousAWSCredentials());
        registry.RegisterSecurityTokenServiceClient(
            _ => new AmazonSecurityTokenServiceClient(nobody, Configure(new AmazonSecurityTokenServiceConfig())));
        registry.RegisterSSOClient(
            asked => new AmazonSSOClient(nobody, Configure(new AmazonSSOConfig(), asked.SSOClientContextData.Region)));
        registry.RegisterSSOOIDCClient(
            asked => new AmazonSSOOIDCClient(nobody, Configure(new AmazonSSOOIDCConfig(), asked.SSOOIDCClientContextData.Region)));
    }

    /// <summary>The SDK repeats no request, because <see cref="Remote.Throttling"/> does that for all stores.</summary>
    /// <param name="region">Null: that of SSM.</param>
    public static T Configure<T>(T config, RegionEndpoint? region = null)
        where T : ClientConfig
    {
        (config.Timeout, config.MaxErrorRetry, config.RegionEndpoint) = (Timeout, 0, region);
        return config;
    }

    private static string ReadRegion(AwsEnvironment environment, AwsProfiles profiles)
    {
        // The profile is read in any case, because the SDK cannot recover from a file that is malformed at its first look.
        string? ofProfile = profiles.Find(environment.Profile)?.Region?.SystemName;
        string region = environment["AWS_REGION"] ?? environment["AWS_DEFAULT_REGION"] ?? ofProfile
            ?? throw new ConfdException(
                $"ssm: no region is set, also not by a profile {environment.Profile}: set AWS_REGION, for example to eu-west-1");
        return region.All(letter => char.IsAsciiLetterLower(letter) || char.IsAsciiDigit(letter) || letter == '-')
            ? region
            : throw new ConfdException($"ssm: {GoQuote.Quote(region)} is no region: set AWS_REGION to a name such as eu-west-1");
    }

    /// <summary>Keeps requests for this host and its link away from the proxy, which would get its own role for them.</summary>
    private sealed class RemoteProxy(IWebProxy usual) : IWebProxy
    {
        public ICredentials? Credentials { get; set; } = usual.Credentials;

        public Uri? GetProxy(Uri destination) => usual.GetProxy(destination);

        public bool IsBypassed(Uri host) => host.IsLoopback || IsOfMetadata(host) || usual.IsBypassed(host);

        private static bool IsOfMetadata(Uri host) => host.HostNameType switch
        {
            UriHostNameType.IPv4 => host.Host.StartsWith("169.254.", StringComparison.Ordinal),
            _ => host.Host.StartsWith("[fd00:ec2::", StringComparison.Ordinal),
        };
    }
}
