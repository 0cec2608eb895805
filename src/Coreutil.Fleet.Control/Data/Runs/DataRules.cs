using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Runs;

/// <summary>The conditions for a run. Each <c>Why…</c> returns the reason against it, or null.</summary>
internal sealed class DataRules(ClusterState state)
{
    public static DataPlace[] PlacesOf(Job job) => NamedData.WrittenPlaces(job.Requirements.Data);

    public static string[] KeysOf(Job job) => Array.ConvertAll(PlacesOf(job), place => place.Key);

    /// <summary>Each sticky unit that changes its machine must have all its data in the backup of one of the owners.</summary>
    public string? WhyTied(DataRequest request, ImmutableArray<Job> group, Job[] owners)
    {
        foreach (var job in group)
        {
            string subject = job.Name == request.Unit ? job.Name : $"{job.Name} is tied to {request.Unit}, and";
            bool isCovered = OtherCopies.Covers(owners, job);
            if ((job.Requirements.IsSticky || job.Name == request.Unit) && (!isCovered || job.Application.KeepsImageVolumes))
            {
                string unload = Hint.Of("unload", group.Select(one => one.Name));
                string otherwise = request.Kind == DataRunKind.Restore ? $"; if it is lost, first run {unload}" : "";
                var (lack, advice) = DescribeLack(job);
                return $"{subject} {lack}, so its data cannot move: {advice}{otherwise}";
            }

            if (request.Kind == DataRunKind.Move && job is { RunsOnce: true, Application.IsJob: false })
            {
                return $"{subject} would run again, because it has Type=oneshot: stop it first";
            }
        }

        return null;
    }

    public string Label(string machineId) => DataTexts.Label(machineId, state);

    /// <summary>Returns the machine or former disk with the current copy, or null.</summary>
    public string? HomeOf(Job job) => PlacesOf(job).SelectMany(place => new DataView(job, place, state).Homes).FirstOrDefault();

    /// <summary>The repository of a unit that is gone, or that lives in another cluster, may lie beside this unit's own.</summary>
    public string? SecretOf(Job job, string? source)
    {
        source ??= job.Name;
        return state.Jobs.GetValueOrDefault(source)?.Application.Backup?.Secret
            ?? state.Backups.GetValueOrDefault(source)?.Secret?.Name
            ?? job.Application.Backup?.Secret;
    }

    public string? WhyUnfit(DataRequest request, Job job)
    {
        // The snapshots of a unit that has lost its Backup= can still be read.
        string? secret = request.Kind == DataRunKind.Backup ? job.Application.Backup?.Secret : SecretOf(job, request.Source);
        if (request.Kind != DataRunKind.Move && secret is null)
        {
            var (lack, advice) = DescribeLack(state.Jobs.GetValueOrDefault(request.Source ?? job.Name));
            return $"{request.Source ?? job.Name} {lack}: {advice}";
        }

        if (job.IsGlobal || job.IsExtra || !job.Requirements.IsSticky || PlacesOf(job) is [])
        {
            return $"{job.Name} keeps no data of its own: name a unit with Backup=, and StateDirectory= or Volume=";
        }

        if (request.Kind is DataRunKind.Restore or DataRunKind.Move && DataTwins.FindOwnership(job.Name, state) is { } ownership)
        {
            return $"{ownership}: name that unit, or give {job.Name} a directory or volume of its own";
        }

        bool isAway = job.TargetMachine is { } machineId && DataView.Of(job, state).Any(view => view.IsAwayOn(machineId));
        return isAway ? $"{job.Name} is not on its current copy: choose one with {Hint.Of("data use", job.Name, "MACHINE")}" : null;
    }

