using System.CommandLine;
using Coreutil.Applets.Membership;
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
        command.SetAction(async (parsed, cancel) => member.TryRead(parsed, context) is { } choices
            ? await ClusterCommand.TryAsync(context, applet, () => RunAsync(parsed, choices, cancel), cancel)
            : ExitCode.Usage);
        return command;

        async Task RunAsync(ParseResult parsed, MemberChoices choices, CancellationToken cancel)
        {
            Requirements.Check();
            var request = restore.Read(parsed) with { Etcd = etcd.Read(parsed) };
            var (plan, setup) = await restore.Begin(request).RunForSetupAsync(context.ExecutablePath, choices, cancel);
            await SetupCommand.PrintAsync(context, setup);
            await restore.PrintAsync(plan, setup.HasMember);
        }
    }
}
