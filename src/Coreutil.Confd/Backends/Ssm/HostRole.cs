using System.Globalization;
using System.Net;
using System.Text;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Fetches the credentials that ECS gives a task, or EC2 an instance.</summary>
internal sealed class HostRole(AwsEnvironment environment, TimeProvider time)
{
    private const string FullUriVariable = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
    private const string RolesPath = "/latest/meta-data/iam/security-credentials/";

    /// <summary>The service is on the host itself, and elsewhere nothing answers.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(3);

    public async Task<AwsKeys> FetchAsync(CancellationToken cancel)
    {
        try
        {
            return FindContainerUrl() is { } url ? await AskContainerAsync(url, cancel) : await AskInstanceAsync(cancel);
        }
        catch (ConfdException failure)
        {
            string advice = $"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, add the profile {environment.Profile} to "
                + $"{environment.CredentialsFile}, or give this host a role";
            if (environment["AWS_PROFILE"] is not null && !environment.LoadsConfig)
            {
                advice += ". A profile in ~/.aws/config needs AWS_SDK_LOAD_CONFIG=1";
            }

            throw new ConfdException($"ssm: found no credentials: {advice} ({failure.Message})", failure) { MayPass = true };
        }
    }

    private static string ReadText(HttpAnswer answer) => answer.Status == HttpStatusCode.OK
        ? Encoding.UTF8.GetString(answer.Body).Trim()
        : throw new ConfdException($"{answer.Node} answered with the status {(int)answer.Status}");

    private static AwsKeys ReadKeys(HttpAnswer answer, string origin)
    {
        var fields = answer.Status == HttpStatusCode.OK ? answer.ReadObject() : null;
        string Field(string name) => fields.Member(name).AsText() ?? "";

        if (Field("AccessKeyId").Length == 0 || Field("SecretAccessKey").Length == 0)
        {
            throw new ConfdException($"{answer.Node} answered with the status {(int)answer.Status} and without keys");
        }

        bool expires = DateTimeOffset.TryParse(Field("Expiration"), CultureInfo.InvariantCulture, out var expiry);
        return new(Field("AccessKeyId"), Field("SecretAccessKey"), Field("Token"), origin)
        {
            Expiry = expires ? expiry : DateTimeOffset.MaxValue,
        };
    }

    private Uri? FindContainerUrl()
    {
        if (environment.FindUrl(FullUriVariable) is { } url)
        {
            return url.IsLoopback ? url : throw new ConfdException($"{FullUriVariable} must name the loopback address");
        }

        string? path = environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"];
        return path is null ? null : new($"http://169.254.170.2/{path.TrimStart('/')}");
    }

    private async Task<AwsKeys> AskContainerAsync(Uri url, CancellationToken cancel)
    {
        using var service = new HttpNodes("ECS", new EtcdClientOptions { Endpoints = [new(url, "/")] }, time);
        return await service.AskAsync(_ => new(HttpMethod.Get, url), answer => ReadKeys(answer, "the task's role"), _timeout, cancel);
    }

    private async Task<AwsKeys> AskInstanceAsync(CancellationToken cancel)
    {
        if (GoFlags.ParseBoolean(environment["AWS_EC2_METADATA_DISABLED"] ?? "") == true)
        {
            throw new ConfdException("AWS_EC2_METADATA_DISABLED is set");
        }

        var endpoint = environment.FindUrl("AWS_EC2_METADATA_SERVICE_ENDPOINT") ?? new("http://169.254.169.254");
        using var service = new HttpNodes("EC2", new EtcdClientOptions { Endpoints = [endpoint] }, time);
        string? session = await BeginSessionAsync(service, cancel);
        string role = (await service.AskAsync(node => Get(node + RolesPath), ReadText, _timeout, cancel)).Split('\n')[0];
        string path = RolesPath + Uri.EscapeDataString(role);
        return await service.AskAsync(node => Get(node + path), answer => ReadKeys(answer, "the instance's role"), _timeout, cancel);

        HttpRequestMessage Get(string url)
        {
            var request = new HttpRequestMessage(HttpMethod.Get, url);
            if (session is not null)
            {
                request.Headers.TryAddWithoutValidation("X-aws-ec2-metadata-token", session);
            }

            return request;
        }
    }

    /// <summary>
    /// Returns null without a session. The first version of the service needs none, and the answer of the second one does not reach a
    /// container unless the instance allows two hops.
    /// </summary>
    private static async Task<string?> BeginSessionAsync(HttpNodes service, CancellationToken cancel)
    {
        try
        {
            return await service.AskAsync(CreateRequest, ReadText, _timeout, cancel);
        }
        catch (ConfdException)
        {
            return null;
        }

        static HttpRequestMessage CreateRequest(string node) =>
            new(HttpMethod.Put, $"{node}/latest/api/token") { Headers = { { "X-aws-ec2-metadata-token-ttl-seconds", "60" } } };
    }
}
