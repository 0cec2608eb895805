using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.Failover;

/// <summary>
/// Takes writes past a member that does not answer, and carries none out twice. A write is repeated only if its condition lets just one
/// copy succeed. Any other write is sent once, to a member that has just answered.
/// </summary>
public sealed class RetryingWrites(IKeysApi inner, EndpointChoice endpoints, TimeProvider time) : ForwardingKeys(inner)
{
    private static readonly TimeSpan _proofLifetime = TimeSpan.FromSeconds(1);
    private volatile Proof? _proof;

    /// <summary>
    /// A write without an answer has succeeded if the key is as it wanted. That is right only if rivals never write the same value, which
    /// the users of a lock may do.
    /// </summary>
    public bool RecognizesValues { get; init; }

    public override async Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel)
    {
        try
        {
            bool isRepeatable = options.PrevIndex > 0 || options.PrevExist == false;
            return await WriteAsync(key, isRepeatable, () => Inner.SetAsync(key, value, options, cancel), cancel);
        }
        catch (EtcdUnavailableException failure) when (failure.IsResultUnknown && RecognizesValues && value is not null)
        {
            var (node, index) = await ReadBackAsync(key, failure, cancel);
            if (node is null || node.Value != value || node.ModifiedIndex <= options.PrevIndex)
            {
                throw;
            }

            // The value may be from an earlier heartbeat, and the caller counts the TTL from this one.
            var renewal = options with { PrevExist = null, PrevValue = null, PrevIndex = node.ModifiedIndex };
            return options.Ttl is null ? new(new("set", node), index) : await Inner.SetAsync(key, value, renewal, cancel);
        }
    }

    public override Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel) =>
        WriteAsync(directory, isRepeatable: false, () => Inner.CreateInOrderAsync(directory, value, ttl, cancel), cancel);

    public override async Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel)
    {
        int attempts = 0;
        try
        {
            bool isRepeatable = options.PrevIndex > 0 || options.UnchangedSince is not null;
            return await WriteAsync(key, isRepeatable, SendAsync, cancel);
        }
        catch (EtcdUnavailableException failure) when (failure.IsResultUnknown && RecognizesValues)
        {
            var (node, index) = await ReadBackAsync(key, failure, cancel);
            if (node is not null)
            {
                throw;
            }

            return new(new("delete", new() { Key = key, ModifiedIndex = index }), index);
        }

        async Task<KeyResponse> SendAsync()
        {
            if (++attempts > 1 && options.UnchangedSince is { } since)
            {
                await RequireUnchangedAsync(key, since, cancel);
            }

            return await Inner.DeleteAsync(key, options, cancel);
        }
    }

    /// <summary>Upstream's v2 API ignores the condition of a directory, so the client tests it before it repeats the removal.</summary>
    private async Task RequireUnchangedAsync(string key, ulong since, CancellationToken cancel)
    {
        var found = await Inner.GetAsync(key, new(IsQuorum: true, IsRecursive: true), cancel);
        if (HasChanged(found.Node))
        {
            throw new EtcdException(new(EtcdErrorCode.TestFailed, $"{key} has changed", found.EtcdIndex));
        }

        bool HasChanged(KeyNode node) => node.ModifiedIndex > since || node.Nodes.Any(HasChanged);
    }

    private async Task<KeyResponse> WriteAsync(string key, bool isRepeatable, Func<Task<KeyResponse>> send, CancellationToken cancel)
    {
        // Without recognition, a refusal after a silent member would be an unknown result too.
        if (!isRepeatable || !RecognizesValues)
        {
            await FindMemberAsync(key, cancel);
        }

        try
        {
            var response = await send();
            _proof = new(endpoints.Current, time.GetTimestamp());
            return response;
        }
        catch (EtcdUnavailableException failure) when (failure.IsResultUnknown && isRepeatable)
        {
            if (await TryRepeatAsync(send, failure) is { } response)
            {
                return response;
            }

            throw;
        }
    }

    /// <summary>Returns null if the result stays unknown. A refusal tells nothing, because the first copy may have caused it.</summary>
    private async Task<KeyResponse?> TryRepeatAsync(Func<Task<KeyResponse>> send, EtcdUnavailableException first)
    {
        for (int left = Math.Max(1, endpoints.Count - 1); left > 0; left--)
        {
            try
            {
                return await send();
            }
            catch (EtcdUnavailableException again) when (again.IsResultUnknown)
            {
                // The client has left this endpoint too.
            }
            catch (Exception failure) when (failure is EtcdException or EtcdUnavailableException)
            {
                first.IsConditionFalse = ConditionalWrites.IsOutdated(failure);
                break;
            }
        }

        return null;
    }

    /// <summary>A quorum read goes from endpoint to endpoint, and leaves the client at one that can write.</summary>
    private async Task FindMemberAsync(string key, CancellationToken cancel)
    {
        bool isProven = _proof is { } proof && proof.Endpoint == endpoints.Current && time.GetElapsedTime(proof.Time) < _proofLifetime;
        if (isProven || endpoints.Count == 1)
        {
            return;
        }

        try
        {
            // The key itself may be a large directory.
            await Inner.GetAsync($"{key.TrimEnd('/')}/_", new(IsQuorum: true) { IsProbe = true }, cancel);
        }
        catch (EtcdException)
        {
            // A refusal is an answer too.
        }
    }

    private async Task<(KeyNode? Node, ulong Index)> ReadBackAsync(string key, EtcdUnavailableException unknown, CancellationToken cancel)
    {
        try
        {
            return await Inner.LookUpAsync(key, new(IsQuorum: true), cancel);
        }
        catch (Exception failure) when (failure is EtcdException or EtcdUnavailableException)
        {
            throw unknown;
        }
    }

    private sealed record Proof(ChosenEndpoint Endpoint, long Time);
}
