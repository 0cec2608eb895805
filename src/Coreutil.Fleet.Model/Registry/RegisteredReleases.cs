using Coreutil.Core.Releases;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Registry;

/// <summary>Asks <see cref="ReleaseRule"/> about the machines whose fleetd runs. Upstream's fleetd does not count.</summary>
public sealed class RegisteredReleases(IKeysApi keys, RegistryKeys paths)
{
    /// <summary>Returns why the machine may not run this version, or null. What it runs so far does not count, because that ends.</summary>
    public async Task<string?> FindObstacleAsync(string machineId, string version, CancellationToken cancel)
    {
        var running = (await ReadMachinesAsync(cancel)).Where(machine => machine is { IsNative: true, LeavesWith: null });
        var others = running.Where(machine => machine.Id != machineId);
        return ReleaseRule.FindObstacle(version, others.Select(machine => new RunningRelease(machine.PublicIp, machine.CoreutilVersion)));
    }

    public async Task<IEnumerable<MachineState>> ReadMachinesAsync(CancellationToken cancel)
    {
        var files = await keys.ListFilesAsync($"{paths.Root}/machines", cancel);
        return files.Select(ReadMachine).OfType<MachineState>();
    }

    private MachineState? ReadMachine(KeyNode file)
    {
        string id = file.Key.Split('/')[^2];
        return file.Key == paths.MachineObject(id) ? RegistryJson.ReadMachine(id, file.Value ?? "") : null;
    }
}
