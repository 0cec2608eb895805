using System.Security.Cryptography;
using System.Text;

namespace Coreutil.FunctionalTests.Ssm;

// docs/reference/confd-secrets.md, "Credentials". The instance has a role, so a choice that falls through would render a file.
public sealed class SsmCredentialTests : IAsyncDisposable
{
    private const string Role = "role_arn = arn:aws:iam::123456789012:role/";
    private const string Keys = "aws_access_key_id = base\naws_secret_access_key = secret-key\n";
    private const string OwnRole = $"{Role}own\nsource_profile = a";
    private const string IndentedRole = $"  {Role}own\n  source_profile = a";
    private const string KeysOfA = $"[a]\n{Keys}";
    private const string StartUrl = "https://sso.example.com/start";
    private const string Portal = $"sso_start_url = {StartUrl}\nsso_region = eu-west-1\n";
    private const string SignOn = $"{Portal}sso_account_id = 123456789012\nsso_role_name = a\n";
    private const string WebIdentity = "AWS_WEB_IDENTITY_TOKEN_FILE=~/jwt AWS_ROLE_ARN=arn:aws:iam::123456789012:role/";

    private readonly SsmSite _site = new();

    public SsmCredentialTests() => _site.Write("jwt", "token-of-pod");

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    [Fact]
    [LoopbackTest]
    public async Task The_role_and_the_region_of_a_profile_count_although_the_instance_has_a_role()
    {
        _site.Set("AWS_PROFILE=prod AWS_REGION=");
        _site.Write(".aws/credentials", $"# mine\r\n[ ann ]\r\n{Keys.ReplaceLineEndings("\r\n")}", Encoding.UTF8);
        _site.Write(".aws/config", $"[profile prod]\nregion = eu-west-1\n{Role}prod\nsource_profile = ann\nexternal_id = 42");

        await _site.RenderAsync();

        Assert.Equal(["prod42-by-base"], _site.Aws.Callers.Distinct());
        Assert.Contains("using the credentials of the role arn:aws:iam::123456789012:role/prod of", _site.Log, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "", "", "instance1")]
    [InlineData("", "[default]\n", "[default]\nregion = eu-west-1", "instance1")]
    [InlineData("HTTP_PROXY=http://127.0.0.1:1", "", "", "instance1")]
    [InlineData("AWS_CONTAINER_CREDENTIALS_FULL_URI=@/task", "", "", "task1")]
    [InlineData("AWS_CONTAINER_CREDENTIALS_FULL_URI=@/task", $"[default]\n{Keys}", "", "base")]
    [InlineData("AWS_ACCESS_KEY=variable AWS_SECRET_KEY=s AWS_PROFILE=a", $"[a]\n{Keys}", "", "variable")]
    [InlineData("AWS_DEFAULT_PROFILE=a", "", $"[profile a]\n{Keys}", "base")]
    [InlineData("", "[default]\nAWS_ACCESS_KEY_ID=capital\nAWS_SECRET_ACCESS_KEY=s", "", "capital")]
    [InlineData("", $"[default]\n{Keys}", $"[default]\n{Role}own\nsource_profile = default", "own-by-base")]
    [InlineData("AWS_SHARED_CREDENTIALS_FILE=~/other/keys", "", $"[default]\n{Role}own\nsource_profile = default", "own-by-base")]
    [InlineData("", $"[b]\n{Keys}", $"[default]\n{Role}c\nsource_profile = a\n[profile a]\n{Role}a\nsource_profile = b", "c-by-a-by-base")]
    [InlineData("", "", $"[default]\n{Role}a\ncredential_source = Ec2InstanceMetadata", "a-by-instance1")]
    [InlineData("AWS_ACCESS_KEY=v AWS_SECRET_KEY=s AWS_PROFILE=a", "", $"[profile a]\n{Role}a\ncredential_source = Environment", "a-by-v")]
    [InlineData($"{WebIdentity}pod", $"[default]\n{Keys}", "", "pod-by-token-of-pod")]
    [InlineData($"{WebIdentity}pod AWS_PROFILE=a", $"[a]\n{Keys}", "", "base")]
    [InlineData("", "", $"[default]\n{Role}pod\nweb_identity_token_file = ~/jwt", "pod-by-token-of-pod")]
    [InlineData("", "", "[default]\ncredential_process = cat ~/printed", "printed")]
    [InlineData("", KeysOfA, $"[default]\n  cli_pager =\n{IndentedRole}", "own-by-base")]
    [InlineData("", KeysOfA, $"[default]\n  s3 =\n    addressing_style = path\n{IndentedRole}", "own-by-base")]
    [InlineData("", KeysOfA, $"[profile b]\ncli_pager =\n  [default]\n{IndentedRole}", "own-by-base")]
    [InlineData("", KeysOfA, $"[default]\noutput = json\n[profile default]\n{OwnRole}", "own-by-base")]
    [InlineData("AWS_PROFILE=a", KeysOfA, $"[profile \"a\"]\n{OwnRole}", "own-by-base")]
    [InlineData("AWS_PROFILE=a", KeysOfA, $"[profile a] # see [1]\n{OwnRole}", "own-by-base")]
    [InlineData("AWS_PROFILE=a", $"[A]\n{OwnRole}\n{KeysOfA}", "", "base")]
    [InlineData("", "[default] ; dev\n aws_session_token =\n aws_access_key_id: colon\n aws_secret_access_key: s=", "", "colon")]
    [InlineData("", $"[default]\n{Keys}", "[default]\nrole_session_name: me\nsource_profile = a\nretry_mode = legacy", "base")]
    [InlineData("", $"[default]\n{Keys}", "[default]\ncredential_process = false", "base")]
    [InlineData("", "", "[default]\ncredential_process = sh -c \"grep -q default $AWS_CONFIG_FILE && cat ~/printed\"", "printed")]
    public async Task The_first_source_that_is_set_up_signs(string variables, string credentials, string config, string key)
    {
        Arrange(variables, credentials, config);
        _site.Write("other/keys", $"[default]\n{Keys}");
        _site.Write("printed", """{"Version":1,"AccessKeyId":"printed","SecretAccessKey":"s"}""");

        await _site.RenderAsync();

        Assert.Equal([key], _site.Aws.Callers.Distinct());
    }

