using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.Failover;

/// <summary>
/// Keeps the delayed copy of a creation from bringing back a key that was removed since. A missing key has no index to compare, so each
/// creation names a marker that must be missing too. After a creation without an answer, the client writes that marker before it creates or
/// removes anything else, and goes on with a new one.
/// </summary>
/// <param name="directory">The place of the markers.</param>
public sealed class RevocableCreations(IKeysApi inner, string directory) : ForwardingKeys(inner)
{
    /// <summary>Linux stops retransmitting after a quarter of this time.</summary>
    private static readonly TimeSpan _markerTtl = TimeSpan.FromHours(1);

    private Marker _marker = new(directory);

    public override async Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel)
    {
        // A key that needs renewals soon ends by itself.
        if (options.PrevExist != false || options.IsRenewed)
        {
            return await Inner.SetAsync(key, value, options, cancel);
        }

        for (; ; )
        {
            await RevokeUnansweredAsync(cancel);
            var marker = _marker;
            try
            {
                return await Inner.SetAsync(key, value, options with { UnlessExists = marker.Key }, cancel);
            }
            catch (EtcdException refused) when (refused.Error.Code == EtcdErrorCode.TestFailed && marker.HasUnansweredCreation)
            {
                // The marker of another creation has overtaken this one.
            }
            catch (Exception failure) when (failure is EtcdUnavailableException { IsResultUnknown: true } or OperationCanceledException)
            {
                marker.HasUnansweredCreation = true;
                throw;
            }
        }
    }

    public override async Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel)
    {
        await RevokeUnansweredAsync(cancel);
        return await Inner.DeleteAsync(key, options, cancel);
    }

    private async Task RevokeUnansweredAsync(CancellationToken cancel)
    {
        var marker = _marker;
        if (!marker.HasUnansweredCreation)
        {
            return;
        }

        try
        {
            await Inner.SetAsync(marker.Key, "", new(_markerTtl), cancel);
        }
        catch (EtcdException)
        {
            // A full store must still take removals.
        }

        Interlocked.CompareExchange(ref _marker, new(directory), marker);
    }

    private sealed class Marker(string directory)
    {
        public string Key { get; } = $"{directory}/{Guid.NewGuid():N}";

        public bool HasUnansweredCreation { get; set; }
    }
}
