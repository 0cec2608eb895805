using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

// The writes of the records of units and applications. Each is a compare-and-swap.
public sealed partial class EtcdRegistry
{
    private const int MostRecordSwaps = 20;

    public Task SetOwnerAsync(IEnumerable<string> units, string? app, CancellationToken cancel)
    {
        return Waiting.EachAsync(units, Writers, name => ChangeUnitAsync(name, Own, mayBeNew: true, cancel));

        UnitRecord Own(UnitRecord unit) => unit with { App = app ?? unit.App, IsDeployed = true };
    }

    public Task<ulong> ChangeUnitAsync(string name, Func<UnitRecord, UnitRecord> change, CancellationToken cancel) =>
        ChangeUnitAsync(name, change, mayBeNew: false, cancel);

    public async Task<ulong> ChangeAppAsync(string app, Func<AppRecord?, AppRecord?> change, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < MostRecordSwaps; attempt++)
        {
            var found = await keys.FindAsync(paths.AppRecord(app), cancel);
            var present = OperationJson.ReadApp(app, found?.Value);
            string? wanted = OperationJson.WriteApp(change(present));
            if (wanted == OperationJson.WriteApp(present))
            {
                return 0;
            }

            if (await keys.SwapAsync(paths.AppRecord(app), found, wanted, cancel) is > 0 and var index)
            {
                await mirror.WaitForIndexAsync(index, _longestEcho, cancel);
                return index;
            }
        }

        throw new EtcdProtocolException($"other machines keep changing {paths.AppRecord(app)}: try again");
    }

    public Task<bool> ChangePreviewAsync(Preview? present, Preview? wanted, CancellationToken cancel)
    {
        string app = (present ?? wanted)!.App;
        return TryChangeAppAsync(app, found => found ?? AppRecord.Create(app), present, wanted, cancel);
    }

    public async Task<bool> TryChangeAppAsync(
        string app, Func<AppRecord?, AppRecord?> change, Preview? present, Preview? wanted, CancellationToken cancel)
    {
        var preview = present ?? wanted;
        bool hasOwnKey = preview is not null && !await IsMigratedAsync(cancel);
        bool isAccepted = false;
        await ChangeAppAsync(app, Change, cancel);
        if (isAccepted && hasOwnKey)
        {
            isAccepted = await SwapFormerPreviewAsync(present, wanted, cancel);
        }

        if (isAccepted && preview is not null && wanted is null)
        {
            await TryDeleteAsync($"{paths.Previews}/{preview.Id}", new(IsRecursive: true), cancel);
        }

        return isAccepted;

        AppRecord? Change(AppRecord? found)
        {
            var next = change(found);
            if (preview is not null && !hasOwnKey)
            {
                var stored = found?.Previews.FirstOrDefault(one => one.Id == preview.Id);
                next = OperationJson.WritePreview(stored) == OperationJson.WritePreview(present) ? next?.With(preview.Id, wanted) : null;
            }

            isAccepted = next is not null;
            return next ?? found;
        }
    }

    /// <summary>A record without its unit is a leftover, so a new unit begins without it.</summary>
    private async Task<ulong> ChangeUnitAsync(string name, Func<UnitRecord, UnitRecord> change, bool mayBeNew, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < MostRecordSwaps; attempt++)
        {
            bool isMigrated = await IsMigratedAsync(cancel);
            var parts = (await keys.ListFilesAsync(paths.Job(name), cancel)).ToDictionary(node => Path.GetFileName(node.Key));
            var unit = parts.GetValueOrDefault("object");
            if (unit is null && !mayBeNew)
            {
                return 0;
            }

            var wanted = change(unit is null ? new(Guid.NewGuid().ToString("N")) : OperationJson.ReadUnit(name, unit.CreatedIndex, Value));
            var values = FormerRecords.ValuesOf(isMigrated ? new(wanted.Id) : wanted);
            values["x-unit"] = isMigrated ? JsonSerializer.Serialize(wanted, OperationJson.Default.UnitRecord) : null;
            if (await TryWritePartsAsync(name, parts, values, cancel) is { } index)
            {
                return index;
            }

            string? Value(string part) => parts.GetValueOrDefault(part)?.Value;
        }

        throw new EtcdProtocolException($"other machines keep changing {paths.UnitRecord(name)}: try again");
    }

    /// <summary>Deletes last, so no crash loses a fact. Returns the last index, or null if a key is no longer as it was found.</summary>
    private async Task<ulong?> TryWritePartsAsync(
        string unit, Dictionary<string, KeyNode> found, Dictionary<string, string?> values, CancellationToken cancel)
    {
        ulong index = 0;
        var changed = values.Where(part => part.Value != found.GetValueOrDefault(part.Key)?.Value);
        foreach (var (part, value) in changed.OrderBy(part => part.Value is null))
        {
            index = await keys.SwapAsync($"{paths.Job(unit)}/{part}", found.GetValueOrDefault(part), value, cancel);
            if (index == 0)
            {
                return null;
            }
        }

        await mirror.WaitForIndexAsync(index, _longestEcho, cancel);
        return index;
    }
}
