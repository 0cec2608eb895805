using System.CommandLine;
using Coreutil.Cluster.Backups;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Messages;

namespace Coreutil.Applets.Membership;

/// <summary>The arguments and the report that the restores of setup and node share.</summary>
internal sealed class RestoreCommand(AppletContext context, string applet)
{
    private readonly Argument<string?> _directory =
        BackupCommand.DirectoryArgument("a backup, or a directory whose newest backup is used (default: this machine's own data)");

    private readonly Option<bool> _force = new("--force")
    {
        Description = "go on although the cluster still has its quorum, or this machine belongs to another one",
    };

    public Command Create(params Option[] options)
    {
        var command = new Command("restore", "make a new cluster with this machine as its only member") { _directory, _force };
        Array.ForEach(options, command.Add);
        return command;
    }

    public RestoreRequest Read(ParseResult parsed) => new(BackupCommand.FullPathOf(parsed.GetValue(_directory)), parsed.GetValue(_force));

    public Restores Begin(RestoreRequest request) => new(request, Report, context.Progress, context.Time);

    public void Report(string step) => context.Error.WriteLine($"{applet}: {step}");

    public async Task PrintAsync(RestorePlan plan, bool hasMember)
    {
        foreach (string line in Describe(plan, hasMember))
        {
            await context.Out.WriteLineAsync(line);
        }
    }

    private IEnumerable<string> Describe(RestorePlan plan, bool hasMember)
    {
        yield return $"Restored the cluster from {plan.Backup ?? "the data of this machine"}.";
        string[] kept = [.. new[] { plan.KeptStore, plan.KeptKeys }.OfType<string>()];
        if (kept.Length > 0)
        {
            yield return $"The replaced data is in {string.Join(" and ", kept)}.";
        }

        var (machines, closedSecrets, hadTokens) = plan.Succession;
        foreach (var machine in machines)
        {
            yield return DescribeFate(machine, hasMember);
        }

        var lost = Array.FindAll(machines, machine => machine.Fate is Fate.Revoked or Fate.Forgotten);
        foreach (string line in lost.SelectMany(machine => StickyAdvice.For(machine, LabelOf(machine))))
        {
            yield return line;
        }

        if (lost.Any(machine => machine.BackedUpUnits is [_, ..]))
        {
            yield return "'fleetctl data restore' takes the newest snapshot in the repository. "
                + "Until then, 'fleetctl data list' lacks those that are newer than this copy of the cluster.";
            yield return "To restore all units with Backup= in their order, once those machines are off: fleetctl data restore --lost";
        }

        if (closedSecrets.Length > 0)
        {
            yield return $"No key opens these secrets, so set them again with 'fleetctl secret set': {string.Join(", ", closedSecrets)}";
        }

        if (plan.UnappliedSettings.Length > 0)
        {
            yield return $"These settings in {plan.Backup}/settings are not applied: {string.Join(", ", plan.UnappliedSettings)}";
        }

        if (plan.MissingIngress is { } options)
        {
            yield return $"The cluster had an ingress. To serve its routes here: coreutil {applet} {options}";
        }

        if (hadTokens)
        {
            yield return $"Revoked the tokens for workers. 'coreutil {applet} token create' makes a new one.";
        }

        if (machines.Any(machine => machine.Fate != Fate.Continues))
        {
            yield return $"To bring a machine back, run 'coreutil {applet} invite' here (with --worker for a worker), "
                + "and add --force to the printed command.";
        }
    }

    private static string DescribeFate(OtherMachine machine, bool hasMember) => machine.Fate switch
    {
        Fate.Revoked => $"Forgot the member {LabelOf(machine)}, and revoked its key.",
        Fate.Forgotten => $"Forgot the worker {LabelOf(machine)}, which does not answer.",
        Fate.Continues when hasMember => $"The worker {LabelOf(machine)} keeps its units, and should report within a minute. "
            + $"If it stays lost, let it join again, or run {Hint.Of("forget-machine", machine.Id)}.",
        Fate.Continues =>
            $"{LabelOf(machine)} keeps its units, and continues after 'coreutil setup' there, with --etcd if the URLs are new.",
        _ => $"The worker {LabelOf(machine)} must join again. "
            + $"It keeps its units until then, or until {Hint.Of("forget-machine", machine.Id)}.",
    };

    private static string LabelOf(OtherMachine machine) => machine.Address.Length > 0 ? machine.Address : machine.Id;
}
