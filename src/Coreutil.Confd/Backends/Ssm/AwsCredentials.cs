using System.Globalization;
using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>
/// Finds the credentials in the order of confd 0.16: variables, a profile, and the role of the container or the instance.
/// </summary>
internal sealed partial class AwsCredentials(AwsEnvironment environment, string region, SecretMask mask, TimeProvider time)
{
    private static readonly TimeSpan _margin = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);

    private AwsKeys? _keys;

    public async Task<AwsKeys> GetAsync(CancellationToken cancel)
    {
        if (_keys is null || _keys.Expiry - time.GetUtcNow() < _margin)
        {
            _keys = Masked(await FindAsync(cancel));
        }

        return _keys;
    }

    /// <summary>The next call reads the files or asks the role again.</summary>
    public void Forget() => _keys = null;

    /// <summary>The answer of STS is XML, in which each name that matters occurs once.</summary>
    [GeneratedRegex(@"<(\w+)>([^<]*)</\1>")]
    private static partial Regex Element();

    private AwsKeys Masked(AwsKeys keys)
    {
        mask.Set($"secret of {keys.Origin}", keys.Secret);
        mask.Set($"token of {keys.Origin}", keys.SessionToken);
        return keys;
    }

    private async Task<AwsKeys> FindAsync(CancellationToken cancel)
    {
        string? id = environment["AWS_ACCESS_KEY_ID"] ?? environment["AWS_ACCESS_KEY"];
        string? secret = environment["AWS_SECRET_ACCESS_KEY"] ?? environment["AWS_SECRET_KEY"];
        if (id is not null && secret is not null)
        {
            return new(id, secret, environment["AWS_SESSION_TOKEN"] ?? "", "AWS_ACCESS_KEY_ID");
        }

        var profiles = environment.ReadProfiles();
        if (environment.LoadsConfig && profiles.Find(environment.Profile, "role_arn") is { } role)
        {
            return await AssumeRoleAsync(profiles, role, cancel);
        }

        return profiles.FindKeys(environment.Profile) ?? await new HostRole(environment, time).FetchAsync(cancel);
    }

    private async Task<AwsKeys> AssumeRoleAsync(AwsProfiles profiles, string role, CancellationToken cancel)
    {
        string profile = environment.Profile;
        if (profiles.Find(profile, "source_profile") is not { } source || profiles.FindKeys(source) is not { } keys)
        {
            throw new ConfdException($"ssm: the profile {profile} has a role_arn: give it a source_profile that has keys");
        }

        (string Name, string? Value)[] fields =
        [
            ("Action", "AssumeRole"),
            ("Version", "2011-06-15"),
            ("RoleArn", role),
            ("RoleSessionName", profiles.Find(profile, "role_session_name") ?? "confd"),
            ("ExternalId", profiles.Find(profile, "external_id")),
        ];
        var given = fields.Where(field => field.Value is not null);
        string form = string.Join('&', given.Select(field => $"{field.Name}={Uri.EscapeDataString(field.Value!)}"));
        using var sts = environment.Connect(environment.EndpointOf("sts", region), time);
        var signature = new AwsSignature(Masked(keys), region, "sts", time.GetUtcNow());
        return await sts.AskAsync(
            node => signature.CreateRequest(new($"{node}/"), "application/x-www-form-urlencoded", target: null, form),
            answer => ReadRole(answer, role),
            _timeout,
            cancel);
    }

    private static AwsKeys ReadRole(HttpAnswer answer, string role)
    {
        var fields = Element().Matches(Encoding.UTF8.GetString(answer.Body))
            .ToLookup(element => element.Groups[1].Value, element => WebUtility.HtmlDecode(element.Groups[2].Value));
        string Field(string name) => fields[name].FirstOrDefault("");

        bool hasExpiry = DateTimeOffset.TryParse(Field("Expiration"), CultureInfo.InvariantCulture, out var expiry);
        if (answer.Status != HttpStatusCode.OK || !hasExpiry)
        {
            string reason = $"the status {(int)answer.Status} {Field("Code")} {Field("Message").Split('\n')[0]}";
            throw new ConfdException($"ssm: cannot assume the role {role}: {answer.Node} answered with {reason.TrimEnd()}");
        }

        return new(Field("AccessKeyId"), Field("SecretAccessKey"), Field("SessionToken"), $"the role {role}") { Expiry = expiry };
    }
}
