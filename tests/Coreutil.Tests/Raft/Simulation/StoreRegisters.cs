using System.Globalization;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Raft.Simulation;

/// <summary>Keeps the registers in the real store. An operation with an even ID uses the v2 API, and one with an odd ID uses v3.</summary>
internal sealed class StoreRegisters(StoreView start)
{
    private static readonly DateTimeOffset _now = DateTimeOffset.UnixEpoch;
    private readonly KeyStore _store = new(start);

    /// <summary>All registers have the value 0.</summary>
    public static StoreView Empty { get; } = Create();

    public StoreView View => _store.View;

    public long Read(RegisterOperation operation) => IsV2(operation)
        ? long.Parse(View.Keys.Find(KeyPath.Parse(KeyOf(operation.Key)).Components)!.Value!, CultureInfo.InvariantCulture)
        : long.Parse(View.V3!.Keys.Find(TreeKeys.KeyOf(KeyOf(operation.Key)))!.Value, CultureInfo.InvariantCulture);

    public void Write(RegisterOperation operation)
    {
        var (key, value, expected) = (KeyOf(operation.Key), $"{operation.Value}", $"{operation.Expected}");
        bool isSwap = operation.Action == RegisterAction.CompareAndSwap;
        if (IsV2(operation))
        {
            var set = new StoreCommand(StoreAction.Set, key, _now) { Value = value };
            _store.Apply(isSwap ? set with { Action = StoreAction.CompareAndSwap, PrevValue = expected } : set);
            return;
        }

        var same = new Compare { Key = V3Client.Bytes(key), Target = Compare.Types.CompareTarget.Value, Value = V3Client.Bytes(expected) };
        Compare[] conditions = isSwap ? [same] : [];
        _store.Apply(new V3Command.Txn(new() { Compare = { conditions }, Success = { V3Client.Put(key, value) } }), _now);
    }

    private static bool IsV2(RegisterOperation operation) => operation.Id % 2 == 0;

    private static string KeyOf(int register) => $"/k{register}";

    private static StoreView Create()
    {
        var store = new KeyStore(StoreView.Empty);
        for (int register = 0; register < RegisterMap.Keys; register++)
        {
            store.Apply(new StoreCommand(StoreAction.Set, KeyOf(register), _now) { Value = "0" });
        }

        store.Apply(new V3Command.Enable(), _now);
        return store.View;
    }
}
