using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Hosts;

/// <summary>
/// Finds the machines that cannot use an etcd whose two APIs have the same keys. An earlier fleetd of coreutil takes such an etcd for one
/// with two registries, and ends. Upstream fleetd never looks at the v3 API.
/// </summary>
public static class SharedKeyspace
{
    private const int FirstRevision = 4;

    /// <summary>Returns the machines and the next step, or null.</summary>
    /// <param name="files">All keys of the store, because each fleet may have a prefix of its own.</param>
    /// <param name="read">Returns the value of a key, or null.</param>
    public static string? FindObstacle(IEnumerable<KeyValuePair<string, string>> files, Func<string, string?> read)
    {
        List<string> old = [];
        List<string> silent = [];
        foreach (var (key, value) in files.Where(file => file.Key.Contains("/machines/", StringComparison.Ordinal)))
        {
            string[] components = key.Split('/');
            var paths = new RegistryKeys(string.Join('/', components[..^3]));
            string id = components[^2];
            var machine = key == paths.MachineObject(id) ? RegistryJson.ReadMachine(id, value) : null;
            if (machine is { IsNative: true, Revision: < FirstRevision })
            {
                old.Add($"{id} at {machine.PublicIp}");
            }
            else if (key == paths.MachineLost(id) && (read(paths.MachineObject(id)) ?? read(paths.MachineGone(id))) is null)
            {
                silent.Add(id);
            }
        }

        if (old.Count > 0)
        {
            return $"the fleetd of machine {string.Join(" and ", old)} is too old for it: upgrade and restart that fleetd";
        }

        return silent.Count == 0
            ? null
            : $"the release of the lost machine {string.Join(" and ", silent)} is unknown: start it, or run 'fleetctl forget-machine'";
    }
}
