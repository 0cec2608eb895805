using Coreutil.CloudInit;

namespace Coreutil.Cluster.Setup;

/// <summary>The files of a machine, and its systemctl.</summary>
/// <param name="Root">The directory that stands for "/". Empty for this machine.</param>
/// <param name="AskAsync">Returns the words that systemctl prints for these arguments.</param>
/// <param name="StopAsync">Stops these units, and reports no failure.</param>
internal sealed record SystemdHost(
    string Root, Func<string[], CancellationToken, Task<string[]>> AskAsync, Func<string[], CancellationToken, Task> StopAsync)
{
    public static SystemdHost Local { get; } = new(
        Root: "",
        (arguments, cancel) => HostPrograms.ReadWordsAsync("systemctl", arguments, cancel),
        (units, cancel) => HostPrograms.RunAsync("systemctl", ["stop", "--", .. units], "", cancel));

    /// <summary>An external etcd may run on this machine, under the same name as ours.</summary>
    public string[] OwnServices() =>
        Requirements.FindUnit(DaemonUnits.Etcd, Root) is { } path && !Requirements.IsOurs(path)
            ? [DaemonUnits.Fleet]
            : [DaemonUnits.Fleet, DaemonUnits.Etcd];

    public async Task<string[]> FindRunningServicesAsync(CancellationToken cancel)
    {
        string[] units = OwnServices();
        string[] states = await AskAsync(["is-active", "--", .. units], cancel);
        return [.. units.Zip(states).Where(unit => unit.Second is not ("inactive" or "failed")).Select(unit => unit.First)];
    }
}