    public string? WhyUnreachable(DataRequest request, Job job, string? home)
    {
        if (request.Kind == DataRunKind.Restore)
        {
            return home is null ? null : WhyMayStillRun(request, FormerDisk.MachineOf(home));
        }

        if (home is null)
        {
            string otherwise = SecretOf(job, source: null) is null ? "" : $", or run {Hint.Of("data restore", job.Name)}";
            return $"{job.Name} has no data yet: start it{otherwise}";
        }

        if (state.HasAgent(home))
        {
            return null;
        }

        string restore = WhyMayStillRun(request with { IsForced = false }, FormerDisk.MachineOf(home)) is null
            ? $"run {Hint.Of("data restore", job.Name)}"
            : $"switch it off and run {Hint.Of("data restore --force", job.Name)}";
        string advice = SecretOf(job, source: null) is null ? $"see {Hint.Of("why", job.Name)}" : restore;
        return $"the data of {job.Name} is on {Label(home)}, and {DataTexts.WhyAbsent(home)}: bring it back, or {advice}";
    }

    /// <summary>A machine that is only cut off goes on with its copy. A user vouches for a forgotten one.</summary>
    public string? WhyMayStillRun(DataRequest request, string machineId)
    {
        bool isForgotten = !state.Machines.ContainsKey(machineId) && state.Hosts.GetValueOrDefault(machineId) is { IsForgotten: true };
        return state.HasAgent(machineId) || isForgotten || request.IsForced
            ? null
            : $"{Label(machineId)} does not answer, so {request.Unit} may still run there: switch it off, and add --force";
    }

    public string? WhyNoReader(DataRequest request, string machineId)
    {
        if (!state.HasAgent(machineId))
        {
            return DataTexts.WhyAbsent(machineId);
        }

        var machine = state.Machines[machineId];
        if (!machine.HasRestic)
        {
            return machine.ResticAdvice;
        }

        if (!machine.IsMember && state.Jobs.GetValueOrDefault(request.Source ?? "") is { Requirements.NeedsMember: true } source)
        {
            return $"{source.Name} has MembersOnly=true, so no worker gets its backups";
        }

        var owners = ((string?[])[request.Source, request.Unit]).Select(name => state.Jobs.GetValueOrDefault(name ?? "")).OfType<Job>();
        return owners.Select(job => Placement.FindLackOfTrust(job, machine)).FirstOrDefault(lack => lack is not null);
    }

    public string? WhyNoTarget(DataRequest request, Job[] owners, string machineId)
    {
        if (WhyNoReader(request, machineId) is { } unable)
        {
            return unable;
        }

        if (FindSharedWithSource(request, machineId) is { } shared)
        {
            return $"{shared} there is also the data of {request.Source}, which the copy would replace: give each unit its own";
        }

        var views = owners.SelectMany(owner => PlacesOf(owner).Select(place => new DataView(owner, place, state)));
        var taken = views.FirstOrDefault(view => !view.Homes.Contains(machineId) && HasOtherOwner(view, machineId));
        return taken is null ? null : $"{taken.Place} there is the data of another unit";
    }

    private DataPlace? FindSharedWithSource(DataRequest request, string machineId)
    {
        if (state.Jobs.GetValueOrDefault(request.Source ?? "") is not { } source || source.TargetMachine != machineId)
        {
            return null;
        }

        return Array.Find(PlacesOf(source), place => PlacesOf(state.Jobs[request.Unit]).Any(place.Overlaps));
    }

    private (string Lack, string Advice) DescribeLack(Job? job) => job switch
    {
        not null when state.IsOfPreview(job) => ("is a preview's, and has no backups", "destroy the preview, and deploy it anew"),
        { Requirements.Service.HasPrimary: true } =>
            ("is a replica, and has no backups", $"with a further machine, {Hint.Of("data use --empty", job.Name)} copies it anew"),
        { Application.DeclinesBackup: true } => ("has Backup=none", "name a secret there, and deploy it"),
        _ => ("has no Backup=", "add that line to [X-Fleet], and deploy it"),
    };

    private static bool HasOtherOwner(DataView view, string machineId) => view.Foreign.Contains(machineId)
        || view.Uses.Any(use => use.Machine == machineId && use is { Role: DataRole.Owner, Standing: DataStanding.Current });
}
