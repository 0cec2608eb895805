using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// Removes keys that nobody needs: states of absent machines, the additional keys of machines that do not come back, and unit files without a job. States of
/// absent machines would otherwise stay for a day if no upstream fleetd is in the cluster. States of present machines are never removed, because their units
/// may still run. A key must have been useless for a while, and is checked again before its removal.
/// </summary>
public sealed class RegistryCare(IKeysApi keys, RegistryKeys layout, TimeProvider time, ILogger log)
{
    /// <summary>
    /// The time before an unused unit file is removed. Upstream fleet never removes one. A submit first writes the file and then the job that uses it.
    /// </summary>
    public static readonly TimeSpan UnitFilePatience = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan _notesPatience = TimeSpan.FromMinutes(10);

    /// <summary>The time before the record of a lost machine is removed. Otherwise clusters that often replace machines would collect these records.</summary>
    private static readonly TimeSpan _lossPatience = TimeSpan.FromDays(7);
    private static readonly TimeSpan _sweepPeriod = TimeSpan.FromSeconds(30);
    private readonly Dictionary<string, long> _useless = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (string Value, long Stamp)> _removedFiles = new(StringComparer.Ordinal);
    private ImmutableSortedDictionary<string, MachineState> _machines = RegistrySnapshot.Empty.Machines;
    private int _reading = -1;
    private long _sweptAt = time.GetTimestamp();
    private RegistrySnapshot? _swept;

    public TimeSpan DepartureTtl { get; init; } = FleetConfig.DefaultDepartureTtl;

    /// <param name="snapshot">The registry.</param>
    /// <param name="reading">A number that changes when the whole registry was read again. All waiting times then start again.</param>
    /// <param name="late">Absent machines that keep their keys.</param>
    /// <param name="patience">How long a state must have belonged to an absent machine.</param>
    /// <param name="cancel">Cancels the work between two keys.</param>
    public async Task TidyAsync(RegistrySnapshot snapshot, int reading, ICollection<string> late, TimeSpan patience, CancellationToken cancel)
    {
        if (reading != _reading)
        {
            _reading = reading;
            _useless.Clear();
        }

        await NoteLostAsync(snapshot, patience, cancel);
        var used = snapshot.Jobs.Values.SelectMany(job => job.Version.Hashes)
            .Concat(snapshot.States.Where(state => state.Endpoint is not null || state.IsBusy).Select(state => state.UnitHash))
            .Concat(snapshot.BrokenJobs.Values.Select(job => job.UnitHash))
            .Concat(snapshot.Deployments.Values.SelectMany(deployment => deployment.Plan.Hashes))
            .Concat(snapshot.Operations.Values.SelectMany(operation => operation.Request.Files).Select(file => file.Hash))
            .ToHashSet(StringComparer.Ordinal);
        var seen = new HashSet<string>(StringComparer.Ordinal);
        foreach (var state in snapshot.States.Where(state => !late.Contains(state.MachineId) && !snapshot.Machines.ContainsKey(state.MachineId)))
        {
            if (IsDue(seen, layout.State(state.UnitName, state.MachineId), patience))
            {
                await RemoveStateAsync(state, cancel);
            }
        }

        foreach (var (id, absent) in snapshot.Absent.Where(machine => machine.Value.HasNotes && !late.Contains(machine.Key)))
        {
            if (IsDue(seen, layout.MachineApi(id), _notesPatience))
            {
                if (absent.IsGone)
                {
                    await TryRemoveAsync(layout.MachineLost(id), new(), cancel);
                }

                await TryRemoveAsync(layout.MachineApi(id), new(), cancel);
                await TryRemoveAsync(layout.MachineGone(id), new(), cancel);
                await TryRemoveAsync(layout.MachineHold(id), new(), cancel);
            }
        }

        foreach (string hash in snapshot.UnitFiles.Keys.Where(hash => !used.Contains(hash)))
        {
            if (IsDue(seen, layout.Unit(hash), UnitFilePatience))
            {
                await RemoveUnitFileAsync(hash, cancel);
            }
        }

        await ReturnUnitFilesAsync(snapshot, cancel);
        foreach (string useful in _useless.Keys.Where(key => !seen.Contains(key)).ToArray())
        {
            _useless.Remove(useful);
        }

        // etcd 3 has no empty directories, and an idle registry gets no new ones.
        if (keys.ReportsExpiry && !ReferenceEquals(snapshot, _swept) && time.GetElapsedTime(_sweptAt) >= _sweepPeriod)
        {
            _sweptAt = time.GetTimestamp();
            _swept = await RemoveEmptyDirectoriesAsync(snapshot, cancel) ? snapshot : null;
        }
    }

