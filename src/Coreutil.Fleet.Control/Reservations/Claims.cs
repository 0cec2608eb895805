using System.Collections.Immutable;
using Coreutil.Core.Go;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Admission.Rules;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Reservations;

/// <summary>Says what each kind of command reserves. docs/reference/reservations.md has the same list for users.</summary>
internal static class Claims
{
    public const string Memory = "memory of the machines";

    /// <summary>The use of units and data by moves, which have their own rules among each other.</summary>
    private const string Moving = "move";

    private static readonly Claim _cluster = new(Reservation.Cluster, Reservation.Shared);

    /// <summary>A deployment has the units that it changes to itself, with the old and the new files, and shares the others.</summary>
    /// <param name="secrets">The values that it brings.</param>
    public static Reservation OfDeployment(Proposal proposal, string? app, SecretVersion[] secrets)
    {
        var before = proposal.Before;
        // The deployments of one application share a history, in which a rollback must find their order.
        bool hasHistory = secrets.Length == 0 || proposal.Changed.Count > 0;
        List<Claim> claims = hasHistory ? [new(app is null ? "history without --app" : Application(app))] : [];
        claims.AddRange(secrets.Select(one => Secret(one.Name, isChanged: one != before.CurrentSecret(one.Name))));
        List<Job> changed = [];
        var after = proposal.UnitsAfter;
        foreach (string name in proposal.Changed.Select(job => job.Name).Concat(proposal.Removed))
        {
            var (old, next) = (before.Jobs.GetValueOrDefault(name), after.GetValueOrDefault(name));
            bool isChanged = (old?.Version, old?.App) != (next?.Version, next?.App);
            foreach (var job in new[] { next, isChanged ? old : null }.OfType<Job>())
            {
                claims.Add(Unit(name, isChanged ? Reservation.Exclusive : Reservation.Shared));
                claims.AddRange([.. NeedsOf(job, after), .. SecretsOf(job, before)]);
                claims.AddRange(isChanged ? [.. AddressesOf(job), .. DataOf(job, Reservation.Exclusive)] : []);
                changed.AddRange(isChanged ? [job] : []);
            }

            claims.AddRange(isChanged ? MachinesOf(old, next, before) : []);
        }

        return Reservation.Of([.. claims, .. RivalsOf(changed, before), _cluster]);
    }

    /// <summary>
    /// Returns what the deployment of a preview keeps while it runs. It has waited for all that it needs, but holds nothing for which
    /// a permanent application or a drain would wait.
    /// </summary>
    public static Reservation KeptByPreview(Reservation needs, string app, RegistrySnapshot snapshot)
    {
        var permanent = snapshot.Jobs.Values.Where(job => job.App != app && !snapshot.IsOfPreview(job)).ToList();
        Claim[] borrowed =
        [
            new(Memory),
            .. snapshot.Machines.Keys.Select(id => Machine(id, Reservation.Shared)),
            .. permanent.Select(job => Unit(job.Name, Reservation.Shared)),
            .. permanent.SelectMany(job => SecretsOf(job, snapshot)),
        ];
        return new(needs.Claims.ExceptBy(borrowed.Select(claim => claim.Resource), claim => claim.Key).ToDictionary());
    }

    /// <summary>For <c>start</c>, <c>scale</c> and their like. Units of fleet 1.0 claim nothing, so they cost no further write.</summary>
    public static Reservation OfUnits(Proposal proposal, string memoryUse = Reservation.Shared)
    {
        List<Claim> claims = [];
        foreach (var job in proposal.Changed)
        {
            claims.AddRange([.. AddressesOf(job), .. SecretsOf(job, proposal.Before)]);
            claims.AddRange(MemoryOf(job).Select(claim => claim with { Use = memoryUse }));
            claims.AddRange(proposal.ChecksDataOf(job) ? DataOf(job, Reservation.Exclusive) : []);
        }

        bool mayConflict = claims.Count > 0 || (proposal.Changed.Count > 0 && proposal.Before.OpenDeployments.Any());
        var units = proposal.Changed.Select(job => Unit(job.Name, Reservation.Shared));
        return mayConflict ? Reservation.Of([.. claims, .. units, _cluster]) : Reservation.None;
    }

    /// <summary>For the first value of a secret, and for its removal.</summary>
    public static Reservation OfSecrets(IEnumerable<string> names, bool isRemoval)
    {
        var claims = names.Select(name => Secret(name, isChanged: true));
        return Reservation.Of(isRemoval ? claims.Append(_cluster) : claims);
    }

    /// <summary>A backup or a verification stops nothing, so it only takes turns with other runs.</summary>
    public static Reservation OfDataRun(DataRun run, ClusterState state) =>
        OfDataRun(run.Request, run.Units, run.To == run.From ? null : run.To, state);

    /// <param name="destination">The new machine of the units, or null.</param>
    public static Reservation OfDataRun(DataRequest request, string[] units, string? destination, ClusterState state)
    {
        List<Claim> claims = [.. units.Select(unit => new Claim($"data of {unit}"))];
        if (request.StopsUnits)
        {
            Job[] jobs = [.. units.Select(state.Jobs.GetValueOrDefault).OfType<Job>()];
            claims.AddRange([.. units.Select(unit => Unit(unit, Moving)), .. jobs.SelectMany(job => DataOf(job, Moving)), _cluster]);
            claims.AddRange(destination is null ? [] : [Machine(destination, Reservation.Shared), .. jobs.SelectMany(MemoryOf)]);
        }

        return Reservation.Of(claims);
    }

