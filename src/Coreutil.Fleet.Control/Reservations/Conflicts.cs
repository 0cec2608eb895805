using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Reservations;

/// <summary>What a command wants, as far as other commands are concerned.</summary>
/// <param name="Title">Names the command to those that wait for it.</param>
internal sealed record Intent(string Title, Reservation Needs)
{
    /// <summary>
    /// The change of a command for single units, such as <c>start</c>. It is over at once, and operations take such units in. So it waits
    /// only for a deployment that it would harm.
    /// </summary>
    public Proposal? Units { get; private init; }

    /// <summary>The change of a deployment. It waits for another one if the machines' memory does not suffice for both.</summary>
    public Proposal? Deployment { get; init; }

    /// <inheritdoc cref="Ticket.Target"/>
    public CommandTarget? Target { get; init; }

    /// <inheritdoc cref="Ticket.IsOfPreview"/>
    public bool IsOfPreview { get; init; }

    /// <summary>The deployment of a preview gives way to it.</summary>
    public bool HaltsPreviews { get; init; }

    public static Intent Of(Proposal units) =>
        For(units.Changed, units.Before, $"a command for {units.Changed.FirstOrDefault()?.Name}", Claims.OfUnits(units)) with
        {
            Units = units,
        };

    public static Intent For(IReadOnlyCollection<Job> jobs, RegistrySnapshot snapshot, string title, Reservation needs) => new(title, needs)
    {
        Target = new(jobs.FirstOrDefault(job => job.App is not null)?.App) { Units = [.. jobs.Select(job => job.Service).Distinct()] },
        IsOfPreview = jobs.Count > 0 && jobs.All(snapshot.IsOfPreview),
    };
}

/// <summary>Decides who waits for whom. The API and the engine both ask here.</summary>
internal static class Conflicts
{
    /// <summary>Returns what the command must wait for, or null if it may proceed.</summary>
    /// <param name="ticketId">The command's own ticket. Without one it is the last in the queue.</param>
    public static Blocker? FindBlocker(Intent intent, ClusterState state, string ticketId = "")
    {
        var others = state.Tickets.Remove(ticketId).Values.OrderBy(ticket => ticket.Sequence);
        if (intent.Units is { } units)
        {
            // A deployment only shares the memory for its new units, but PlannedUnits must still look whether both fit.
            var needs = Claims.OfUnits(units, memoryUse: Reservation.Exclusive);
            var harmed = state.Deployments.Where(one => needs.FindConflict(one.Plan.Reservation) is not null)
                .Where(one => PlannedUnits.IsHarmed(one, units, state));
            return FindDeployment(needs, harmed) ?? FindTicket(intent.Needs, others.Where(ticket => ticket.Attempt is not null));
        }

        ulong place = Ticket.FindSequence(state.Tickets, ticketId) ?? ulong.MaxValue;
        var earlier = others.Where(ticket => ticket.Attempt is not null || ComesFirst(ticket));
        var blocker = FindOperation(intent.Needs, state) ?? FindRivalForMemory(intent, others, state) ?? FindTicket(intent.Needs, earlier);
        if (blocker?.Ticket is { } queued && FindOperation(queued.Reservation, state) is { } cause)
        {
            return blocker with { WaitsFor = cause.Abort is null ? cause.Title : $"{cause.Title}, which {cause.Abort} aborts" };
        }

        return blocker;

        bool ComesFirst(Ticket other) => other.IsOfPreview == intent.IsOfPreview ? other.Sequence < place : intent.IsOfPreview;
    }

    /// <summary>Returns the deployment that keeps the engine from moving these units, or null.</summary>
    public static Blocker? FindHolder(IEnumerable<string> units, ClusterState state) =>
        state.Deployments.IsEmpty ? null : FindDeployment(Claims.OfMove(units, state), state.Deployments);

    public static Blocker? FindEarlier(Deployment deployment, ClusterState state) =>
        FindDeployment(deployment.Plan.Reservation, state.Deployments.Where(other => other.Number < deployment.Number));

    /// <summary>A preview comes last, because a command is judged before it halts one, and must see what the others bring.</summary>
    public static Blocker? FindDeployment(Reservation needs, IEnumerable<Deployment> deployments) => (
        from one in deployments.OrderBy(one => one.Plan.IsOfPreview)
        let resource = needs.FindConflict(one.Plan.Reservation)
        where resource is not null
        select BlockerOf(one, resource)).FirstOrDefault();

    public static Blocker? FindRun(Reservation needs, IEnumerable<DataRun> runs, ClusterState state) => (
        from run in runs
        let resource = needs.FindConflict(Claims.OfDataRun(run, state))
        where resource is not null
        select new Blocker(run.Title, resource) { Abort = Hint.Of("data abort", run.Request.Unit) }).FirstOrDefault();

    private static Blocker BlockerOf(Deployment deployment, string resource) => new(deployment.Title, resource)
    {
        Deployment = deployment.Number,
        By = deployment.Plan.By,
        Abort = deployment.Progress.IsCommitted ? null : deployment.AbortHint,
    };

    /// <summary>Deployments share the memory while all their new units fit. They look at that in turn, so each sees the others.</summary>
    private static Blocker? FindRivalForMemory(Intent intent, IEnumerable<Ticket> tickets, ClusterState state)
    {
        if (intent.Deployment is not { } proposal || !intent.Needs.Claims.ContainsKey(Claims.Memory))
        {
            return null;
        }

        var users = state.Deployments.Where(one => one.Plan.IsOfPreview || one.Plan.Reservation.Claims.ContainsKey(Claims.Memory));
        if (users.FirstOrDefault(one => PlannedUnits.LosesRoom(one, proposal, state)) is { } rival)
        {
            return BlockerOf(rival, Claims.Memory);
        }

        return FindTicket(Reservation.Of([new(Claims.Memory)]), tickets.Where(ticket => ticket.Attempt is not null));
    }

    private static Blocker? FindOperation(Reservation needs, ClusterState state) =>
        FindDeployment(needs, state.Deployments) ?? FindRun(needs, state.DataRuns, state) ?? FindReboot(needs, state);

    /// <summary>A machine that stays away holds nothing back, because its units may need a repair.</summary>
    private static Blocker? FindReboot(Reservation needs, ClusterState state) => (
        from one in state.Drains
        where one.Value is { IsRebooting: true, Failure: null }
        let resource = needs.FindConflict(Claims.OfMove(one.Value.Reboot!.Units, state))
        where resource is not null
        select new Blocker($"the reboot of {DataTexts.Label(one.Key, state)}", resource) { Abort = Hint.Of("reboot --abort") })
        .FirstOrDefault();

    private static Blocker? FindTicket(Reservation needs, IEnumerable<Ticket> tickets) => (
        from ticket in tickets
        let resource = needs.FindConflict(ticket.Reservation)
        where resource is not null
        select new Blocker(ticket.Title, resource) { By = ticket.By, Ticket = ticket }).FirstOrDefault();
}