    [Fact]
    public async Task The_first_version_of_the_metadata_service_is_enough()
    {
        _site.Aws.HasSessions = false;

        await _site.RenderAsync();

        Assert.Equal(["instance1"], _site.Aws.Callers.Distinct());
    }

    [Theory]
    [InlineData("endpoint_url = @")]
    [InlineData("endpoint_url = http://127.0.0.1:1\nservices = own\n[services own]\nssm =\n  endpoint_url = @")]
    public async Task A_profile_may_name_the_endpoint(string settings)
    {
        string config = $"[default]\n{Keys}{settings.Replace("@", _site.Aws.Url, StringComparison.Ordinal)}";

        // The proxy keeps a request that misses the endpoint on this host.
        Arrange("AWS_ENDPOINT_URL= HTTPS_PROXY=http://127.0.0.1:1", "", config);
        await _site.RenderAsync();

        Assert.Equal(["base"], _site.Aws.Callers.Distinct());
    }

    [Theory]
    [InlineData(SignOn, StartUrl)]
    [InlineData($"sso_session = own\nsso_account_id = 1\nsso_role_name = a\n[sso-session own]\n{Portal}", "own")]
    public async Task Single_sign_on_takes_the_token_that_the_login_of_AWS_has_left(string settings, string login)
    {
        Arrange("", "", $"[default]\n{settings}");
        string name = Convert.ToHexStringLower(CryptographicOperations.HashData(HashAlgorithmName.SHA1, Encoding.UTF8.GetBytes(login)));
        _site.Write(
            $".aws/sso/cache/{name}.json",
            $$"""{"accessToken":"signed-on","expiresAt":"2200-01-01T00:00:00Z","region":"eu-west-1","startUrl":"{{StartUrl}}"}""");

        await _site.RenderAsync();

        Assert.Equal(["sso"], _site.Aws.Callers.Distinct());
    }

