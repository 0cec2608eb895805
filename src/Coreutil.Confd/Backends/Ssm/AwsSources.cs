using Amazon.Runtime;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;
using Coreutil.Core.Secrets;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>A source of credentials, with its name for messages.</summary>
/// <param name="Open">May block, and throws the SDK's errors.</param>
internal sealed record AwsSource(string Origin, Func<AWSCredentials> Open)
{
    /// <summary>What to do if the source fails.</summary>
    public string Advice { get; init; } = "";
}

/// <summary>
/// Chooses the first source of credentials that the user has set up. The SDK's own chain goes on to the next source after most errors,
/// and so would read the parameters of another account.
/// </summary>
internal sealed class AwsSources(AwsEnvironment environment, AwsProfiles profiles, SecretMask mask, Action<string> warn)
{
    /// <exception cref="ConfdException">The choice cannot be honoured.</exception>
    public AwsSource Choose()
    {
        profiles.RequireNamedProfile();
        if (OfVariables() is { } ofVariables)
        {
            return BeforeNamedProfile(ofVariables);
        }

        if (environment.NamedProfile is null)
        {
            return OfWebIdentity() ?? OfProfile() ?? OfHost();
        }

        string advice = "add them, or unset AWS_PROFILE and set AWS_REGION to use the role of this host";
        return OfProfile() ?? OfWebIdentity()
            ?? throw new ConfdException($"ssm: the profile {environment.Profile} has no credentials in {profiles.Places}: {advice}");
    }

    private static AWSCredentials KeysOf(string id, string secret, string? token) =>
        string.IsNullOrEmpty(token) ? new BasicAWSCredentials(id, secret) : new SessionAWSCredentials(id, secret, token);

    /// <summary>Keys and their token count only together in one file. Returns null if it has no keys.</summary>
    private static AWSCredentials? KeysOf(List<AwsSetting> settings)
    {
        var (id, secret) = (Find("aws_access_key_id"), Find("aws_secret_access_key"));
        if ((id ?? secret) is not { } part)
        {
            return null;
        }

        if (id is null || secret is null)
        {
            string missing = id is null ? "aws_access_key_id" : "aws_secret_access_key";
            throw new ConfdException($"ssm: {part.Place}: the profile has a part of the keys, but no {missing}: add it");
        }

        return KeysOf(id.Value, secret.Value, (Find("aws_session_token") ?? Find("aws_security_token"))?.Value);

        AwsSetting? Find(string name) => settings.Find(setting => setting.Name == name);
    }

    /// <summary>Keys go before a profile in all of AWS's tools, unless the profile makes them the source of its role.</summary>
    private AwsSource BeforeNamedProfile(AwsSource ofVariables)
    {
        if (environment.NamedProfile is not { } named)
        {
            return ofVariables;
        }

        if (profiles.Find(named)?["credential_source"] == "Environment" && OfProfile() is { } ofRole)
        {
            return ofRole;
        }

        warn($"ssm: AWS_ACCESS_KEY_ID goes before the credentials of the profile {named}: unset the keys to use that profile");
        return ofVariables;
    }

    private AwsSource? OfVariables()
    {
        string? id = environment["AWS_ACCESS_KEY_ID"] ?? environment["AWS_ACCESS_KEY"];
        string? secret = environment["AWS_SECRET_ACCESS_KEY"] ?? environment["AWS_SECRET_KEY"];
        string? token = environment["AWS_SESSION_TOKEN"];
        if ((id ?? secret ?? token) is null)
        {
            return null;
        }

        if (id is null || secret is null)
        {
            string missing = id is null ? "AWS_ACCESS_KEY_ID" : "AWS_SECRET_ACCESS_KEY";
            throw new ConfdException($"ssm: the variables have a part of the keys, but no {missing}: set it, or unset the others");
        }

        return new("AWS_ACCESS_KEY_ID", () => KeysOf(id, secret, token));
    }

    private AwsSource? OfWebIdentity()
    {
        (string? file, string? role) = (environment[AwsEnvironment.TokenFileVariable], environment["AWS_ROLE_ARN"]);
        if ((file ?? role) is null)
        {
            return null;
        }

        if (file is null || role is null)
        {
            throw new ConfdException($"ssm: a web identity needs {AwsEnvironment.TokenFileVariable} and AWS_ROLE_ARN: set both or none");
        }

        environment.RequireNamedFile(AwsEnvironment.TokenFileVariable);
        return new($"the role {role} of the web identity", AssumeRoleWithWebIdentityCredentials.FromEnvironmentVariables);
    }

