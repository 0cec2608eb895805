using Coreutil.Core.CommandLine;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Carries out a plan without faults, one host after the other. The first failure ends it.</summary>
internal sealed class SetupRun(SetupPlan plan, AppletContext context, CancellationToken cancel)
{
    private readonly HostSurvey[] _members = [.. plan.Order.Where(host => !host.IsWorker)];

    public async Task RunAsync(bool isDryRun)
    {
        Step[] steps = [.. ListSteps()];
        foreach (var (index, step) in steps.Index())
        {
            await context.Out.WriteLineAsync($"[{index + 1}/{steps.Length}] {step.Host.Name}: {step.Title}");
            if (!isDryRun)
            {
                await step.RunAsync();
            }
        }

        if (!isDryRun)
        {
            await CheckAsync();
            await TellResultAsync();
        }
    }

    private IEnumerable<Step> ListSteps()
    {
        if (_members.FirstOrDefault(host => host.ReadsCluster && plan.FindUpload(host) is not null) is { } keeper)
        {
            yield return new(keeper, "back up the cluster", () => keeper.Host.CallAsync(["lasting", "back_up"], cancel));
        }

        // Until the last machine has moved, the others call it from an address that the cluster no longer knows, or not yet.
        HostSurvey[] present = [.. plan.Order.Where(host => host.IsInCluster)];
        var addresses = plan.Addresses;
        bool needsBridge = addresses.PresentPorts.IsOn && present is [{ IsWorker: false }, _, ..] && present.Any(addresses.Moves);
        var oldAndNew = present.SelectMany(host => new[] { host.OwnAddress, addresses.Of(host) }).OfType<string>();
        string[] passing = needsBridge ? [.. oldAndNew] : [];
        foreach (var host in plan.Order)
        {
            if (plan.FindUpload(host) is { } archive)
            {
                string over = host.Version is null ? "" : $" over {host.Version}";
                string first = plan.GoesBack(host) && !host.IsWorker ? "turn the records of applications back, and " : "";
                yield return new(host, $"{first}install coreutil {plan.Release!.Version}{over}", () => InstallAsync(host, archive));
            }

            if (needsBridge && host == present[0])
            {
                yield return Allow(host, "let the old and the new addresses reach the private ports", passing);
            }

            yield return SetUp(host, needsBridge && host.IsInCluster ? passing : []);
            if (needsBridge && host == present[^1])
            {
                yield return Allow(present[0], "close the private ports to the old addresses", []);
            }
        }
    }

    private Step Allow(HostSurvey member, string title, string[] passing) =>
        new(member, title, () => member.Host.CallAsync(["lasting", "coreutil", "setup", "--rolling", .. AllowOption(passing)], cancel));

    private string[] AllowOption(string[] passing)
    {
        var allowed = passing.Distinct().Prepend(plan.Addresses.WantedPorts.Allowed).Where(one => one.Length > 0);
        string[] opening = passing.Length == 0 && !plan.Addresses.WantedPorts.IsOn ? ["--private-ports=false"] : [];
        return ["--private-ports-allow", string.Join(',', allowed), .. opening];
    }

    /// <param name="passing">The addresses that must still reach the private ports afterwards, whatever the options say.</param>
    private Step SetUp(HostSurvey host, string[] passing)
    {
        string[] words = plan.OptionsOf(host).Words;
        string with = words.Length > 0 ? $", with {ShellWord.Join(words)}" : "";
        if (plan.Joins(host))
        {
            return new(host, $"join as a {(host.IsWorker ? "worker" : "member")}{with}", () => JoinAsync(host));
        }

        string[] kept = passing.Length == 0 ? words : plan.OptionsOf(host).Without("--private-ports-allow");
        return new(host, DescribeChange(host) + with, () => SetUpAsync(host, [.. kept, "--rolling"]));
    }

    private string DescribeChange(HostSurvey host)
    {
        if (plan.Addresses.Moves(host))
        {
            return $"move from {host.OwnAddress} to {plan.Addresses.Of(host)}";
        }

        return host.IsInCluster ? "restart if anything has changed" : "begin a cluster";
    }

    private async Task InstallAsync(HostSurvey host, Archive archive)
    {
        string[] install = plan.GoesBack(host) ? ["go_back", $"{plan.Release!.Version}"] : ["install_archive"];
        await host.Host.UploadAsync(plan.Release!.Source.PathOf(archive.Name), cancel);
        await host.Host.CallAsync(["lasting", .. install, plan.Release.Installer, archive.Sum], cancel);
    }

    private async Task JoinAsync(HostSurvey host)
    {
        var inviter = _members[0].Host;
        string[] output = await inviter.CallAsync(host.IsWorker ? ["invite", "--worker"] : ["invite"], cancel);
        string[] line = output[^1].Split(' ', '=');
        try
        {
            // Only a rolling setup takes this option, and a join is none.
            string[] options = [.. plan.OptionsOf(host).Words.Where(word => word != "--accept-missing")];
            await SetUpAsync(host, [.. options, "--join", line[^1]], token: line[1]);
        }
        finally
        {
            await inviter.CallAsync(["end_invitation"], cancel).EndAsync();
        }
    }

    private async Task SetUpAsync(HostSurvey host, string[] options, string token = "")
    {
        string[] command = host.IsWorker ? ["coreutil", "setup"] : ["set_up_member", plan.Options.ValueOf("--group") ?? ""];
        string[] address = plan.Addresses.Choose(host) is { } chosen ? ["--address", chosen] : [];
        bool isPublic = plan.Network is { } named && PublicAddress.IsIn(named);
        string[] network = isPublic && plan.HasSafeDefaults(host) ? ["--network", $"{plan.Network}"] : [];
        await host.Host.CallAsync(["lasting", .. command, .. options, .. address, .. network], cancel, token);
    }

    /// <summary>Checks all hosts before it fails, so that one run names all problems.</summary>
    private async Task CheckAsync()
    {
        var failed = new List<string>();
        foreach (var host in plan.Order)
        {
            await context.Out.WriteLineAsync($"Checking {host.Name}");
            try
            {
                await host.Host.CallAsync(["check"], cancel);
            }
            catch (StepException)
            {
                failed.Add(host.Name);
            }
        }

        if (failed.Count > 0)
        {
            string names = string.Join(" and ", failed);
            throw new StepException($"all steps are done, but the check of {names} fails: correct what it names above");
        }

        foreach (var member in _members)
        {
            await member.Host.TryTunnelAsync(cancel);
        }
    }

    private async Task TellResultAsync()
    {
        if (_members.Length == 0)
        {
            return;
        }

        string[] machines = await _members[0].Host.CallAsync(["coreutil", "setup", "list", "--versions"], cancel);
        string tunnel = string.Join(',', plan.Hosts.Intersect(_members).Select(member => member.Host.Login));
        bool hasAllMembers = machines.Count(row => row.Contains("\tmember\tup", StringComparison.Ordinal)) <= _members.Length;
        string advice = hasAllMembers ? $"\nTo use the cluster: export FLEETCTL_TUNNEL={tunnel}" : "";
        await context.Out.WriteLineAsync(string.Join('\n', machines) + advice);
    }

    private sealed record Step(HostSurvey Host, string Title, Func<Task> RunAsync);
}
