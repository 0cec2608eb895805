using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Cluster.Setup;
using Coreutil.Core.Terminals;

namespace Coreutil.Cluster.Backups;

/// <summary>Stops and starts the daemons around the steps of a restore.</summary>
/// <param name="report">Receives a line for each step and each warning.</param>
public sealed class Restores(RestoreRequest request, Action<string> report, ProgressLine? progress, TimeProvider time)
{
    /// <param name="executable">The path of the running binary.</param>
    /// <exception cref="BackupException">The restore was refused, or a step has failed.</exception>
    public async Task<(RestorePlan Plan, SetupResult Setup)> RunForSetupAsync(
        string executable, MemberChoices choices, CancellationToken cancel)
    {
        using var turn = Requirements.Lock();
        var setup = new SetupSteps(executable, report, progress, time);
        var machine = await ThisMachine.OfSetupAsync(choices.Address, cancel);
        await setup.CheckOptionsAsync(choices, machine.Member, cancel);
        Directory.CreateDirectory(machine.Root, PrivateFiles.DirectoryMode);
        var steps = new RestoreSteps(machine, StopServicesAsync, report, progress, time);
        var previous = machine.Files.Address;
        var plan = await RunOrStartAgainAsync(steps, machine, cancel);
        var result = await setup.RunLockedAsync(choices, previous, cancel);
        steps.Finish();
        return (WithUnapplied(plan, await HostSettings.ReadAsync(cancel)), result);
    }

    /// <summary>The node must be stopped. Its next start runs the restored cluster.</summary>
    /// <param name="hasAddress">The user has given the address.</param>
    /// <exception cref="BackupException">The restore was refused, or a step has failed.</exception>
    public async Task<RestorePlan> RunForNodeAsync(NodeRequest node, bool hasAddress, CancellationToken cancel)
    {
        Directory.CreateDirectory(node.DataDirectory, PrivateFiles.DirectoryMode);
        using var turn = LockFile.TryTake(Path.Combine(node.DataDirectory, "lock")) ?? throw new BackupException(
            $"a node runs in {node.DataDirectory}: stop it first; its units go on if it has --leave-running, or after a SIGKILL");
        var machine = ThisMachine.OfNode(node) with { IsListening = hasAddress };
        var steps = new RestoreSteps(machine, _ => Task.CompletedTask, report, progress, time);
        var plan = await steps.RunAsync(request, cancel);
        steps.Finish();
        return WithUnapplied(plan, new("", "", ""));
    }

    private static RestorePlan WithUnapplied(RestorePlan plan, HostSettings present)
    {
        if (plan.Backup is not { } backup)
        {
            return plan;
        }

        var saved = HostSettings.ReadFiles($"{backup}/{Backup.SettingsFolder}");
        var manifest = File.Exists($"{backup}/{BackupManifest.FileName}") ? BackupManifest.Read(backup) : null;
        string? ingress = manifest?.Ingress ?? saved.IngressOptions;
        return plan with
        {
            UnappliedSettings = saved.FindMissingIn(present),
            MissingIngress = ingress == present.IngressOptions ? null : ingress,
        };
    }

    /// <summary>A restore from the own data stops the services early. Without a plan it has changed none of their files.</summary>
    private async Task<RestorePlan> RunOrStartAgainAsync(RestoreSteps steps, ThisMachine machine, CancellationToken cancel)
    {
        string[] running = await SystemdHost.Local.FindRunningServicesAsync(cancel);
        try
        {
            return await steps.RunAsync(request, cancel);
        }
        catch when (request.Directory is null && running.Length > 0 && RestorePlan.Read(machine.Root) is null)
        {
            string[] start = ["--quiet", "--no-block", "--job-mode=ignore-requirements", "start", .. running];
            await HostPrograms.RunAsync("systemctl", start, "", CancellationToken.None);
            throw;
        }
    }

    private async Task StopServicesAsync(CancellationToken cancel)
    {
        using var step = progress?.Begin(() => "Stopping fleet and etcd");
        foreach (string service in SystemdHost.Local.OwnServices().Where(name => Requirements.FindUnit(name) is not null))
        {
            // An ordinary stop would also stop each unit with Requires=etcd.service.
            if (await HostPrograms.RunAsync("systemctl", ["--quiet", "--job-mode=ignore-requirements", "stop", service], "", cancel) != 0)
            {
                throw new BackupException($"{service} has not stopped: see 'systemctl status {service}', then run this command again");
            }
        }
    }
}
