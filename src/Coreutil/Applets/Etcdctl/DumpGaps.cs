using System.Text.Unicode;
using Coreutil.Core.Go;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Applets.Etcdctl;

/// <summary>Finds what a dump lacks. A dump has the tree that the v2 API shows, and only the v3 API can list all keys.</summary>
internal sealed class DumpGaps
{
    private const string BareKeys = "/_v3/";
    private const string Remedy = "'etcdctl3 snapshot save' and 'etcdctl3 copy' keep all keys";

    private readonly Gateway _gateway;
    private readonly ExactKeys _keys;
    private readonly HashSet<string> _dumped = new(StringComparer.Ordinal);

    /// <summary>The keys in whose values the v2 API may have replaced bytes.</summary>
    private readonly List<string> _suspects = [];

    private GatewayStore _store;
    private bool _isOverV3;
    private ulong _revision;
    private string? _failure;

    private DumpGaps(Gateway gateway) => (_gateway, _keys) = (gateway, new(gateway));

    /// <summary>The server has the v3 API, so hidden keys are found too.</summary>
    public bool CanList => _store != GatewayStore.None && (_isOverV3 || _store == GatewayStore.Shared);

    /// <summary>Call it before the dump, because keys that are created later are not missed.</summary>
    public static async Task<DumpGaps> BeginAsync(EtcdctlClient client, CancellationToken cancel)
    {
        var gaps = new DumpGaps(new(client.Http));
        await gaps.TryAsync(async () =>
        {
            gaps._store = await gaps._gateway.FindStoreAsync(cancel);
            if (gaps._store != GatewayStore.None)
            {
                gaps._isOverV3 = await client.IsV3Async(cancel);
                gaps._revision = await gaps._keys.ReadRevisionAsync(cancel);
            }
        });
        return gaps;
    }

    public void Note(TreeRecord record)
    {
        if (!CanList || record.Value is not { } value)
        {
            return;
        }

        _dumped.Add(KeyOf(record.Key));
        if (!_isOverV3 && value.Contains('\uFFFD', StringComparison.Ordinal))
        {
            _suspects.Add(KeyOf(record.Key));
        }
    }

    /// <summary>Returns the warnings about a finished dump.</summary>
    public async Task<List<string>> FindAsync(string[] roots, CancellationToken cancel)
    {
        var missing = new HashSet<string>(StringComparer.Ordinal);
        var altered = new HashSet<string>(StringComparer.Ordinal);
        if (_store != GatewayStore.None && _failure is null)
        {
            await TryAsync(CompareAsync);
        }

        string?[] warnings =
        [
            Describe("keys of the v3 API that the dump leaves out", missing),
            Describe("values that are not UTF-8, and have other bytes in the dump", altered),
            CanList && _failure is not null ? $"cannot check whether the dump leaves out keys of the v3 API: {_failure}" : null,
        ];
        return [.. warnings.OfType<string>()];

        async Task CompareAsync()
        {
            foreach (var range in roots.SelectMany(RangesOf))
            {
                await _keys.ListAsync(range, Check, cancel);
            }

            var stored = await _gateway.ReadAsync(_suspects.Select(KeyRange.Only), cancel);
            altered.UnionWith(stored.Where(key => !Utf8.IsValid(key.Value.Array)).Select(key => key.Key));
        }

        void Check(StoredKey key)
        {
            if (key.Created <= _revision && !_dumped.Contains(key.Key))
            {
                missing.Add(key.Key);
            }
        }
    }

    private static string? Describe(string what, HashSet<string> keys) =>
        keys.Count == 0 ? null : $"{what}: {keys.Count}, such as {string.Join(", ", keys.Take(3).Select(GoQuote.Quote))}. {Remedy}";

    private string KeyOf(string path) => !_isOverV3 && path.StartsWith(BareKeys, StringComparison.Ordinal) ? path[BareKeys.Length..] : path;

    private KeyRange[] RangesOf(string root) => GoPath.Clean($"/{root}") switch
    {
        "/" => [new("\0", "\0")],
        "/_v3" when !_isOverV3 => [new("\0", "/"), new("0", "\0")],
        var path => [KeyRange.Only(KeyOf(path)), KeyRange.Below(KeyOf(path))],
    };

    /// <summary>The dump must work without the check, as for a user who may read only a part of the keys.</summary>
    private async Task TryAsync(Func<Task> check)
    {
        try
        {
            await check();
        }
        catch (Exception failure) when (failure is EtcdApiException or EtcdException or EtcdProtocolException or EtcdUnavailableException)
        {
            _failure = failure.Message;
        }
    }
}