    /// <summary>
    /// Removes the directories that former units have left, and returns false if more remain. The agents cannot do that, because a
    /// worker may remove no directory. The store refuses the removal of one that has a key again.
    /// </summary>
    private async Task<bool> RemoveEmptyDirectoriesAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        const int MostRemovals = 500;
        const int Writers = 16;
        var states = await keys.FindAsync(layout.States, new(), cancel);
        var notes = await keys.FindAsync(layout.SupplyNotes, new(IsRecursive: true), cancel);
        var withoutState = DirectoriesIn(states).Where(unit => !snapshot.StatesByUnit.ContainsKey(Path.GetFileName(unit.Key)));
        var withoutNote = DirectoriesIn(notes).Where(unit => unit.Nodes.IsDefaultOrEmpty);
        KeyNode[] empty = [.. withoutState.Concat(withoutNote).Take(MostRemovals)];
        await Waiting.EachAsync(empty, Writers, directory => TryRemoveAsync(directory.Key, new(IsDirectory: true), cancel));
        return empty.Length < MostRemovals;

        static IEnumerable<KeyNode> DirectoriesIn(KeyNode? parent) =>
            parent is { Nodes.IsDefault: false } ? parent.Nodes.Where(node => node.IsDirectory) : [];
    }

    /// <summary>Records which machines vanished since the last call, so that users can find them.</summary>
    private async Task NoteLostAsync(RegistrySnapshot snapshot, TimeSpan agentTtl, CancellationToken cancel)
    {
        foreach (var machine in _machines.Values.Where(machine => !snapshot.Machines.ContainsKey(machine.Id) && snapshot.Absent.GetValueOrDefault(machine.Id) is not { IsGone: true }))
        {
            // The object has expired, so the machine wrote it for the last time one TTL ago.
            await keys.SetAsync(layout.MachineLost(machine.Id), RegistryJson.WriteLastSight(new(time.GetUtcNow() - agentTtl, machine.PublicIp)), new(), cancel);
        }

        _machines = snapshot.Machines;
        foreach (string old in snapshot.Absent.Where(machine => machine.Value.LastSight is { } sight && time.GetUtcNow() - sight.Time > _lossPatience).Select(machine => machine.Key))
        {
            await TryRemoveAsync(layout.MachineLost(old), new(), cancel);
        }
    }

    private bool IsDue(HashSet<string> seen, string key, TimeSpan patience)
    {
        seen.Add(key);
        if (!_useless.TryGetValue(key, out long since))
        {
            _useless[key] = time.GetTimestamp();
            return false;
        }

        if (time.GetElapsedTime(since) < patience)
        {
            return false;
        }

        // If the key comes back after its removal, its waiting time starts again.
        _useless.Remove(key);
        return true;
    }

    // A machine registers before it publishes a state. If the state exists and the machine's object does not, the state is therefore old.
    private async Task RemoveStateAsync(PublishedState state, CancellationToken cancel)
    {
        string key = layout.State(state.UnitName, state.MachineId);
        if (await keys.FindAsync(key, cancel) is not { } node || await keys.FindAsync(layout.MachineObject(state.MachineId), cancel) is not null)
        {
            return;
        }

        await new FormerMachine(state.UnitName, state.MachineId, time.GetUtcNow()).WriteAsync(keys, layout, DepartureTtl, cancel);
        if (await TryRemoveAsync(key, new(PrevIndex: node.ModifiedIndex), cancel))
        {
            log.StateSwept(state.UnitName, state.MachineId);
        }
    }

    private async Task RemoveUnitFileAsync(string hash, CancellationToken cancel)
    {
        if (await keys.FindAsync(layout.Unit(hash), cancel) is { Value: { } value } && await TryRemoveAsync(layout.Unit(hash), new(), cancel))
        {
            _removedFiles[hash] = (value, time.GetTimestamp());
            log.UnitFileCollected(hash);
        }
    }

    // Restores a removed unit file if upstream fleetctl submitted a job for it just before the removal.
    private async Task ReturnUnitFilesAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        foreach (string hash in snapshot.BrokenJobs.Values.Select(job => job.UnitHash).OfType<string>())
        {
            if (_removedFiles.TryGetValue(hash, out var removed))
            {
                await keys.SetAsync(layout.Unit(hash), removed.Value, new(), cancel);
            }
        }

        foreach (string old in _removedFiles.Where(file => time.GetElapsedTime(file.Value.Stamp) > UnitFilePatience).Select(file => file.Key).ToArray())
        {
            _removedFiles.Remove(old);
        }
    }

    private async Task<bool> TryRemoveAsync(string key, DeleteOptions options, CancellationToken cancel)
    {
        try
        {
            await keys.DeleteAsync(key, options, cancel);
            return true;
        }
        catch (EtcdException changed) when (
            changed.Error.Code is EtcdErrorCode.KeyNotFound or EtcdErrorCode.TestFailed or EtcdErrorCode.DirectoryNotEmpty)
        {
            return false;
        }
    }
}