    private AwsSource? OfProfile()
    {
        string name = environment.Profile;
        if (profiles.FindWithIdentity(name) is not { } profile)
        {
            return null;
        }

        string role = profile["role_arn"] is { } arn ? $"the role {arn} of " : "";
        string advice = profile["sso_role_name"] is null ? $"check it in {profiles.Places}" : $"run aws sso login --profile {name}";
        return new($"{role}the profile {name}", () => Open(profile, [])) { Advice = advice };
    }

    private AwsSource OfHost()
    {
        if ((environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"] ?? environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"]) is not null)
        {
            return new("the task's role", () => new GenericContainerCredentials());
        }

        return new("the instance's role", InstanceRole.Open)
        {
            Advice = "confd found no credentials, so set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, add the profile default to "
                + $"{environment.CredentialsFile}, or give this host a role",
        };
    }

    /// <param name="dependants">The profiles that have this one as their source.</param>
    private AWSCredentials Open(AwsProfile profile, HashSet<string> dependants)
    {
        if (profile["role_arn"] is null || profile["web_identity_token_file"] is not null)
        {
            return OpenWithoutSource(profile);
        }

        if (profile.Find("mfa_serial") is { } device)
        {
            throw new ConfdException($"ssm: {device.Place}: the profile has an mfa_serial, but confd cannot ask for a code: remove it");
        }

        if (!dependants.Add(profile.Name))
        {
            throw new ConfdException($"ssm: the source_profile of {profile.Name} leads in a circle: end it at a profile that has keys");
        }

        return new AssumedRole(OpenSourceOf(profile, dependants), profile, mask);
    }

    /// <summary>The order is that of AWS's command line, and the settings of the later kinds do not matter.</summary>
    private AWSCredentials OpenWithoutSource(AwsProfile profile)
    {
        if (profile.Find("web_identity_token_file") is { } file)
        {
            string role = profile["role_arn"] ?? throw new ConfdException($"ssm: {file.Place}: a web identity needs a role_arn: add it");
            return new AssumeRoleWithWebIdentityCredentials(file.Value, role, profile["role_session_name"]);
        }

        if ((profile.Find("sso_role_name") ?? profile.Find("sso_account_id")) is { } signOn)
        {
            return OpenSignOn(profile, signOn.Place);
        }

        if (KeysOf(profile.OfCredentials) is { } keys)
        {
            return keys;
        }

        if (profile.Find("login_session") is { } login)
        {
            throw new ConfdException($"ssm: {login.Place}: confd does not support a login_session: use keys, a role or single sign-on");
        }

        if (profile["credential_process"] is { } command)
        {
            return new ProcessAWSCredentials(command);
        }

        string place = profile.Settings.FirstOrDefault(AwsProfiles.IsOfIdentity)?.Place ?? profiles.Places;
        string advice = "write aws_access_key_id and aws_secret_access_key, or role_arn, credential_process or sso_role_name";
        return KeysOf(profile.OfConfig)
            ?? throw new ConfdException($"ssm: {place}: no setting of the profile {profile.Name} gives credentials: {advice}");
    }

    private SSOAWSCredentials OpenSignOn(AwsProfile profile, string place)
    {
        var session = profile.Find("sso_session");
        var ofSession = session is null ? [] : profiles.ReadSection("sso-session", session);
        var whole = profile with { OfConfig = [.. ofSession, .. profile.OfConfig] };
        var options = new SSOAWSCredentialsOptions { SessionName = session?.Value };
        return new(Require("sso_account_id"), Require("sso_region"), Require("sso_role_name"), Require("sso_start_url"), options);

        string Require(string name) => whole[name] ?? throw new ConfdException($"ssm: {place}: single sign-on also needs {name}: add it");
    }

    /// <summary>As in AWS's other tools, the keys of a source go before its role. So a profile may be its own source.</summary>
    private AWSCredentials OpenSourceOf(AwsProfile profile, HashSet<string> dependants)
    {
        if (profile.Find("source_profile") is { } named)
        {
            var source = profiles.Find(named.Value) ?? throw new ConfdException(
                $"ssm: {named.Place}: the source_profile {GoQuote.Quote(named.Value)} is not in {profiles.Places}: correct it");
            return source["aws_access_key_id"] is null ? Open(source, dependants) : OpenWithoutSource(source);
        }

        return profile["credential_source"] switch
        {
            "Ec2InstanceMetadata" => InstanceRole.Open(),
            "EcsContainer" => new GenericContainerCredentials(),
            "Environment" when OfVariables() is { } ofVariables => ofVariables.Open(),
            _ => throw new ConfdException(
                $"ssm: the profile {profile.Name} has a role_arn: give it a source_profile or a credential_source that exists"),
        };
    }
}
