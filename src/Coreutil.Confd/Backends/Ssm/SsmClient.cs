using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Coreutil.Confd.Backends.Remote;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Calls the API of AWS Systems Manager. It waits while it is throttled, and replaces credentials that have expired.</summary>
internal sealed class SsmClient : IDisposable
{
    private const int Attempts = 8;
    private const int FirstPauseMilliseconds = 50;

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);

    private readonly string _region;
    private readonly HttpNodes _endpoint;
    private readonly AwsCredentials _credentials;
    private readonly TimeProvider _time;

    public SsmClient(AwsEnvironment environment, SecretMask mask, TimeProvider time)
    {
        _region = environment.ReadRegion();
        _endpoint = environment.Connect(environment.EndpointOf("ssm", _region), time);
        _credentials = new(environment, _region, mask, time);
        _time = time;
    }

    public async Task<SsmAnswer> CallAsync(string operation, JsonObject input, CancellationToken cancel)
    {
        var answer = await CallPatientlyAsync(operation, input, cancel);
        if (!answer.RefusesKeys)
        {
            return answer;
        }

        _credentials.Forget();
        return await CallPatientlyAsync(operation, input, cancel);
    }

    public void Dispose() => _endpoint.Dispose();

    /// <summary>All hosts of an account share its rate, so the pauses are random.</summary>
    private async Task<SsmAnswer> CallPatientlyAsync(string operation, JsonObject input, CancellationToken cancel)
    {
        for (int attempt = 1, pause = FirstPauseMilliseconds; ; attempt++, pause *= 2)
        {
            var answer = await CallOnceAsync(operation, input, cancel);
            if (!answer.MayPass || attempt == Attempts)
            {
                return answer;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(RandomNumberGenerator.GetInt32(pause, 2 * pause)), _time, cancel);
        }
    }

    private async Task<SsmAnswer> CallOnceAsync(string operation, JsonObject input, CancellationToken cancel)
    {
        var keys = await _credentials.GetAsync(cancel);
        var signature = new AwsSignature(keys, _region, "ssm", _time.GetUtcNow());
        return await _endpoint.AskAsync(
            node => signature.CreateRequest(new($"{node}/"), "application/x-amz-json-1.1", $"AmazonSSM.{operation}", input.ToJsonString()),
            reply => new SsmAnswer(reply, keys),
            _timeout,
            cancel);
    }
}
