using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Setup;

/// <summary>Sets up this machine, and prints the steps and the result.</summary>
internal static class SetupCommand
{
    internal static async Task RunAsync(AppletContext context, MemberChoices choices, CancellationToken cancel)
    {
        RestorePlan.RefuseIfInterrupted(LocalCluster.Root);
        var steps = new SetupSteps(context.ExecutablePath, Report, context.Progress, context.Time);
        var result = await steps.RunAsync(choices, cancel);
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
}
