using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Carries out a plan without faults, one host after the other. The first failure ends it.</summary>
internal sealed class SetupRun(SetupPlan plan, AppletContext context, CancellationToken cancel)
{
    private readonly HostSurvey[] _members = [.. plan.Order.Where(host => !host.IsWorker)];

    public async Task RunAsync(bool isDryRun)
    {
        (string Title, Func<Task> RunAsync)[] steps = [.. ListSteps()];
        foreach (var (index, step) in steps.Index())
        {
            await context.Out.WriteLineAsync($"[{index + 1}/{steps.Length}] {step.Title}");
            await (isDryRun ? Task.CompletedTask : step.RunAsync());
        }

        if (!isDryRun && _members.Length > 0)
        {
            await TellResultAsync();
        }
    }

    private IEnumerable<(string, Func<Task>)> ListSteps()
    {
        if (_members.FirstOrDefault(host => host.Machines.Any() && plan.FindUpload(host) is not null) is { Host: var keeper })
        {
            yield return ($"{keeper.Name}: back up the cluster", () => keeper.CallAsync(["lasting", "back_up"], cancel));
        }

        foreach (var host in plan.Order)
        {
            string name = host.Host.Name;
            if (plan.FindUpload(host) is var (path, sum))
            {
                string over = host.Version is null ? "" : $" over {host.Version}";
                yield return ($"{name}: install coreutil {plan.Release!.Version}{over}", () => InstallAsync(host.Host, path, sum));
            }

            string with = plan.OptionsOf(host) is [_, ..] options ? $", with {ShellWord.Join(options)}" : "";
            string change = host.IsInCluster ? "restart if anything has changed" : "begin a cluster";
            yield return plan.Joins(host)
                ? ($"{name}: join as a {(host.IsWorker ? "worker" : "member")}{with}", () => JoinAsync(host))
                : ($"{name}: {change}{with}", () => SetUpAsync(host, ["--rolling"]));
        }
    }

    private async Task InstallAsync(RemoteHost host, string archive, string sum)
    {
        await host.UploadAsync(archive, cancel);
        await host.CallAsync(["lasting", "install_archive", plan.Release!.Installer, sum], cancel);
    }

    private async Task JoinAsync(HostSurvey host)
    {
        var inviter = _members[0].Host;
        string[] output = await inviter.CallAsync(host.IsWorker ? ["invite", "--worker"] : ["invite"], cancel);
        string[] line = output[^1].Split(' ', '=');
        try
        {
            await SetUpAsync(host, ["--join", line[^1]], token: line[1]);
        }
        finally
        {
            await inviter.CallAsync(["end_invitation"], cancel).EndAsync();
        }
    }

    private async Task SetUpAsync(HostSurvey host, string[] options, string token = "")
    {
        string[] command = host.IsWorker ? ["coreutil", "setup"] : ["set_up_member", plan.ValueOf("--group") ?? ""];
        string[] address = plan.Network is { } network && !host.IsInCluster ? ["--address", host.AddressIn(network)!] : [];
        await host.Host.CallAsync(["lasting", .. command, .. plan.OptionsOf(host), .. address, .. options], cancel, token);
    }

    private async Task TellResultAsync()
    {
        // This proves the last line, because a tunnel needs fleetctl in the user's PATH, and the right to its socket.
        foreach (var member in _members)
        {
            await member.Host.RunAsync("fleetctl list-machines", Stream.Null, cancel);
        }

        string[] machines = await _members[0].Host.CallAsync(["coreutil", "setup", "list", "--versions"], cancel);
        string tunnel = string.Join(',', plan.Hosts.Intersect(_members).Select(member => member.Host.Login));
        bool hasAllMembers = machines.Count(row => row.Contains("\tmember\tup", StringComparison.Ordinal)) <= _members.Length;
        string advice = hasAllMembers ? $"\nTo use the cluster: export FLEETCTL_TUNNEL={tunnel}" : "";
        await context.Out.WriteLineAsync(string.Join('\n', machines) + advice);
    }
}
