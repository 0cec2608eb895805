using System.Text.Json;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>Keeps one leader's ledger in the registry. It sends no request while that is unchanged.</summary>
internal sealed class LedgerStore(IKeysApi keys, RegistryKeys paths, TimeProvider time)
{
    /// <summary>The cause of an alert may be worded anew at each look.</summary>
    private static readonly TimeSpan _rewordingInterval = TimeSpan.FromMinutes(1);

    private AlertLedger _stored = AlertLedger.Empty;
    private string? _text;
    private string? _unconfirmed;
    private long _storedAt;

    public async Task<AlertLedger> ReadAsync(CancellationToken cancel)
    {
        _text = (await keys.FindAsync(paths.AlertLedger, cancel))?.Value;
        return _stored = OperationJson.ReadLedger(_text);
    }

    /// <summary>Returns false if another leader has written meanwhile.</summary>
    public async Task<bool> WriteAsync(AlertLedger ledger, CancellationToken cancel)
    {
        bool isRecent = time.GetElapsedTime(_storedAt) < _rewordingInterval;
        bool isSame = isRecent ? AreSame(WithoutWords(ledger), WithoutWords(_stored)) : AreSame(ledger, _stored);
        if (isSame && _unconfirmed is null)
        {
            return true;
        }

        // A write whose response was lost may have been carried out.
        var found = await keys.FindAsync(paths.AlertLedger, cancel);
        if (found is not null && found.Value != _text && found.Value != _unconfirmed)
        {
            return false;
        }

        (_text, _unconfirmed) = (found?.Value, JsonSerializer.Serialize(ledger, OperationJson.Default.AlertLedger));
        if (await keys.SwapAsync(paths.AlertLedger, found, _unconfirmed, cancel) == 0)
        {
            return false;
        }

        (_stored, _text, _storedAt) = (ledger, _unconfirmed, time.GetTimestamp());
        _unconfirmed = null;
        return true;
    }

    private static bool AreSame(AlertLedger one, AlertLedger other) => one.Fired.SequenceEqual(other.Fired)
        && one.Pending.SequenceEqual(other.Pending) && one.Primaries.SequenceEqual(other.Primaries)
        && other with { Primaries = [] } == one with { Fired = other.Fired, Pending = other.Pending, Primaries = [] };

    private static AlertLedger WithoutWords(AlertLedger ledger) => ledger with
    {
        Fired = Array.ConvertAll(ledger.Fired, fired => fired with { Alert = WithoutWords(fired.Alert) }),
        Pending = Array.ConvertAll(ledger.Pending, WithoutWords),
    };

    private static Alert WithoutWords(Alert alert) => alert with { Cause = "", Next = "" };
}
