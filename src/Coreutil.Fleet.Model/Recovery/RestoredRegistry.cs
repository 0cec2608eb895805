using System.Collections.Immutable;
using System.Security.Cryptography;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Recovery;

/// <summary>A machine that a restored registry knows.</summary>
/// <param name="Address">Empty if the registry does not tell it.</param>
/// <param name="Api">The address of its fleetd for other machines, or null.</param>
/// <param name="StickyUnits">The wanted units that cannot leave the machine.</param>
public sealed record RecordedMachine(string Id, string Address, Uri? Api, ImmutableArray<string> StickyUnits)
{
    /// <summary>Those of them that an unload does not release.</summary>
    public ImmutableArray<string> StrictUnits { get; init; } = [];

    /// <summary>Those of them that have <c>Backup=</c>.</summary>
    public ImmutableArray<string> BackedUpUnits { get; init; } = [];

    /// <summary>The sticky units, in groups that can leave the machine only together.</summary>
    public ImmutableArray<string[]> Groups { get; init; } = [];
}

/// <summary>
/// Changes a restored registry before any fleetd uses it. The engine would otherwise move no unit, because most machines have vanished
/// together.
/// </summary>
public sealed class RestoredRegistry(IKeysApi keys, RegistryKeys layout)
{
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(5);

    private Dictionary<string, MirroredKey> _listing = [];
    private RegistrySnapshot _snapshot = RegistrySnapshot.Empty;

    /// <summary>Reads the registry, and returns the machines that have not left it. Call it before the other methods.</summary>
    public async Task<ImmutableArray<RecordedMachine>> ReadAsync(CancellationToken cancel)
    {
        var tree = await keys.FindAsync(layout.Tree, new(IsRecursive: true, IsQuorum: true, Patience: _patience), cancel);
        _listing = RegistryTree.Flatten(tree, layout.Root);
        var view = new RegistryView();
        view.Replace(_listing);
        _snapshot = view.Snapshot();
        var sticky = _snapshot.Jobs.Values
            .Where(job => job.Requirements.IsSticky && job.TargetState != TargetState.Inactive && job.TargetMachine is not null)
            .ToLookup(job => job.TargetMachine!, job => job.Name, StringComparer.Ordinal);
        var ids = _snapshot.Machines.Keys.Union(_snapshot.LostMachines).Union(sticky.Select(units => units.Key));
        var board = new Board(ClusterState.Of(_snapshot));
        return [.. ids.Order(StringComparer.Ordinal).Select(id => Describe(id, [.. sticky[id]], board))];
    }

    /// <summary>Lets the units of a machine move at once. Its address stays on record.</summary>
    public async Task ForgetAsync(RecordedMachine machine, DateTimeOffset lastSeen, CancellationToken cancel)
    {
        var host = _snapshot.HostOf(machine.Id) with { IsForgotten = true };
        await keys.SetAsync(layout.Host(machine.Id), RegistryJson.WriteHost(host), new(), cancel);
        await keys.SetAsync(layout.MachineGone(machine.Id), "true", new(), cancel);
        await NoteAbsenceAsync(machine, lastSeen, cancel);
        await DeleteAsync(layout.MachineHold(machine.Id), cancel);
        await DeleteAsync(layout.Assignment(machine.Id), cancel);
        foreach (var state in _snapshot.States.Where(state => state.MachineId == machine.Id))
        {
            await DeleteAsync(layout.State(state.UnitName, machine.Id), cancel);
        }
    }

    /// <summary>Keeps the units of a machine assigned to it until it registers again or is forgotten, because they may still run.</summary>
    public async Task HoldAsync(RecordedMachine machine, DateTimeOffset lastSeen, CancellationToken cancel)
    {
        await keys.SetAsync(layout.MachineHold(machine.Id), Holds.Write(Holds.Forever), new(), cancel);
        await NoteAbsenceAsync(machine, lastSeen, cancel);
    }

    /// <summary>Lets the restored machine register and lead without a wait, and take units also if it was drained.</summary>
    public async Task HandOverAsync(string machineId, CancellationToken cancel)
    {
        await DeleteAsync(layout.MachineObject(machineId), cancel);
        await DeleteAsync(layout.Drained(machineId), cancel);
        await DeleteAsync(layout.Lease, cancel);
        await DeleteAsync(layout.Members, cancel);
        await DeleteAsync(layout.Baselines, cancel);

        // The original may still run and use the same bucket, so this cluster needs an ID of its own.
        string[] lineage = [RandomNumberGenerator.GetHexString(SnapshotOwner.IdLength, lowercase: true), .. _snapshot.Lineage];
        await keys.SetAsync(layout.Lineage, string.Join(' ', lineage), new(), cancel);

        // A user may have prolonged a preview after the backup, or made it permanent.
        foreach (var app in _snapshot.Apps.Values.Where(app => app.Previews is not []))
        {
            var suspended = app with { Previews = Array.ConvertAll(app.Previews, preview => preview with { Deadline = null }) };
            await keys.SetAsync(layout.AppRecord(app.Name), OperationJson.WriteApp(suspended), new(), cancel);
        }

        foreach (var preview in _snapshot.FormerPreviews.Values.Select(preview => preview with { Deadline = null }))
        {
            await keys.SetAsync(FormerRecords.KeyOf(preview, layout), OperationJson.WritePreview(preview), new(), cancel);
        }

        // They may have ended after the backup, and must not run again.
        await DeleteAsync(layout.Operations, cancel);
        foreach (var record in _snapshot.Backups.Values.Where(record => record.Run?.HasReached(DataAction.Switch) == false))
        {
            var ended = record.End("the cluster was restored");
            await keys.SetAsync(layout.Backup(record.Unit), OperationJson.WriteBackup(ended), new(), cancel);
            await DeleteAsync(layout.Preparations, cancel);
            await DeleteAsync(layout.Assignment(machineId), cancel);
        }
    }

    private RecordedMachine Describe(string id, ImmutableArray<string> stickyUnits, Board board)
    {
        string apiText = _listing.GetValueOrDefault(RegistryTree.RelativeName(layout.MachineApi(id), layout.Root)!).Value;
        var api = Uri.TryCreate(apiText, UriKind.Absolute, out var parsed) ? parsed : null;
        var (address, _) = _snapshot.HostOf(id);
        var groups = board.GroupsOn(id).Select(group => group.Select(job => job.Name).Where(stickyUnits.Contains).ToArray());
        return new(id, address.Length > 0 ? address : api?.DnsSafeHost ?? "", api, stickyUnits)
        {
            StrictUnits = [.. stickyUnits.Where(unit => _snapshot.Jobs[unit].Requirements.IsStrict)],
            BackedUpUnits = [.. stickyUnits.Where(unit => _snapshot.Jobs[unit].Application.Backup is not null)],
            Groups = [.. groups.Where(group => group.Length > 0)],
        };
    }

    private async Task NoteAbsenceAsync(RecordedMachine machine, DateTimeOffset lastSeen, CancellationToken cancel)
    {
        await DeleteAsync(layout.MachineObject(machine.Id), cancel);
        if (_snapshot.Absent.GetValueOrDefault(machine.Id)?.LastSight is null)
        {
            await keys.SetAsync(layout.MachineLost(machine.Id), RegistryJson.WriteLastSight(new(lastSeen, machine.Address)), new(), cancel);
        }
    }

    private Task DeleteAsync(string key, CancellationToken cancel) => keys.DeleteIfPresentAsync(key, cancel, isRecursive: true);
}
