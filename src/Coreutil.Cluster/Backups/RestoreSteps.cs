using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Terminals;

namespace Coreutil.Cluster.Backups;

/// <param name="Directory">A backup, or a directory with backups. Null: the machine's own data.</param>
/// <param name="IsForced">The restore may end a cluster that works.</param>
public sealed record RestoreRequest(string? Directory, bool IsForced)
{
    public EtcdChoices Etcd { get; init; } = EtcdChoices.None;
}

/// <summary>
/// Gives this machine the files of a new cluster with one member. All new files are built beside the present ones, and the
/// <see cref="RestorePlan"/> is written last. A run that ends before has changed no file of the daemons, so the next one starts over. A run
/// that ends later leaves only renames, which the next one finishes.
/// </summary>
/// <param name="stop">Stops the daemons, and leaves the units running.</param>
internal sealed class RestoreSteps(
    ThisMachine machine, Func<CancellationToken, Task> stop, Action<string> report, ProgressLine? progress, TimeProvider time)
{
    /// <summary>The caller then starts the daemons, and calls <see cref="Finish"/>.</summary>
    public async Task<RestorePlan> RunAsync(RestoreRequest request, CancellationToken cancel)
    {
        string? backup = request.Directory is null ? null : new BackupDirectory(request.Directory).FindNewest(time.GetUtcNow());
        var plan = await ResumeAsync(backup, cancel) ?? await RestoreAsync(backup, request, cancel);
        if (machine.Files.Etcd is not null)
        {
            using var store = new ClusterStore(machine.Files, machine.Member.RootSocket, time);
            await RegistryDump.FinishAsync(store.Keys, store.Paths, cancel);
        }

        // Old members that still run should stop their units before these start here.
        using var step = progress?.Begin(() => "Looking for old members");
        foreach (var (member, answer) in await new OldMembers(machine.Files).DismissAsync(cancel))
        {
            if (OldMembers.Describe(member, answer) is { } warning)
            {
                report($"warning: {warning}");
            }
        }

        return plan;
    }

    public void Finish() => HeldPath.Delete(RestorePlan.StagedIn(machine.Root));

    /// <summary>Returns the plan of an interrupted run, if that run had the same source and its result is still there.</summary>
    private async Task<RestorePlan?> ResumeAsync(string? backup, CancellationToken cancel)
    {
        // Data that has not been moved may have changed since.
        if (RestorePlan.Read(machine.Root) is not { } plan || (plan.KeptStore is not null && !Directory.Exists(plan.KeptStore)))
        {
            return null;
        }

        if (RestorePlan.HasStagedKeys(machine.Root))
        {
            await ReplaceFilesAsync(plan, cancel);
        }

        if (plan.Backup != backup || !await IsAsRestoredAsync(cancel))
        {
            return null;
        }

        report("continuing the restore that was interrupted");
        return plan;
    }

    /// <summary>The cluster may have grown or lost its data, if nobody has repeated the command.</summary>
    private async Task<bool> IsAsRestoredAsync(CancellationToken cancel)
    {
        if (machine.Files.Etcd is null)
        {
            return machine.Store.HasData && machine.Store.ReadMembers().Length == 1;
        }

        using var store = new ClusterStore(machine.Files, machine.Member.RootSocket, time);
        return (await store.Roster.ReadAsync(cancel)).Members.Any(member => member.Key == store.Own.Key);
    }

    private async Task<RestorePlan> RestoreAsync(string? backup, RestoreRequest request, CancellationToken cancel)
    {
        var source = await CheckAsync(backup, request.IsForced, cancel);
        var staging = new RestoreStaging(machine, source, time);
        RestorePlan plan;
        try
        {
            staging.Clear();
            await staging.WriteKeysAsync(request.Etcd, cancel);
            if (source.Backup is not null)
            {
                using var copying = progress?.Begin(() => "Copying the uploads");
                await new SavedUploads(machine, time).RestoreAsync(source.Backup, cancel);
            }

            // The own data must not change after its copy, and no fleetd may see a part of a registry.
            if (source.Backup is null || source.IsExternal)
            {
                await stop(cancel);
            }

            using var step = progress?.Begin(() => "Building the new store");
            var succession = await staging.WriteStoreAsync(cancel);
            string keys = machine.Files.Location;
            string? keptKeys = Directory.Exists(keys) ? FileKinds.FreePath($"{keys}.before-restore") : null;
            plan = new(backup, source.IsExternal ? null : machine.Store.ChooseKeptPath(), keptKeys, succession);
        }
        catch
        {
            // The files may have filled the disk.
            staging.Clear();
            throw;
        }

        plan.Write(machine.Root);
        report("built the store and the keys of the new cluster");
        await ReplaceFilesAsync(plan, cancel);
        return plan;
    }

    private async Task<RestoreSource> CheckAsync(string? backup, bool isForced, CancellationToken cancel)
    {
        using var step = progress?.Begin(() => "Checking the data and the old cluster");
        var source = new RestoreSource(machine, backup);
        source.CheckSettings();
        await source.CheckAddressAsync(cancel);
        if (!isForced)
        {
            await source.CheckNothingIsLostAsync(cancel);
        }

        report($"checked {backup ?? machine.Store.DataDirectory}");
        if (source.ListOldMembers() is [_, ..] old)
        {
            string urls = string.Join(", ", old.Select(member => member.PeerUrl).Distinct());
            report($"the restored cluster stops each old member that it reaches, now or later, with all its units: {urls}");
        }

        return source;
    }

    private async Task ReplaceFilesAsync(RestorePlan plan, CancellationToken cancel)
    {
        await stop(cancel);
        using (machine.Store.Lock($"an etcd still uses {machine.Store.DataDirectory}: stop it, and run this command again"))
        {
            machine.Store.Replace(plan.KeptStore);
        }

        // fleetd would ignore the restored registry if it has worked for another one.
        string known = Path.Combine(machine.Fleet.StateDirectory, "registry");
        if (File.Exists(known))
        {
            File.Delete(known);
            Durable.SyncNames(machine.Fleet.StateDirectory);
        }

        // It would also turn to the old members while its own one is down.
        if (File.Exists(machine.Files.SeenMembersPath))
        {
            File.Delete(machine.Files.SeenMembersPath);
        }

        string keys = machine.Files.Location;
        if (Directory.Exists(keys))
        {
            PrivateFiles.Move(keys, FileKinds.FreePath(plan.KeptKeys ?? $"{keys}.before-restore"));
        }

        PrivateFiles.Move(new ClusterDirectory(RestorePlan.StagedIn(machine.Root)).Location, keys);
    }
}