    /// <summary>For the moves of a drain, a rebalance or a repair, and for the units that <c>data use</c> sends elsewhere.</summary>
    public static Reservation OfMove(IEnumerable<string> units, ClusterState state)
    {
        List<Claim> claims = [];
        foreach (var job in units.Select(state.Jobs.GetValueOrDefault).OfType<Job>())
        {
            claims.AddRange([Unit(job.Name, Moving), .. NeedsOf(job, state.Jobs), .. MemoryOf(job), _cluster]);
        }

        return Reservation.Of(claims);
    }

    public static string Application(string app) => $"application {app}";

    public static Reservation OfDrain(IEnumerable<string> machineIds) => Reservation.Of(machineIds.Select(id => Machine(id, "drain")));

    /// <summary>One name covers a template, its instances, its timer or socket, and its name in <c>Connect=</c>.</summary>
    private static Claim Unit(string name, string use) => new($"unit {UnitName.Prefix(name)}", use);

    private static Claim Secret(string name, bool isChanged) =>
        new($"secret {name}", isChanged ? Reservation.Exclusive : Reservation.Shared);

    private static Claim Machine(string id, string use) => new($"machine {id}", use);

    private static Claim[] MemoryOf(Job? job) => job?.Requirements.Resources.Reserved > 0 ? [new(Memory, Reservation.Shared)] : [];

    /// <summary>A secret that is not set stays free, because the operation may be waiting for it.</summary>
    private static IEnumerable<Claim> SecretsOf(Job job, RegistrySnapshot snapshot) =>
        job.Application.SecretNames.Where(name => snapshot.CurrentSecret(name) is not null).Select(name => Secret(name, isChanged: false));

    /// <summary>The units that the job names, and all whose stop or move would take it along.</summary>
    private static IEnumerable<Claim> NeedsOf(Job job, ImmutableSortedDictionary<string, Job> units)
    {
        var tied = Dependents.Of(job.Name, name => units.TryGetValue(name, out var one) ? TiesOf(one) : []);
        return Dependency.UnitsOf(job, DependencyKinds.All).Concat(tied).Select(name => Unit(name, Reservation.Shared));

        static IEnumerable<string> TiesOf(Job one) => Dependency.UnitsOf(one, DependencyKinds.Tie);
    }

    /// <summary>The units that the jobs can displace. Each pattern is tried once, because thousands of instances may share it.</summary>
    private static IEnumerable<Claim> RivalsOf(List<Job> jobs, RegistrySnapshot snapshot)
    {
        var displacing = jobs.FindAll(job => job.Requirements is not { Conflicts.IsEmpty: true, Replaces.IsEmpty: true });
        string[] patterns = [.. displacing.SelectMany(job => job.Requirements.Conflicts.Concat(job.Requirements.Replaces)).Distinct()];
        var named = snapshot.Jobs.Keys.Where(name => patterns.Any(pattern => GoPath.IsMatch(pattern, name)));
        var byPattern = from other in snapshot.Jobs.Values from pattern in other.Requirements.Conflicts group other.Name by pattern;
        var naming = byPattern.Where(names => displacing.Exists(job => GoPath.IsMatch(names.Key, job.Name))).SelectMany(names => names);
        return named.Concat(naming).Select(name => Unit(name, Reservation.Exclusive));
    }

    /// <summary>Each directory above a claimed one is shared, so that a claim on that directory conflicts.</summary>
    private static IEnumerable<Claim> DataOf(Job job, string use)
    {
        foreach (var claim in DataClaim.Of(job))
        {
            yield return new($"data {claim.Place}", use);
            foreach (var parent in claim.Data?.Parents ?? [])
            {
                yield return new($"data {parent.Key}", Reservation.Shared);
            }
        }
    }

    private static IEnumerable<Claim> AddressesOf(Job job)
    {
        foreach (var address in AddressRule.ClaimsOf(job))
        {
            if (address.Listener is not null)
            {
                yield return new($"{address.Place} of {address.Listener}", address.Use);
            }

            yield return new(address.Place, address.Listener is null ? address.Use : Reservation.Shared);
        }

        if (job.Application.Container is { } container)
        {
            yield return new($"container {container.Name}", job.Name);
        }
    }

    /// <summary>A unit that may change its machine or its size must find room there, and again on its way back.</summary>
    private static IEnumerable<Claim> MachinesOf(Job? old, Job? next, RegistrySnapshot snapshot)
    {
        if (next is null)
        {
            return [];
        }

        bool keepsPin = old?.Requirements.MachineId == next.Requirements.MachineId;
        var pins = new[] { old?.Requirements, next.Requirements }.Where(one => !keepsPin && one?.MachineId is not null);
        var machines = pins.SelectMany(one => snapshot.Machines.Keys.Where(one!.IsMetBy)).Select(id => Machine(id, Reservation.Shared));
        if (old is null || old.Requirements.Resources.Reserved == 0)
        {
            return machines.Concat(MemoryOf(next));
        }

        bool leaves = snapshot.Machines.TryGetValue(old.TargetMachine ?? "", out var home) && Placement.ChoosesOthers(next, home);
        bool keepsRoom = keepsPin && !leaves && old.Requirements.Resources.Reserved == next.Requirements.Resources.Reserved;
        return keepsRoom ? machines : machines.Append(new(Memory));
    }
}
