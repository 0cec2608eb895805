using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data;

/// <summary>Names the ways out for a unit that cannot reach its data. It offers only commands that their planners accept.</summary>
internal sealed class DataAdvice(ClusterState state)
{
    /// <summary>Continues the refusal of a file that names data which its unit cannot reach.</summary>
    public static string ForNewFile(string unit, Proposal proposal)
    {
        var present = ClusterState.Of(proposal.Before);
        var notice = DataForecast.Of(present with { Jobs = proposal.UnitsAfter }).First(one => one.Unit == unit);
        return $"; {new DataAdvice(present).ForWait(notice.Keeper!)}";
    }

    /// <summary>Continues the refusal of a plan, if a new <c>MachineID=</c> leads away from the data. Otherwise it is empty.</summary>
    public static string ForNewPins(Proposal proposal)
    {
        var sticky = proposal.Changed.Where(one => one.Requirements.IsSticky);
        if (sticky.FirstOrDefault(one => one.TargetMachine is { } home && !one.Requirements.IsMetBy(home)) is not { } job)
        {
            return "";
        }

        var advice = new DataAdvice(ClusterState.Of(proposal.Before));
        string? target = proposal.Before.Machines.Keys.FirstOrDefault(job.Requirements.IsPinnedTo);
        if (target is null || advice.WhyRefused(new("", DataRunKind.Move, job.Name) { MachineId = target }) is not null)
        {
            return $"; MachineID={job.TargetMachine} keeps {job.Name} with its data";
        }

        return $"; first run {Hint.Of("data move", job.Name, DataTexts.ShortId(target))}";
    }

    public DataNotice[] ListNotices() =>
        [.. DataForecast.Of(state).Select(one => one.Keeper is { } keeper ? one with { Text = $"{one.Text}; {ForWait(keeper)}" } : one)];

    /// <summary>Returns null unless the job waits for its data.</summary>
    public string? For(Job job)
    {
        bool isWanted = !job.IsGlobal && job.TargetState != TargetState.Inactive;
        return isWanted && DataForecast.FindNotice(job, state, new(() => new(state)))?.Keeper is { } keeper ? ForWait(keeper) : null;
    }

    private string ForWait(string unit)
    {
        var job = state.Jobs.GetValueOrDefault(unit);
        var views = new DataOrders(state, now: default).ViewsOf(unit);
        string? emptied = DataOrders.FindVanished(unit, state);
        bool hasOpenChoice = views.Any(view => view.Unchosen.Length > 0);
        var copies = views.SelectMany(view => view.Uses).Select(use => use.Machine).Distinct().Where(id => id != emptied);
        var usable = copies.Where(id => state.TakesUnits(id) && job?.Requirements.IsMetBy(id) != false && WhyRefused(unit, id) is null);
        string? whyNotEmpty = WhyRefused(unit, machineId: null, emptied);
        string?[] ways =
        [
            .. views.SelectMany(view => view.Homes).Where(FormerDisk.Is).Select(FormerDisk.MachineOf).Distinct().Where(state.HasAgent)
                .Select(id => $"confirm that it still has the files with {Hint.Of("data use --force", unit, DataTexts.ShortId(id))}"),
            FindRestore(job),
            .. usable.Where(id => hasOpenChoice || !views[0].Homes.Contains(id))
                .Select(id => $"choose the copy on {DataTexts.Label(id, state)} with {DataTexts.Use(unit, id)}"),
            whyNotEmpty is null && !hasOpenChoice ? $"start empty with {Hint.Of("data use --empty", unit)}" : null,
            job is { Requirements.IsStrict: false, TargetMachine: not null } ? $"give up the data with {Hint.Of("unload", unit)}" : null,
        ];
        string[] open = [.. ways.OfType<string>()];
        string patience = emptied is null ? "let that machine take it" : "bring the files back";
        if (open is [])
        {
            string change = job?.Requirements.MachineId is null ? $"{whyNotEmpty}" : "unload it, and deploy it without MachineID=";
            return change.Length == 0 ? patience : $"{patience}. Before any other choice: {change}";
        }

        return string.Join(", or ", hasOpenChoice ? open : open.Prepend(patience));
    }

    private string? FindRestore(Job? job)
    {
        if (job?.Application.Backup is null)
        {
            return null;
        }

        var request = new DataRequest("", DataRunKind.Restore, job.Name);
        if (WhyRefused(request) is null)
        {
            return $"get its backup with {Hint.Of("data restore", job.Name)}";
        }

        return WhyRefused(request with { IsForced = true }) is { } obstacle
            ? $"get its backup once this is solved ({obstacle})"
            : $"switch that machine off and get its backup with {Hint.Of("data restore --force", job.Name)}";
    }

    private string? WhyRefused(DataRequest request) => new DataPlanner(state, now: default).Plan(request).Refusal;

    private string? WhyRefused(string unit, string? machineId, string? emptied = null) =>
        new DataOrders(state, now: default).Use(unit, machineId, isForced: false, strays: [], emptied);
}
