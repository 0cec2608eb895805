using System.Collections.Immutable;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Etcd.Client;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>What the variables and files of AWS's tools say about the region, the endpoints and the profile.</summary>
internal sealed class AwsEnvironment(ImmutableDictionary<string, string> variables)
{
    /// <summary>As in confd 0.16, only this switch lets the file <c>config</c> change who confd is.</summary>
    public bool LoadsConfig => GoFlags.ParseBoolean(this["AWS_SDK_LOAD_CONFIG"] ?? "") ?? false;

    public string Profile => this["AWS_PROFILE"] ?? (LoadsConfig ? this["AWS_DEFAULT_PROFILE"] : null) ?? "default";

    public string CredentialsFile => this["AWS_SHARED_CREDENTIALS_FILE"] ?? $"{Home}/.aws/credentials";

    private string ConfigFile => this["AWS_CONFIG_FILE"] ?? $"{Home}/.aws/config";

    private string Home => this["HOME"] ?? Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);

    /// <summary>Returns null for a variable that is unset or empty.</summary>
    public string? this[string variable] => variables.GetValueOrDefault(variable)?.Trim() is { Length: > 0 } value ? value : null;

    public AwsProfiles ReadProfiles() => LoadsConfig ? new(ConfigFile, CredentialsFile) : new(CredentialsFile);

    public string ReadRegion()
    {
        string region = this["AWS_REGION"] ?? this["AWS_DEFAULT_REGION"]
            ?? new AwsProfiles(ConfigFile, CredentialsFile).Find(Profile, "region")
            ?? throw new ConfdException("ssm: no region is set: set AWS_REGION, for example to eu-west-1");
        return region.All(letter => char.IsAsciiLetterLower(letter) || char.IsAsciiDigit(letter) || letter == '-')
            ? region
            : throw new ConfdException($"ssm: {GoQuote.Quote(region)} is no region: set AWS_REGION to a name such as eu-west-1");
    }

    /// <param name="service">ssm or sts.</param>
    public Uri EndpointOf(string service, string region)
    {
        if ((FindUrl($"AWS_ENDPOINT_URL_{service.ToUpperInvariant()}") ?? FindUrl("AWS_ENDPOINT_URL")) is { } given)
        {
            return given;
        }

        string domain = region.StartsWith("cn-", StringComparison.Ordinal) ? "amazonaws.com.cn" : "amazonaws.com";
        return new(service == "ssm" && this["SSM_LOCAL"] is not null ? "http://localhost:8001" : $"https://{service}.{region}.{domain}");
    }

    public Uri? FindUrl(string variable)
    {
        if (this[variable] is not { } text)
        {
            return null;
        }

        return Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https"
            ? url
            : throw new ConfdException($"ssm: {variable} is no URL: begin it with http:// or https://");
    }

    /// <summary>Returns the connection to an API, through the proxy of HTTPS_PROXY unless NO_PROXY names the host.</summary>
    public HttpNodes Connect(Uri endpoint, TimeProvider time)
    {
        bool isDirect = endpoint.IsLoopback || HttpClient.DefaultProxy.IsBypassed(endpoint);
        var proxy = isDirect ? null : HttpClient.DefaultProxy.GetProxy(endpoint);
        return new("ssm", new EtcdClientOptions { Endpoints = [endpoint], CaFile = this["AWS_CA_BUNDLE"], Proxy = proxy }, time);
    }
}
