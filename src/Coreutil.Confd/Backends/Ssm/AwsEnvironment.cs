using System.Collections.Immutable;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>What the variables of AWS's tools say about the profile and its files.</summary>
internal sealed class AwsEnvironment(ImmutableDictionary<string, string> variables)
{
    public const string CredentialsFileVariable = "AWS_SHARED_CREDENTIALS_FILE";
    public const string ConfigFileVariable = "AWS_CONFIG_FILE";
    public const string TokenFileVariable = "AWS_WEB_IDENTITY_TOKEN_FILE";

    /// <summary>Null unless a variable chooses a profile.</summary>
    public string? NamedProfile => this["AWS_PROFILE"] ?? this["AWS_DEFAULT_PROFILE"];

    public string Profile => NamedProfile ?? "default";

    public string CredentialsFile => Path.GetFullPath(this[CredentialsFileVariable] ?? $"{Home}/.aws/credentials");

    public string ConfigFile => Path.GetFullPath(this[ConfigFileVariable] ?? $"{Home}/.aws/config");

    private string Home => this["HOME"] ?? Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);

    /// <summary>Returns null for a variable that is unset or empty.</summary>
    public string? this[string variable] => variables.GetValueOrDefault(variable)?.Trim() is { Length: > 0 } value ? value : null;

    /// <summary>
    /// Gives these choices to the SDK, which reads only the variables of the process, and most of them only once. By itself it would look
    /// for its files in the working directory of a service without HOME. The commands of resources keep the original variables.
    /// </summary>
    /// <exception cref="ConfdException">An endpoint is no URL, or the named config file is missing.</exception>
    public void Export()
    {
        RequireNamedFile(ConfigFileVariable);
        foreach (string name in variables.Keys.Where(name => name.StartsWith("AWS_", StringComparison.Ordinal)))
        {
            CheckEndpoint(name);
            Environment.SetEnvironmentVariable(name, this[name]);
        }

        Environment.SetEnvironmentVariable("HOME", Home.Length > 0 ? Home : "/");
        Environment.SetEnvironmentVariable("AWS_PROFILE", Profile);
        Environment.SetEnvironmentVariable(ConfigFileVariable, ConfigFile);
        if (this["SSM_LOCAL"] is not null && (this["AWS_ENDPOINT_URL_SSM"] ?? this["AWS_ENDPOINT_URL"]) is null)
        {
            Environment.SetEnvironmentVariable("AWS_ENDPOINT_URL_SSM", "http://localhost:8001");
        }
    }

    /// <summary>A missing file would count as an empty one.</summary>
    public void RequireNamedFile(string variable)
    {
        if (this[variable] is { } file && !File.Exists(file))
        {
            throw new ConfdException($"ssm: {variable} names {file}, but confd finds no such file: correct it") { MayPass = true };
        }
    }

    private void CheckEndpoint(string variable)
    {
        bool isEndpoint = variable is "AWS_ENDPOINT_URL" or "AWS_ENDPOINT_URL_SSM" or "AWS_ENDPOINT_URL_STS"
            or "AWS_EC2_METADATA_SERVICE_ENDPOINT" or "AWS_CONTAINER_CREDENTIALS_FULL_URI";
        bool isUrl = Uri.TryCreate(this[variable], UriKind.Absolute, out var url) && url.Scheme is "http" or "https";
        if (isEndpoint && this[variable] is not null && !isUrl)
        {
            throw new ConfdException($"ssm: {variable} is no URL: begin it with http:// or https://");
        }
    }
}
