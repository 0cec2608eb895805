using Coreutil.Etcd.Client;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Overview;

/// <summary>
/// Copies the address and the host name of each machine into a key without a time to live, while this machine leads. The machine's own
/// object expires, and no engine sees that if the leader is lost too, or if the registry comes from a backup.
/// </summary>
public sealed class HostRecorder(IRegistry registry, IKeysApi keys, RegistryKeys paths, Func<bool> isLeader, TimeProvider time)
{
    /// <summary>How long a record stays after the last other key that names its machine.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _patrol = TimeSpan.FromMinutes(1);
    private Dictionary<string, long> _uselessSince = [];

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            long seen = registry.Version;

            // The heartbeats log the failures of etcd, and the next pass writes the same records.
            using (Progress.BeginPass())
            {
                await ExpectedFailure.TryAsync(RecordAsync(cancel));
            }

            await Task.Delay(_pause, time, cancel);
            await registry.WaitForChangeAsync(seen, _patrol, cancel);
        }
    }

    public async Task RecordAsync(CancellationToken cancel)
    {
        if (!isLeader() || !registry.IsLive || registry.Snapshot is not { Epoch: not null } snapshot)
        {
            _uselessSince.Clear();
            return;
        }

        foreach (string id in snapshot.Machines.Keys.Where(id => snapshot.Hosts.GetValueOrDefault(id) != snapshot.HostOf(id)))
        {
            await keys.SetAsync(paths.Host(id), RegistryJson.WriteHost(snapshot.HostOf(id)), new(), cancel);
        }

        _uselessSince = FindUseless(snapshot).ToDictionary(id => id, id => _uselessSince.GetValueOrDefault(id, time.GetTimestamp()));
        foreach (var (id, _) in _uselessSince.Where(useless => time.GetElapsedTime(useless.Value) >= Patience))
        {
            await keys.DeleteIfPresentAsync(paths.Host(id), cancel);
        }
    }

    private static IEnumerable<string> FindUseless(RegistrySnapshot snapshot)
    {
        string[] absent = [.. snapshot.Hosts.Keys.Where(id => !snapshot.Machines.ContainsKey(id))];
        var withData = snapshot.Data.Records.SelectMany(record => record.Uses).Select(use => use.Machine);
        var named = snapshot.LostMachines.Concat(snapshot.Drained).Concat(snapshot.MemberMachines.Values).Concat(withData);
        return absent.Length == 0 ? [] : absent.Except(named);
    }
}
