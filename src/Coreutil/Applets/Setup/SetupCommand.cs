using Coreutil.Applets.Membership;
using Coreutil.Applets.Setup.Migrations;
using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Rolling;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Setup;

/// <summary>Sets up this machine, and prints the steps and the result.</summary>
internal static class SetupCommand
{
    internal static async Task RunAsync(
        AppletContext context, MemberChoices choices, string? backupSecret, bool isRolling, bool acceptsMissing, CancellationToken cancel)
    {
        if (acceptsMissing && !isRolling)
        {
            throw new WrongOptionException("--accept-missing needs --rolling, because only such a run waits for the cluster");
        }

        RestorePlan.RefuseIfInterrupted(LocalCluster.Root);
        if (choices.Join is null && await LocalCluster.TryReadAsync(context.Time, cancel) is var (ownId, snapshot))
        {
            choices = choices with { Ports = await UpgradePreview.RunAsync(context, snapshot, ownId, choices.Ports, Report, cancel) };
        }

        var steps = new SetupSteps(context.ExecutablePath, Report, context.Progress, context.Time);
        var result = isRolling
            ? await new RollingSetup(steps, acceptsMissing, Report, context.Time).RunAsync(choices, cancel)
            : await steps.RunAsync(choices, cancel);
        if (backupSecret is not null)
        {
            await SendBackupsAsync(context, backupSecret, cancel);
            result = result with { Changes = [.. result.Changes, "the backup of the cluster"] };
        }

        Report(result.Changes.Length == 0 ? "nothing was changed" : $"changed: {string.Join(", ", result.Changes)}");
        await PrintAsync(context, result);

        void Report(string step) => context.Error.WriteLine($"setup: {step}");
    }

    internal static async Task PrintAsync(AppletContext context, SetupResult result)
    {
        string daemons = (result.HasMember, result.RunsConfd) switch
        {
            (true, true) => "etcd, fleet and confd",
            (true, false) => "etcd and fleet",
            (false, true) => "fleet and confd",
            (false, false) => "fleet",
        };
        string verbs = daemons == "fleet" ? $"runs on {result.Address} and starts" : $"run on {result.Address} and start";
        await context.Out.WriteLineAsync($"{daemons} {verbs} at boot.{(result.IsWorker ? " This machine is a worker." : "")}");
        if (!result.RunsConfd)
        {
            await context.Out.WriteLineAsync(
                "confd would replace files: check 'confd -onetime -diff', then run 'systemctl enable --now confd'.");
        }
    }

    private static async Task SendBackupsAsync(AppletContext context, string secret, CancellationToken cancel)
    {
        var steps = new BackupSteps(keep: null, context.Progress, context.Time);
        await steps.ChooseSecretAsync(secret, cancel);
        if (secret.Length == 0)
        {
            return;
        }

        var first = await steps.RunForSetupAsync(directory: null, cancel);
        BackupCommand.TellUpload(context, "setup", first);
        if (first.UploadError is not null)
        {
            throw new BackupException("remove the cause, and run this command again");
        }

        context.Error.WriteLine($"setup: this cluster has the ID {first.Cluster} in its snapshots");
        context.Error.WriteLine($"setup: keep the file of the secret {secret} outside the cluster, because a recovery needs it");
    }
}
