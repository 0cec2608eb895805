using System.Collections.Immutable;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Requests;

namespace Coreutil.Cluster.Removal;

/// <summary>Decides whether a machine may be removed, before anything changes.</summary>
/// <param name="Warnings">What the user should know before agreeing.</param>
public sealed record RemovalPlan(ListedMachine Machine, ImmutableArray<string> Warnings)
{
    /// <summary>The length of the IDs that lists show.</summary>
    private const int ShortestId = 8;

    /// <param name="text">The ID, address or name of the machine.</param>
    /// <param name="own">The machine that runs the command.</param>
    /// <param name="movesData">The data is about to leave the machine, and the caller asks again after that.</param>
    /// <exception cref="JoinException">The removal is refused.</exception>
    public static RemovalPlan Make(ClusterFacts facts, string text, Host own, bool isForced, string applet, bool movesData = false)
    {
        var machine = Find(facts, text);
        if (machine.Id == own.Id)
        {
            throw new JoinException(
                "a machine cannot remove itself, because it would know the new key for secrets: "
                + $"run this on another member, or let one do it with 'coreutil {applet} leave'");
        }

        string[] quorum = CheckQuorum(facts, machine, applet);
        if (movesData)
        {
            return new(machine, [.. quorum]);
        }

        return new(machine, [.. quorum, .. CheckStickyUnits(facts, machine, isForced), .. CheckData(facts, machine, isForced)]);
    }

    /// <summary>A removed machine is found too, so that an interrupted removal can be repeated.</summary>
    private static ListedMachine Find(ClusterFacts facts, string text)
    {
        var machines = facts.Machines.ToDictionary(machine => machine.Id, StringComparer.Ordinal);

        // A slip such as "2" for "n2" must not select the machine whose ID begins with it.
        var all = machines.Values.Select(machine => machine.Known);
        var directory = new MachineDirectory(text.Length >= ShortestId ? all : all.Where(known => HasNameOrAddress(known, text)));
        var match = directory.Find(text, known => machines[known.Id].Host is not { IsRemoved: true });
        return match.Machine is { } found ? machines[found.Id] : throw new JoinException(match.Refusal!);
    }

    private static bool HasNameOrAddress(KnownMachine machine, string text) =>
        machine.Id == text || new MachineDirectory([machine with { Id = "" }]).Find(text).Machine is not null;

    private static string[] CheckQuorum(ClusterFacts facts, ListedMachine machine, string applet)
    {
        if (machine.Member is not { } leaving)
        {
            return [];
        }

        var quorum = new Quorum(facts.Registry, facts.Etcd);
        if (quorum.WhyNeeded(machine.Id, isRemoved: true) is { } obstacle)
        {
            throw new JoinException($"etcd needs {machine.Label}, because {obstacle}: wait for that machine, or repair or remove it first");
        }

        bool leavesTwo = quorum.VoterCount == 3 && !leaving.Member.IsLearner;
        return leavesTwo ? [$"two members remain, and etcd stops if either fails: add a third with 'coreutil {applet} invite'"] : [];
    }

    private static string[] CheckStickyUnits(ClusterFacts facts, ListedMachine machine, bool isForced)
    {
        var sticky = facts.Registry.Jobs.Values
            .Where(job => job.Requirements is { IsSticky: true, IsStrict: false } && job.TargetMachine == machine.Id);
        string[] names = [.. sticky.Select(job => job.Name)];
        string units = string.Join(' ', names);
        if (units.Length == 0)
        {
            return [];
        }

        string advice = $"{Hint.Of("unload", names)} and {Hint.Of("start", names)} place it anew, without that data";
        return isForced || machine.Host is { State: not HostState.Present }
            ? [$"{units} has Sticky=true and stays down, because its data is on {machine.Label}: {advice}"]
            : throw new JoinException($"{units} has Sticky=true, and its data is on {machine.Label}: save the data, and add --force");
    }

    private static string[] CheckData(ClusterFacts facts, ListedMachine machine, bool isForced)
    {
        DataLoss[] losses = [.. DataLoss.Find(facts.Registry, machine.Id, machine.Label)];
        bool hasBegun = machine.Host is { State: not HostState.Present };
        if (!isForced && !hasBegun && Array.Find(losses, loss => loss.IsStrict) is { } strict)
        {
            throw new JoinException($"{strict.Text}, which a strict unit needs: {Advise(strict, machine, facts)}");
        }

        return [.. losses.Select(loss => $"{loss.Text}, which leaves the cluster with it: {NextStep(loss)}")];

        static string NextStep(DataLoss loss) => loss.HasBackup ? "then run 'fleetctl data restore --lost'" : "see 'fleetctl data list'";
    }

    /// <summary>Nobody can save or move the data of a silent machine.</summary>
    private static string Advise(DataLoss loss, ListedMachine machine, ClusterFacts facts)
    {
        if (loss.Preview is { } app)
        {
            return $"end that preview with {Hint.Of("destroy --app", app)}, or give its data up with --force";
        }

        if (facts.Registry.Machines.ContainsKey(machine.Id))
        {
            return "choose another copy with 'fleetctl data use', or save the data and add --force; --with-data moves a unit with Backup=";
        }

        return loss.HasBackup
            ? $"switch the machine off, and first get its backups with {Hint.Of("data restore --lost --force", machine.Id)}"
            : "bring the machine back, choose another copy with 'fleetctl data use', or give the data up with --force";
    }
}
