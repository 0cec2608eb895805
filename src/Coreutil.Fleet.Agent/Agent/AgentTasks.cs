using System.Collections.Immutable;
using System.Net;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Agent;

/// <summary>One call of the unit manager, with its reason.</summary>
public abstract record AgentTask(string UnitName, string Reason)
{
    /// <param name="IsReplacing">Another file of the unit is loaded next.</param>
    public sealed record Unload(string UnitName, string Reason, bool IsReplacing = false) : AgentTask(UnitName, Reason)
    {
        /// <summary>The next file is made from the same one in the registry, with the present facts of the machine.</summary>
        public bool IsRenewing { get; init; }
    }

    public sealed record Load(string UnitName, string Hash, string Reason) : AgentTask(UnitName, Reason);

    public sealed record Stop(string UnitName, string Reason) : AgentTask(UnitName, Reason);

    public sealed record Start(string UnitName, string Reason) : AgentTask(UnitName, Reason);

    /// <summary>A restart for <c>CheckRestartSec=</c>.</summary>
    public sealed record Repair(string UnitName, string Reason) : AgentTask(UnitName, Reason);

    /// <summary>A start for <see cref="UnitRetries"/>.</summary>
    public sealed record Retry(string UnitName, string Reason) : AgentTask(UnitName, Reason);

    /// <summary>Adds the present guard for data to a loaded file, without a restart.</summary>
    public sealed record Guard(string UnitName, string Reason) : AgentTask(UnitName, Reason);

    /// <summary>Adds or removes a <see cref="StartBar"/>.</summary>
    public sealed record Bar(string UnitName, string Reason, bool IsBarred) : AgentTask(UnitName, Reason);
}

/// <summary>
/// Plans the tasks that bring this machine to its desired units. The order is unloads, loads, stops, starts. Each group is sorted by name. The manager reloads
/// its unit files after the loads. If a task fails, the later tasks of the same unit are skipped. Other units continue.
/// </summary>
public static class AgentTasks
{
    /// <param name="address">The present address of this machine, or null.</param>
    public static ImmutableArray<AgentTask> Plan(
        IEnumerable<DesiredUnit> desired, IReadOnlyDictionary<string, LocalUnit> current, IPAddress? address = null)
    {
        var wanted = desired.Where(unit => unit.TargetState != TargetState.Inactive).ToDictionary(unit => unit.Name, StringComparer.Ordinal);
        return
        [
            .. current.Keys.Concat(wanted.Keys).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)
                .SelectMany(name => PlanUnit(name, wanted.GetValueOrDefault(name), current.GetValueOrDefault(name), address))
                .OrderBy(Phase), // The sort is stable, so the names stay in order.
        ];
    }

    /// <summary>
    /// Returns the units that must not start yet, because another unit of the orders is not loaded: the service of a timer, socket or
    /// path, or a unit that a job needs. The start would fail, and nothing would repeat it. A unit that needs a job waits for the start
    /// of that job, because the unit manager would skip a job without a permit, and go on.
    /// </summary>
    public static IEnumerable<string> FindEarly(IEnumerable<DesiredUnit> desired, IReadOnlyDictionary<string, LocalUnit> current)
    {
        var missing = desired.Where(unit => unit.TargetState != TargetState.Inactive && !current.ContainsKey(unit.Name))
            .Select(unit => unit.Name).ToHashSet(StringComparer.Ordinal);
        var unstartedJobs = desired.Where(IsUnstartedJob).Select(unit => unit.Name).ToHashSet(StringComparer.Ordinal);
        return current.Where(unit => IsEarly(unit.Value) || unit.Value.Needs.Any(unstartedJobs.Contains)).Select(unit => unit.Key);

        bool IsUnstartedJob(DesiredUnit unit) => unit.TargetState == TargetState.Launched
            && current.GetValueOrDefault(unit.Name) is { Application.IsJob: true, NeedsStart: true };

        bool IsEarly(LocalUnit unit) =>
            (unit.Triggered is { } service && missing.Contains(service)) || (unit.Application.IsJob && unit.Needs.Any(missing.Contains));
    }

    public static AgentTask StopOf(string name) => new AgentTask.Stop(name, "unit currently launched but desired state is loaded");

    private static AgentTask[] PlanUnit(string name, DesiredUnit? wanted, LocalUnit? local, IPAddress? address)
    {
        if (wanted is null)
        {
            return [new AgentTask.Unload(name, "unit loaded but not scheduled to this machine")];
        }

        bool isLaunchWanted = wanted.TargetState == TargetState.Launched;
        var start = new AgentTask.Start(name, "unit currently loaded but desired state is launched");
        if (local is null)
        {
            var load = new AgentTask.Load(name, wanted.Hash, "unit scheduled to this machine but not loaded");
            return isLaunchWanted ? [load, start] : [load];
        }

        bool hasSameFile = local.Hash == wanted.Hash;
        if (!hasSameFile || local.HasEarlierAddress(address))
        {
            string reason = hasSameFile ? $"the machine has the new address {address}" : "unit file differs from the one in the registry";
            var unload = new AgentTask.Unload(name, reason, IsReplacing: true) { IsRenewing = hasSameFile };
            AgentTask[] replace = [unload, new AgentTask.Load(name, wanted.Hash, reason)];
            return isLaunchWanted ? [.. replace, start] : replace;
        }

        if (isLaunchWanted)
        {
            return local.NeedsStart ? [start] : [];
        }

        return local.IsLaunched ? [StopOf(name)] : [];
    }

    private static int Phase(AgentTask task) => task switch
    {
        AgentTask.Unload => 0,
        AgentTask.Load => 1,
        AgentTask.Stop => 2,
        AgentTask.Start => 3,
        _ => throw new InvalidOperationException("unknown task"),
    };
}
