using System.Globalization;
using System.Text.Json.Nodes;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Releases;

namespace Coreutil.Fleet.Registry;

// Turns the FormerRecords into those of this release, and back. Each write leaves a registry with the same meaning.
public sealed partial class EtcdRegistry
{
    /// <summary>The writes of one step must end within the engine's lease.</summary>
    private const int UnitsOfStep = 128;

    /// <summary>A dump is one value in etcd.</summary>
    private const int KeysOfDump = 500;

    /// <summary>In this time the first machine gets the earlier release, which then holds the migration back by itself.</summary>
    private static readonly TimeSpan _downgradeTtl = TimeSpan.FromDays(1);

    public async Task MigrateAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (!snapshot.IsMigrated)
        {
            await (MayMigrate(snapshot) ? BeginMigrationAsync(snapshot, cancel) : Task.CompletedTask);
            return;
        }

        // The engine of 0.7.0 would see no owners, and so would start a strict unit without its data.
        string bar = LastingBar.ToString(CultureInfo.InvariantCulture);
        if (snapshot.EngineVersion != bar && !(snapshot.Apps.IsEmpty && snapshot.FormerUnits.IsEmpty))
        {
            await EchoAsync(keys.SetAsync(paths.EngineVersion, bar, new(), cancel), cancel);
        }

        await RewriteUnitsAsync(snapshot.FormerUnits.Take(UnitsOfStep), cancel);
        foreach (var preview in snapshot.FormerPreviews.Values)
        {
            await TakeInAsync(preview, cancel);
        }
    }

    /// <summary>Writes the present facts into the keys of 0.7.0, and lets its engine lead again. It can be repeated.</summary>
    public async Task RevertMigrationAsync(CancellationToken cancel)
    {
        await keys.SetAsync(paths.RecordFormat, FormerRecords.Kept, new(_downgradeTtl), cancel);
        var snapshot = await RegistryTree.ReadAsync(keys, paths, cancel, patience: TimeSpan.FromMinutes(1));
        await RewriteUnitsAsync(snapshot.Jobs.Keys, cancel);
        foreach (var app in snapshot.Apps.Values)
        {
            foreach (var preview in app.Previews)
            {
                await SwapFormerPreviewAsync(present: null, preview, cancel);
            }

            // After the next upgrade, an unfinished end would destroy the units that 0.7.0 has deployed meanwhile.
            // A maintenance would close the site again, although 0.7.0 has opened it.
            await ChangeAppAsync(
                app.Name, found => found is null ? null : found with { Previews = [], State = AppState.Live, ClosedSince = null }, cancel);
        }

        await TryDeleteAsync(paths.EngineVersion, new(PrevValue: LastingBar.ToString(CultureInfo.InvariantCulture)), cancel);
        await TryDeleteAsync(paths.SavedRecords, new(IsRecursive: true), cancel);
    }

    /// <summary>A command that is writing has chosen its keys already.</summary>
    private static bool MayMigrate(RegistrySnapshot snapshot) => snapshot is { RecordFormat: null, Machines.IsEmpty: false }
        && !snapshot.Machines.Values.Any(machine => PreviousRelease.ReadsFormerRecords(machine.CoreutilVersion))
        && snapshot.Tickets.Values.All(ticket => ticket.Attempt is null);

    private async Task<bool> IsMigratedAsync(CancellationToken cancel) =>
        IsLive ? Snapshot.IsMigrated : await TryReadAsync(paths.RecordFormat, new(IsQuorum: true), cancel) == FormerRecords.Migrated;

    private async Task BeginMigrationAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var ofUnits = snapshot.FormerUnits.IsEmpty ? [] : await keys.ListFilesAsync(paths.AllJobs, cancel);
        var lines =
            from node in ofUnits.Concat(await keys.ListFilesAsync(paths.Previews, cancel))
            where FormerRecords.IsKey(RegistryTree.RelativeName(node.Key, paths.Root)!)
            select new JsonObject { ["key"] = node.Key, ["value"] = node.Value }.ToJsonString();
        await TryDeleteAsync(paths.SavedRecords, new(IsRecursive: true), cancel);
        foreach (var (number, dump) in lines.Chunk(KeysOfDump).Index())
        {
            await keys.SetAsync($"{paths.SavedRecords}/{number}", string.Join('\n', dump), new(), cancel);
        }

        await SwapAsync(paths.RecordFormat, text => text is null, FormerRecords.Migrated, cancel);
    }

    /// <summary>Stores the records unchanged, in the keys of the present format.</summary>
    private Task RewriteUnitsAsync(IEnumerable<string> units, CancellationToken cancel) =>
        Waiting.EachAsync(units, Writers, name => ChangeUnitAsync(name, unit => unit, cancel));

    /// <summary>The copy goes again if the original has changed meanwhile, because a user may have made the preview permanent.</summary>
    private async Task TakeInAsync(Preview preview, CancellationToken cancel)
    {
        await ChangeAppAsync(preview.App, found => (found ?? AppRecord.Create(preview.App)).With(preview.Id, preview), cancel);
        if (!await SwapFormerPreviewAsync(preview, wanted: null, cancel))
        {
            await ChangeAppAsync(preview.App, found => found?.With(preview.Id, preview: null), cancel);
        }
    }

    private async Task<bool> SwapFormerPreviewAsync(Preview? present, Preview? wanted, CancellationToken cancel)
    {
        string key = FormerRecords.KeyOf((present ?? wanted)!, paths);
        return await SwapAsync(key, IsPresent, OperationJson.WritePreview(wanted), cancel) > 0;

        bool IsPresent(string? text) => OperationJson.WritePreview(OperationJson.ReadPreview(text)) == OperationJson.WritePreview(present);
    }
}
