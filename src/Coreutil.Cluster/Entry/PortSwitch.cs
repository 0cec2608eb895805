using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Fleet.Firewall;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Entry;

/// <summary>Stores <c>--private-ports</c> and <c>--network</c> for the cluster, and waits until the machines filter.</summary>
/// <param name="report">Receives the result, and a line for each note.</param>
public sealed class PortSwitch(ClusterPlace place, PortChoices choices, Action<string> report, TimeProvider time)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(45);

    /// <summary>A fleetd notices within this time that nft has been installed.</summary>
    private static readonly TimeSpan _noticeTime = TimeSpan.FromSeconds(5);

    /// <exception cref="JoinException">This machine cannot filter.</exception>
    public static async Task CheckThisMachineAsync(PortChoices choices, CancellationToken cancel)
    {
        if (choices.IsOn == true && await new Nft().ProbeAsync(cancel) is { } obstacle)
        {
            throw new JoinException($"--private-ports: this machine cannot filter: {obstacle}");
        }
    }

    /// <summary>Refuses before a command changes this machine. Its own fleetd does not count, because the command may replace it.</summary>
    public async Task CheckOthersAsync(CancellationToken cancel)
    {
        using var store = new ClusterStore(place.Files, place.StoreSocket, time);
        try
        {
            await CheckAsync(store, ignored: store.Own.Id, cancel);
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            // The command may be about to start the store. ApplyAsync checks again.
        }
    }

    /// <summary>Returns true if a network was new. That of a worker counts only for its join.</summary>
    public async Task<bool> NameNetworksAsync(CancellationToken cancel)
    {
        if (choices.Networks is null || place.Files.IsWorker)
        {
            return false;
        }

        using var store = new ClusterStore(place.Files, place.StoreSocket, time);
        var present = (await store.Roster.ReadAsync(cancel)).Networks;
        var wanted = present.With(choices.Networks);
        if (wanted != present)
        {
            await store.Roster.WriteAsync(wanted, cancel);
        }

        return wanted != present;
    }

    /// <summary>Returns true if the setting was another one.</summary>
    /// <exception cref="JoinException">A machine cannot apply the setting, or has not.</exception>
    public async Task<bool> ApplyAsync(CancellationToken cancel)
    {
        using var store = new ClusterStore(place.Files, place.StoreSocket, time);
        var present = await CheckAsync(store, ignored: null, cancel);
        var wanted = choices.Over(present);

        // A stored setting counts as the owner's choice, so an empty list of networks must not create one.
        if (wanted != present && (present is not null || choices.IsOn is not null))
        {
            await store.Roster.WriteAsync(wanted, cancel);
        }

        await WaitAsync(store, cancel);
        return wanted != (present ?? PrivatePorts.Off);
    }

    /// <summary>For a node, which must not end because of another machine. It tries until it succeeds, and then waits for ever.</summary>
    public async Task RunAsync(CancellationToken cancel)
    {
        for (string? told = null; ; await Task.Delay(_noticeTime, time, cancel))
        {
            try
            {
                await NameNetworksAsync(cancel);
                if (choices.IsGiven)
                {
                    await ApplyAsync(cancel);
                }

                break;
            }
            catch (Exception failure) when (failure is JoinException || ClusterStore.IsFailure(failure))
            {
                if (told != failure.Message)
                {
                    report($"trying --private-ports and --network again: {failure.Message}");
                }

                told = failure.Message;
            }
        }

        await Task.Delay(Timeout.InfiniteTimeSpan, time, cancel);
    }

    private static async Task<ClusterFacts> ReadAsync(ClusterStore store, CancellationToken cancel)
    {
        using var registry = store.OpenRegistry();
        return new(await store.Roster.ReadAsync(cancel), await registry.ReadAsync(cancel), Members: []);
    }

    /// <summary>Returns the present setting. Only the step from off to on is refused, so a broken machine blocks no later change.</summary>
    private async Task<PrivatePorts?> CheckAsync(ClusterStore store, string? ignored, CancellationToken cancel)
    {
        for (long begun = time.GetTimestamp(); ; await Task.Delay(_pause, time, cancel))
        {
            var facts = await ReadAsync(store, cancel);
            var present = facts.Roster.PrivatePorts;
            var wanted = choices.Over(present);
            if (choices is { IsOn: null, Allowed.Length: > 0 } && !wanted.IsOn)
            {
                throw new JoinException(
                    "the ports are open, so --private-ports-allow shuts nobody out: add --private-ports, or --private-ports=false");
            }

            string[] problems = FindProblems(PortRules.MachinesOf(facts).Where(machine => machine.Id != ignored), wanted);
            if (problems.Length == 0 || present is { IsOn: true })
            {
                return present;
            }

            if (time.GetElapsedTime(begun) > _noticeTime)
            {
                throw new JoinException($"the ports stay open: {string.Join("; ", problems)}");
            }
        }
    }

    private static string[] FindProblems(IEnumerable<ListedMachine> machines, PrivatePorts setting) =>
        setting.IsOn ? [.. machines.Select(machine => PortRules.FindProblem(machine, setting)).OfType<string>()] : [];

    /// <summary>These are harmless: a machine that cannot filter gets no <c>Port=</c>, and the command opens no port.</summary>
    private static string[] FindNotes(ClusterFacts facts, PrivatePorts setting) =>
        setting.IsOn ? [.. FindProblems(PortRules.MachinesOf(facts), setting), .. PortRules.FindGaps(facts)] : [];

    private async Task WaitAsync(ClusterStore store, CancellationToken cancel)
    {
        for (long begun = time.GetTimestamp(); ; await Task.Delay(_pause, time, cancel))
        {
            var facts = await ReadAsync(store, cancel);
            var setting = facts.Roster.PrivatePorts ?? PrivatePorts.Off;
            var able = PortRules.MachinesOf(facts).Where(machine => machine.Running is { LeavesWith: null, FilterObstacle: null });
            string[] late = [.. able.Select(machine => PortRules.FindDelay(machine, setting)).OfType<string>()];
            if (late.Length == 0)
            {
                Array.ForEach(FindNotes(facts, setting), note => report($"note: {note}"));
                report($"{setting}");
                return;
            }

            if (time.GetElapsedTime(begun) > _timeout)
            {
                throw new JoinException(string.Join("; ", late));
            }
        }
    }
}
