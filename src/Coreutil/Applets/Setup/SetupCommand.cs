using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Setup;

/// <summary>Sets up this machine, and prints the steps and the result.</summary>
internal static class SetupCommand
{
    internal static async Task RunAsync(AppletContext context, MemberChoices choices, CancellationToken cancel)
    {
        var steps = new SetupSteps(context.ExecutablePath, Report, context.Progress, context.Time);
        var (address, runsConfd) = await steps.RunAsync(choices, cancel);
        if (runsConfd)
        {
            await context.Out.WriteLineAsync($"etcd, fleet and confd run on {address} and start at boot.");
            return;
        }

        await context.Out.WriteLineAsync($"etcd and fleet run on {address} and start at boot.");
        await context.Out.WriteLineAsync(
            "confd would replace files: check 'confd -onetime -diff', then run 'systemctl enable --now confd'.");

        void Report(string step) => context.Error.WriteLine($"setup: {step}");
    }
}
