using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;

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
        if (environment.NamedProfile is { } named && profiles.Find(named) is null)
        {
            throw new ConfdException($"ssm: the profile {named} is not in {profiles.Places}: correct AWS_PROFILE") { MayPass = true };
        }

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

    /// <summary>Keys go before a profile in all of AWS's tools, unless the profile makes them the source of its role.</summary>
    private AwsSource BeforeNamedProfile(AwsSource ofVariables)
    {
        if (environment.NamedProfile is not { } named)
        {
            return ofVariables;
        }

        if (profiles.Find(named)?.Options.CredentialSource == "Environment" && OfProfile() is { } ofRole)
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
        if (!profiles.ChoosesIdentity(name) || profiles.Find(name) is not { } profile)
        {
            return null;
        }

        string role = profile.Options.RoleArn is { Length: > 0 } arn ? $"the role {arn} of " : "";
        string advice = profile.Options.SsoRoleName is null ? $"check it in {profiles.Places}" : $"run aws sso login --profile {name}";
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
    private AWSCredentials Open(CredentialProfile profile, HashSet<string> dependants)
    {
        var options = profile.Options;
        if (string.IsNullOrEmpty(options.RoleArn) || !string.IsNullOrEmpty(options.WebIdentityTokenFile))
        {
            return AWSCredentialsFactory.GetAWSCredentials(profile, profile.CredentialProfileStore);
        }

        if (!string.IsNullOrEmpty(options.MfaSerial))
        {
            throw new ConfdException($"ssm: the profile {profile.Name} has an mfa_serial, but confd cannot ask for a code: remove it");
        }

        if (!dependants.Add(profile.Name))
        {
            throw new ConfdException($"ssm: the source_profile of {profile.Name} leads in a circle: end it at a profile that has keys");
        }

        return new AssumedRole(OpenSourceOf(profile, dependants), options, mask);
    }

    /// <summary>As in AWS's other tools, the keys of a source go before its role. So a profile may be its own source.</summary>
    private AWSCredentials OpenSourceOf(CredentialProfile profile, HashSet<string> dependants)
    {
        if (profile.Options.SourceProfile is { Length: > 0 } name && profiles.Find(name) is { } source)
        {
            return source.Options is { AccessKey: { Length: > 0 } id, SecretKey: { Length: > 0 } secret }
                ? KeysOf(id, secret, source.Options.Token)
                : Open(source, dependants);
        }

        return profile.Options.CredentialSource switch
        {
            "Ec2InstanceMetadata" => InstanceRole.Open(),
            "EcsContainer" => new GenericContainerCredentials(),
            "Environment" when OfVariables() is { } ofVariables => ofVariables.Open(),
            _ => throw new ConfdException(
                $"ssm: the profile {profile.Name} has a role_arn: give it a source_profile or a credential_source that exists"),
        };
    }
}