    [Theory]
    [InlineData("AWS_PROFILE=prdo", $"[prod]\n{Keys}", "", "the profile prdo is not in")]
    [InlineData("AWS_PROFILE=prod", "", "[profile prod]\nregion = eu-west-1", "the profile prod has no credentials")]
    [InlineData("AWS_PROFILE=prod", "", $"[prod]\n{Keys}", "write it as [profile prod]")]
    [InlineData("AWS_PROFILE=prd AWS_REGION=", "", "[profile prod]\nregion = eu-west-1", "the profile prd is not in")]
    [InlineData("AWS_PROFILE=A", KeysOfA, "", "credentials:1: [a] is not the header of the profile A")]
    [InlineData("AWS_PROFILE=a", KeysOfA, $"[a]\n{OwnRole}", "config:1: [a] is not the header")]
    [InlineData("AWS_PROFILE=a", KeysOfA, $"[Profile a]\n{OwnRole}", "config:1: [Profile a] is not the header")]
    [InlineData("", KeysOfA, $"[Profile default]\n{OwnRole}", "write it as [default]")]
    [InlineData("", KeysOfA, $"[default]\n{OwnRole}\n[a]\n{Role}b", "config:4: [a] is not the header")]
    [InlineData("", $"[default]\n{Keys}[default]\n{Keys}", "", "credentials:4: [default] is at")]
    [InlineData("AWS_PROFILE=a", KeysOfA, $"[profile a]\n[profile a]\n{OwnRole}", "config:2: [profile a] is at")]
    [InlineData("", KeysOfA, $"[default]\ncli_pager =\n{IndentedRole}", "config:3: this line is indented more")]
    [InlineData("", "", "[default]\ncredential_process = cat\n  --account=a", "config:3: this line is indented more")]
    [InlineData("", $"[default]\n{Keys}", "[default]\nrole-arn = arn:aws:iam::1:role/a", "config:2: the name of this setting")]
    [InlineData("", "", $"[default]\n{OwnRole} # dev", "config:3: the source_profile \"a # dev\" is not in")]
    [InlineData("", "", "[default]\nlogin_session = a", "config:2: confd does not support")]
    [InlineData("AWS_ACCESS_KEY_ID=lone", "", "", "no AWS_SECRET_ACCESS_KEY")]
    [InlineData("AWS_SECRET_ACCESS_KEY=secret-key", "", "", "no AWS_ACCESS_KEY_ID")]
    [InlineData("AWS_WEB_IDENTITY_TOKEN_FILE=~/jwt", "", "", "set both or none")]
    [InlineData($"{WebIdentity}forbidden", "", "", "AccessDenied: not authorized")]
    [InlineData("AWS_SHARED_CREDENTIALS_FILE=~/none", $"[default]\n{Keys}", "", "AWS_SHARED_CREDENTIALS_FILE names")]
    [InlineData("AWS_CONFIG_FILE=~/none", "", "", "AWS_CONFIG_FILE names")]
    [InlineData("", $"[a]\n{Keys}", $"[default]\n{Role}forbidden\nsource_profile = a", "AccessDenied: not authorized")]
    [InlineData("", $"[default]\n{Keys}", $"[default]\n{Role}a", "give it a source_profile")]
    [InlineData("", "", $"[default]\n{Role}a\nsource_profile = default", "leads in a circle")]
    [InlineData("", $"[a]\n{Keys}", $"[default]\n{Role}a\nsource_profile = a\nmfa_serial = phone", "mfa_serial")]
    [InlineData("", $"[default]\n{Keys}", $"[default]\n{Role}a\n{Role}b\nsource_profile = default", "has a setting twice")]
    [InlineData("", "", $"[default]\n{SignOn}", "run aws sso login --profile default")]
    [InlineData("", "", "[default]\ncredential_process = false", "cannot get the credentials of the profile default")]
    [InlineData("", "[default]\naws_secret_access_key secret-key", "", "credentials:2: this line is none of")]
    [InlineData("", "[default]\naws_access_key_id = lone", "", "credentials:2: the profile has a part of the keys")]
    [InlineData("", "[default]\nexport AWS_ACCESS_KEY_ID=a\nexport AWS_SECRET_ACCESS_KEY=secret-key", "", "of the profile default")]
    [InlineData("", Keys, "", "credentials:1: this line belongs to no profile")]
    [InlineData("", $"[Default]\n{Keys}", "", "write it as [default]")]
    [InlineData("AWS_ENDPOINT_URL_SSM=http://127.0.0.1:1", "", "", "Connection refused (127.0.0.1:1)")]
    [InlineData("AWS_REGION=", "", "", "no region is set")]
    [InlineData("AWS_REGION=EU", "", "", "is no region")]
    [InlineData("AWS_EC2_METADATA_DISABLED=true", "", "", "found no credentials")]
    [InlineData("AWS_ENDPOINT_URL_SSM=localhost:1", "", "", "AWS_ENDPOINT_URL_SSM is no URL")]
    public async Task A_choice_that_cannot_be_honoured_is_an_error(string variables, string credentials, string config, string reason)
    {
        Arrange(variables, credentials, config);

        await _site.AssertKeptAsync(reason);

        Assert.Empty(_site.Aws.Callers);
    }

    private void Arrange(string variables, string credentials, string config)
    {
        _site.Set(variables);
        _site.Write(".aws/credentials", credentials);
        _site.Write(".aws/config", config);
    }
}
