using Amazon.Runtime;
using Amazon.SimpleSystemsManagement;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;
using Coreutil.Core.Secrets;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Calls the API of AWS Systems Manager. It waits while it is throttled, and replaces credentials that it refuses.</summary>
/// <param name="onOrigin">Called with the origin of the credentials, the first time and when it changes.</param>
internal sealed class SsmClient(AwsSources sources, SecretMask mask, Action<string> onOrigin, TimeProvider time)
{
    private readonly Throttling _ofSsm = new(time);
    private readonly Throttling _ofSource = new(time);
    private (AwsSource Source, AWSCredentials Credentials)? _opened;
    private string _lastOrigin = "";

    /// <param name="key">Names the request in an error.</param>
    /// <exception cref="ConfdException">The request has failed. <see cref="SsmFailure.CodeOf"/> tells why.</exception>
    public async Task<T> CallAsync<T>(string key, Func<AmazonSimpleSystemsManagementClient, Task<T>> call, CancellationToken cancel)
    {
        var keys = await GetKeysAsync(cancel);
        try
        {
            return await SendAsync(key, keys, call, cancel);
        }
        catch (ConfdException failure) when (failure.Refusal is not null)
        {
            var fresh = await GetKeysAsync(cancel);
            if (fresh.GetCredentials().Equals(keys.GetCredentials()))
            {
                _opened = null;
                throw;
            }

            return await SendAsync(key, fresh, call, cancel);
        }
    }

    private Task<FetchedKeys> GetKeysAsync(CancellationToken cancel) => _ofSource.RepeatAsync(() => FetchKeysAsync(cancel), cancel);

    /// <summary>The SDK keeps credentials until shortly before they expire. It has no time limit for some of their sources.</summary>
    private async Task<FetchedKeys> FetchKeysAsync(CancellationToken cancel)
    {
        var (source, credentials) = (_opened?.Source ?? sources.Choose(), _opened?.Credentials);
        _opened = null;
        try
        {
            credentials ??= await Task.Run(source.Open, cancel).WaitAsync(AwsSdk.Timeout, time, cancel);
            var keys = await credentials.GetCredentialsAsync().WaitAsync(AwsSdk.Timeout, time, cancel);
            _opened = (source, credentials);
            ReportOrigin(source.Origin);
            return new(keys, source.Origin, mask);
        }
        catch (Exception failure) when (failure is not ConfdException && !cancel.IsCancellationRequested)
        {
            throw SsmFailure.OfSource(source, failure);
        }
    }

    private void ReportOrigin(string origin)
    {
        if (origin != _lastOrigin)
        {
            _lastOrigin = origin;
            onOrigin(origin);
        }
    }

    /// <summary>All clients of the SDK share their connections.</summary>
    private Task<T> SendAsync<T>(
        string key, FetchedKeys keys, Func<AmazonSimpleSystemsManagementClient, Task<T>> call, CancellationToken cancel)
    {
        return _ofSsm.RepeatAsync(SendOnceAsync, cancel);

        async Task<T> SendOnceAsync()
        {
            try
            {
                using var ssm = new AmazonSimpleSystemsManagementClient(keys, AwsSdk.Configure(new AmazonSimpleSystemsManagementConfig()));
                return await call(ssm);
            }
            catch (Exception failure) when (!cancel.IsCancellationRequested)
            {
                var described = SsmFailure.OfRead(key, keys.Origin, failure);
                if (described.Refusal is not null)
                {
                    _opened = null;
                }

                throw described;
            }
        }
    }
}
