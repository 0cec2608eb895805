using System.Collections.Immutable;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Core.Go;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Confd.Backends;

/// <summary>Reads the keys of etcd 3. Missing keys are no error. All keys of a resource are read at the same revision (confd.md §8).</summary>
internal sealed class EtcdV3Backend : IBackend
{
    private readonly EtcdHttpClient _http;
    private readonly TimeProvider _time;
    private readonly Gateway _gateway;
    private readonly GuardedKeys _watched;
    private readonly Throttling _throttling;

    public EtcdV3Backend(EtcdHttpClient http, TimeProvider time, Action<string>? onSilence = null)
    {
        (_http, _time, _gateway, _throttling) = (http, time, new(http), new(time));
        _watched = new(new GatewayKeys(_gateway, time) { WatchesHiddenKeys = true }, http.Choice, GuardedKeys.UsualLimit, time, onSilence);
    }

    public async Task<IReadOnlyList<KeyValuePair<string, string>>> GetValuesAsync(KeyRequest request, CancellationToken cancel)
    {
        var found = await _throttling.RepeatAsync(ReadOnceAsync, cancel);
        return [.. found.Select(key => KeyValuePair.Create(GoText.FromBytes(RawText.Encode(key.Key)), GoText.FromBytes(key.Value.Span)))];

        async Task<ImmutableArray<StoredKey>> ReadOnceAsync()
        {
            try
            {
                return await ReadAsync([.. request.Keys.SelectMany(RangesOf)], cancel);
            }
            catch (Exception refused) when (refused is EtcdApiException or EtcdUnavailableException or EtcdProtocolException)
            {
                throw EtcdFailure.Of($"etcdv3: {refused.Message}", refused);
            }
        }
    }

    public IAsyncEnumerable<BackendChange> WatchAsync(string prefix, CancellationToken cancel) =>
        EtcdBackend.WatchAsync(_watched, _time, prefix, cancel);

    public void Dispose() => _http.Dispose();

    /// <summary>True if etcd 3 has accepted the login, and the user's roles do not cover the request.</summary>
    public static bool LacksRight(Exception refused) => refused.Message.Contains("etcdserver: permission denied", StringComparison.Ordinal);

    private static IEnumerable<KeyRange> RangesOf(string key) => key == "/" ? [KeyRange.Below(key)] : [KeyRange.Only(key), KeyRange.Below(key)];

    /// <summary>A role for /app/* does not cover the key /app, so a refused read is repeated without such single keys.</summary>
    private async Task<ImmutableArray<StoredKey>> ReadAsync(KeyRange[] ranges, CancellationToken cancel)
    {
        try
        {
            return await _gateway.ReadAsync(ranges, cancel);
        }
        catch (EtcdApiException refused) when (LacksRight(refused))
        {
            var needed = new List<KeyRange>();
            foreach (var range in ranges)
            {
                if (range.End is not null || await MayReadAsync(range, cancel))
                {
                    needed.Add(range);
                }
            }

            return await _gateway.ReadAsync(needed, cancel);
        }
    }

    private async Task<bool> MayReadAsync(KeyRange range, CancellationToken cancel)
    {
        try
        {
            await _gateway.ReadAsync([range], cancel);
            return true;
        }
        catch (EtcdApiException refused) when (LacksRight(refused))
        {
            return false;
        }
    }
}
