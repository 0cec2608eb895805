using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client;

/// <summary>The keys of the v2 API over HTTP. As in the upstream client, the conditions are in the query, and the value and TTL are in the body.</summary>
/// <param name="prefix">The part of the path before the key. It is empty for a discovery service, which has its keys at the root.</param>
public sealed class KeysApi(EtcdHttpClient http, string prefix = "/v2/keys") : IKeysApi
{
    public bool ReportsExpiry => true;

    /// <summary>A watch asks for all events that it has missed since its last poll. Upstream etcd ignores this and sends one.</summary>
    public bool IsBatching { get; init; }

    public CancellationToken Replaced => Restores.Replaced;

    internal RestoreDetector Restores { get; init; } = new();

    public Task<KeyResponse> GetAsync(string key, GetOptions options, CancellationToken cancel) =>
        SendAsync(
            new(HttpMethod.Get, PathOf(key, [("quorum", Text(options.IsQuorum)), ("recursive", Text(options.IsRecursive)), ("sorted", Text(options.IsSorted))]))
            {
                Patience = options.Patience,
                IsProbe = options.IsProbe,
            },
            isLinearizable: options.IsQuorum,
            cancel);

    public Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel)
    {
        var query = new List<(string, string)>();
        if (options.IsDirectory)
        {
            query.Add(("dir", "true"));
        }

        if (options.PrevExist is { } mustExist)
        {
            query.Add(("prevExist", Text(mustExist)));
        }

        if (options.PrevIndex > 0)
        {
            query.Add(("prevIndex", options.PrevIndex.ToString(CultureInfo.InvariantCulture)));
        }

        if (options.PrevValue is { } previous)
        {
            query.Add(("prevValue", previous));
        }

        if (options.IsRefresh)
        {
            query.Add(("refresh", "true"));
        }

        if (options.UnlessExists is { } marker)
        {
            query.Add(("x-unlessExists", marker));
        }

        return SendAsync(new(HttpMethod.Put, PathOf(key, query), FormOf(value, options.Ttl)), isLinearizable: true, cancel);
    }

    public Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel) =>
        SendAsync(new(HttpMethod.Post, PathOf(directory, []), FormOf(value, ttl)), isLinearizable: true, cancel);

    public Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel)
    {
        var query = new List<(string, string)>();
        if (options.IsDirectory)
        {
            query.Add(("dir", "true"));
        }

        if (options.PrevIndex > 0)
        {
            query.Add(("prevIndex", options.PrevIndex.ToString(CultureInfo.InvariantCulture)));
        }

        if (options.PrevValue is { } previous)
        {
            query.Add(("prevValue", previous));
        }

        if (options.IsRecursive)
        {
            query.Add(("recursive", "true"));
        }

        if (options.UnchangedSince is { } index)
        {
            query.Add(("x-unchangedSince", index.ToString(CultureInfo.InvariantCulture)));
        }

        return SendAsync(new(HttpMethod.Delete, PathOf(key, query)), isLinearizable: true, cancel);
    }

    public async Task<string[]> RenewAsync(KeyValuePair<string, string>[] values, TimeSpan ttl, CancellationToken cancel)
    {
        var rest = new List<KeyValuePair<string, string>>();
        foreach (var batch in values.Chunk(RefreshBatch.MostKeys))
        {
            var further = batch.Skip(1).SelectMany<KeyValuePair<string, string>, KeyValuePair<string, string>>(
                (pair, number) => [new(RefreshBatch.KeyField(number), pair.Key), new(RefreshBatch.ValueField(number), pair.Value)]);
            string path = PathOf(batch[0].Key, [("prevValue", batch[0].Value), ("refresh", "true")]);

            // A second copy only renews the same values again, so this request may go to each endpoint.
            var reply = await http.SendAsync(new(HttpMethod.Put, path, [.. FormOf(value: null, ttl), .. further]), cancel);
            string marks = (reply.IsSuccess ? "1" : "0") + reply.Refreshed;
            rest.AddRange(batch.Where((_, number) => marks.ElementAtOrDefault(number) != '1'));
        }

        return await KeyRefresh.EachAsync(this, rest, ttl, cancel);
    }

    public IAsyncEnumerable<KeyEvents> WatchAsync(string key, bool isRecursive, ulong firstIndex, CancellationToken cancel) =>
        IsBatching ? WatchBatchesAsync(key, isRecursive, firstIndex, cancel) : LongPolls.ChainAsync((index, stop) => WaitAsync(key, isRecursive, index, stop), firstIndex, cancel);

    /// <summary>Waits in one long poll for the first event at or after <paramref name="waitIndex"/>.</summary>
    internal async Task<KeyResponse> WaitAsync(string key, bool isRecursive, ulong waitIndex, CancellationToken cancel)
    {
        var before = Restores.Now;
        var response = Read(await PollAsync(PollOf(key, isRecursive, waitIndex), before, cancel));
        Restores.OnAnswer(before, "", response.Node.ModifiedIndex, isLinearizable: false);
        return response;
    }

    private async IAsyncEnumerable<KeyEvents> WatchBatchesAsync(string key, bool isRecursive, ulong next, [EnumeratorCancellation] CancellationToken cancel)
    {
        for (; ; )
        {
            var before = Restores.Now;
            var batch = ReadBatch(await PollAsync(PollOf(key, isRecursive, next, ("x-batch", "true")), before, cancel));
            Restores.OnAnswer(before, "", batch.Index, isLinearizable: false);
            next = batch.Index + 1;
            yield return batch;
        }
    }

    /// <summary>Looks at the headers at once, because a restored store may send no event for a long time.</summary>
    private Task<EtcdReply> PollAsync(EtcdRequest poll, RestoreDetector.Known before, CancellationToken cancel) => http.SendAsync(
        poll with { OnBegun = begun => Restores.OnAnswer(before, begun.ClusterId, begun.EtcdIndex, isLinearizable: false) }, cancel);

    private EtcdRequest PollOf(string key, bool isRecursive, ulong waitIndex, params (string, string)[] further) => new(
        HttpMethod.Get,
        PathOf(key, [("recursive", Text(isRecursive)), ("wait", "true"), ("waitIndex", waitIndex.ToString(CultureInfo.InvariantCulture)), .. further]),
        IsLongPoll: true);

    private static KeyEvents ReadBatch(EtcdReply reply)
    {
        var events = ImmutableArray.CreateBuilder<KeyEvent>();
        ReadOnlySpan<byte> lines = reply.Body.AsSpan().TrimEnd((byte)'\n');
        foreach (var line in lines.Split((byte)'\n'))
        {
            events.Add(Read(reply with { Body = reply.Body[line] }).Event);
        }

        return new(events.DrainToImmutable(), reply.EtcdIndex);
    }

    private async Task<KeyResponse> SendAsync(EtcdRequest request, bool isLinearizable, CancellationToken cancel)
    {
        var before = Restores.Now;
        var reply = await http.SendAsync(request with { IsWrite = request.Method != HttpMethod.Get }, cancel);

        // A member may decide other refusals alone, with its own index.
        bool isDecidedByCluster = reply.IsSuccess || reply.Status == (int)HttpStatusCode.NotFound;
        Restores.OnAnswer(before, reply.ClusterId, reply.EtcdIndex, isLinearizable && isDecidedByCluster);
        return Read(reply);
    }

    private static KeyResponse Read(EtcdReply reply)
    {
        if (reply.IsSuccess)
        {
            try
            {
                return new(EtcdJson.ReadEvent(reply.Body), reply.EtcdIndex);
            }
            catch (JsonException malformed)
            {
                throw NotTheApi(reply, malformed);
            }
        }

        if (EtcdJson.ReadError(reply.Body) is { } error)
        {
            throw new EtcdException(error);
        }

        // The port of a member refuses some requests before the API sees them, and so does a proxy.
        throw reply.Status == (int)HttpStatusCode.NotFound
            ? NotTheApi(reply, null)
            : new EtcdProtocolException(EtcdHttpClient.DescribeRefusal(reply)) { Status = (HttpStatusCode)reply.Status };
    }

    private static EtcdProtocolException NotTheApi(EtcdReply reply, Exception? inner) =>
        new("client: response is invalid json. The endpoint is probably not valid etcd cluster endpoint.", inner) { IsUnknownPath = reply.Status == (int)HttpStatusCode.NotFound };

    private string PathOf(string key, List<(string Name, string Value)> query)
    {
        string path = prefix + GoEscape.Path(GoPath.CleanRequest(key) is var clean && (clean.Length > 1 || key.EndsWith('/')) ? clean : "");
        return query.Count == 0 ? path : $"{path}?{string.Join('&', query.Select(field => $"{field.Name}={GoEscape.Query(field.Value)}"))}";
    }

    private static ImmutableArray<KeyValuePair<string, string>> FormOf(string? value, TimeSpan? ttl)
    {
        var form = ImmutableArray.CreateBuilder<KeyValuePair<string, string>>(2);
        if (ttl is { } lifetime)
        {
            form.Add(new("ttl", ((long)lifetime.TotalSeconds).ToString(CultureInfo.InvariantCulture)));
        }

        if (value is not null)
        {
            form.Add(new("value", value));
        }

        return form.ToImmutable();
    }

    private static string Text(bool value) => value ? "true" : "false";
}
