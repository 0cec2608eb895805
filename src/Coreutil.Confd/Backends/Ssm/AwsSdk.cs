using System.Collections.Immutable;
using System.Net;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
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

    /// <summary>Each of these settings of a profile has a variable of the same name, in capitals and after AWS_.</summary>
    private static readonly ImmutableArray<string> _settingsOfEndpoints =
    [
        "endpoint_url", "ignore_configured_endpoint_urls", "use_fips_endpoint", "use_dualstack_endpoint",
        "ec2_metadata_service_endpoint", "ec2_metadata_service_endpoint_mode",
    ];

    /// <exception cref="ConfdException">The variables or the files are unusable, or name no region.</exception>
    public static void Prepare(AwsEnvironment environment, AwsProfiles profiles)
    {
        environment.Export();
        HideFiles(environment);
        var profile = profiles.Find(environment.Profile);
        if (profile is not null)
        {
            ExportEndpoints(profile, environment, profiles);
        }

        // The SDK would ask the metadata service for a missing region.
        Environment.SetEnvironmentVariable("AWS_REGION", ReadRegion(profile, environment, profiles));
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

    /// <summary>
    /// Keeps the SDK from reading the files too, because it fails on lines that AWS's other tools accept. It remembers the first place
    /// of config that it sees, so a credential_process still gets the real one.
    /// </summary>
    private static void HideFiles(AwsEnvironment environment)
    {
        const string EmptyFile = "/dev/null";
        Environment.SetEnvironmentVariable(AwsEnvironment.ConfigFileVariable, EmptyFile);
        AWSConfigs.AWSProfilesLocation = EmptyFile;
        _ = new SharedCredentialsFile();
        Environment.SetEnvironmentVariable(AwsEnvironment.ConfigFileVariable, environment.ConfigFile);
    }

    /// <summary>Each variable of the user goes before the profile.</summary>
    private static void ExportEndpoints(AwsProfile profile, AwsEnvironment environment, AwsProfiles profiles)
    {
        if (environment["AWS_ENDPOINT_URL"] is null && profile.Find("services") is { } services)
        {
            foreach (var setting in profiles.ReadSection("services", services))
            {
                if (setting is { Name: "endpoint_url", Parent: { } service })
                {
                    ExportIfUnset($"endpoint_url_{service.Name}", setting.Value);
                }
            }
        }

        foreach (string name in _settingsOfEndpoints)
        {
            ExportIfUnset(name, profile[name]);
        }
    }

    private static void ExportIfUnset(string setting, string? value)
    {
        string variable = $"AWS_{setting.ToUpperInvariant()}";
        Environment.SetEnvironmentVariable(variable, Environment.GetEnvironmentVariable(variable) ?? value);
    }

    private static string ReadRegion(AwsProfile? profile, AwsEnvironment environment, AwsProfiles profiles)
    {
        if ((environment["AWS_REGION"] ?? environment["AWS_DEFAULT_REGION"] ?? profile?["region"]) is not { } region)
        {
            profiles.RequireNamedProfile();
            throw new ConfdException(
                $"ssm: no region is set, also not by a profile {environment.Profile}: set AWS_REGION, for example to eu-west-1");
        }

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
