using System.CommandLine;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Setup;

/// <summary>Restores a cluster onto this machine, and starts its services.</summary>
internal static class RestoreSetupCommand
{
    public static Command Create(AppletContext context, string applet)
    {
        var member = new MemberOptions(applet);
        var etcd = new EtcdOptions();
        var restore = new RestoreCommand(context, applet);
        var command = restore.Create([member.Address, member.Metadata, member.Metrics, member.Group, .. etcd.All, .. member.Ingress.All]);
        var from = new Option<string?>("--from")
        {
            Description = "fetch the backup with the variables of restic in this file, which the secret of --backup had",
            HelpName = "FILE",
        };
        var cluster = new Option<string?>("--cluster") { Description = "with --from: one of several clusters", HelpName = "ID" };
        var snapshot = new Option<string?>("--snapshot") { Description = "with --from: another than the newest backup", HelpName = "ID" };
        Array.ForEach([from, cluster, snapshot], command.Add);
        command.SetAction(async (parsed, cancel) => member.TryRead(parsed, context) is { } choices
            ? await ClusterCommand.TryAsync(context, applet, () => RunAsync(parsed, choices, cancel), cancel)
            : ExitCode.Usage);
        return command;

        async Task RunAsync(ParseResult parsed, MemberChoices choices, CancellationToken cancel)
        {
            Requirements.Check();
            var request = restore.Read(parsed) with { Etcd = etcd.Read(parsed) };
            request = request with { Directory = await FetchAsync(parsed, request.Directory, cancel) };
            var (plan, setup) = await restore.Begin(request).RunForSetupAsync(context.ExecutablePath, choices, cancel);
            await SetupCommand.PrintAsync(context, setup);
            await restore.PrintAsync(plan, setup.HasMember);
            if (parsed.GetValue(from) is not null)
            {
                BackupDownload.Delete(BackupDownload.UsualDirectory);
            }
        }

        async Task<string?> FetchAsync(ParseResult parsed, string? directory, CancellationToken cancel)
        {
            if (parsed.GetValue(from) is not { } file)
            {
                bool hasChoice = (parsed.GetValue(cluster) ?? parsed.GetValue(snapshot)) is not null;
                return hasChoice ? throw new WrongOptionException("--cluster and --snapshot need --from") : directory;
            }

            var download = new BackupDownload(file, BackupDownload.UsualDirectory, restore.Report, context.Time);
            return directory is null
                ? await download.RunAsync(parsed.GetValue(cluster), parsed.GetValue(snapshot), cancel)
                : throw new WrongOptionException("give either DIR or --from");
        }
    }
}
