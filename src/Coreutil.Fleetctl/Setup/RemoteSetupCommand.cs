using System.CommandLine;
using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Forms, extends and upgrades a cluster over ssh. This command is an addition of coreutil.</summary>
internal sealed class RemoteSetupCommand(FleetctlSession session)
{
    private const string Usage = "fleetctl setup --release DIRECTORY USER@HOST... -- OPTIONS";

    private readonly Argument<string[]> _words = new("[USER@]HOST... [-- OPTION...]") { Arity = ArgumentArity.ZeroOrMore };
    private readonly Option<string?> _release = new("--release") { Description = "Install the release in this directory" };
    private readonly Option<string[]> _workers = new("--worker") { Description = "A host without etcd. With members, it gets no OPTION" };
    private readonly Option<string?> _network = new("--network") { Description = "New hosts use their address in it, as in 10.0.0.0/24" };
    private readonly Option<bool> _isDryRun = new("--dry-run") { Description = "Only survey the hosts, and show the steps" };
    private readonly TextWriter _error = session.Context.Error;

    public Command Create()
    {
        var command = new Command("setup", "Form, grow or upgrade a cluster over ssh") { _words, _release, _workers, _network, _isDryRun };
        command.SetAction(async (parsed, cancel) =>
        {
            try
            {
                return await RunAsync(parsed, cancel);
            }
            catch (Exception failure) when (failure is SshException or IOException or UnauthorizedAccessException)
            {
                await _error.WriteLineAsync($"Error setting up: {failure.Message}\nThe next 'fleetctl setup' continues from here.");
                return ExitCode.Failure;
            }
            catch (OperationCanceledException) when (cancel.IsCancellationRequested)
            {
                await _error.WriteLineAsync("A step that has begun runs to its end. The same command continues from there.");
                return ExitCode.Interrupted;
            }
        });
        return command;
    }

    private static string[] HostsIn(IEnumerable<string> words) =>
        [.. words.SelectMany(word => word.Split(',', StringSplitOptions.RemoveEmptyEntries))];

    private static string? FindMisuse(string[] hosts, string[] options, string? network)
    {
        string[] ofOneHost = ["--address", "--join", "--token", "--force"];
        if (options.Select(word => word.Split('=')[0]).Intersect(ofOneHost).FirstOrDefault() is { } option)
        {
            return $"{option} is only for 'coreutil setup' on one host: leave it out. --network chooses the addresses";
        }

        if (network is not null && !IPNetwork.TryParse(network, out _))
        {
            return $"--network {network} is no network such as 10.0.0.0/24";
        }

        return hosts.Length == 0 ? $"Name at least one host: {Usage}" : null;
    }

    private async Task<int> RunAsync(ParseResult parsed, CancellationToken cancel)
    {
        string[] words = parsed.GetRequiredValue(_words);
        string[] options = [.. words.SkipWhile(word => !word.StartsWith('-'))];
        string[] members = HostsIn(words.SkipLast(options.Length));
        string? network = parsed.GetValue(_network);
        if (FindMisuse([.. members, .. HostsIn(parsed.GetValue(_workers) ?? [])], options, network) is { } misuse)
        {
            await _error.WriteLineAsync(misuse);
            return ExitCode.Usage;
        }

        var release = parsed.GetValue(_release) is { } directory ? Release.Read(directory) : null;
        var (hosts, faults) = await SurveyAsync(parsed, members, cancel);
        var plan = new SetupPlan([.. hosts], release, network is null ? null : IPNetwork.Parse(network), options);
        await AdmissionCheck.WarnAsync(session.Context, [.. plan.FindWarnings()]);
        faults.AddRange(plan.FindFaults());
        if (faults.Count > 0)
        {
            await _error.WriteLineAsync($"{string.Join('\n', faults)}\nNothing was changed.");
            return ExitCode.Failure;
        }

        await new SetupRun(plan, session.Context, cancel).RunAsync(parsed.GetValue(_isDryRun));
        return ExitCode.Success;
    }

    /// <summary>A silent host is a fault, because it may have the cluster. The hosts take turns for ssh's questions.</summary>
    private async Task<(List<HostSurvey>, List<string> Faults)> SurveyAsync(ParseResult parsed, string[] members, CancellationToken cancel)
    {
        var (surveys, faults) = (new List<HostSurvey>(), new List<string>());
        foreach (var (index, settings) in session.ReadSsh(parsed, [.. members, .. HostsIn(parsed.GetValue(_workers) ?? [])]).Index())
        {
            var host = new RemoteHost(settings, session.Context);
            await session.Context.Out.WriteLineAsync($"Surveying {host.Login}");
            try
            {
                string[] facts = await host.CallAsync(["survey", .. SetupPlan.SurveyedPrograms], cancel);
                surveys.Add(new(host, isWorker: index >= members.Length, facts));
            }
            catch (SshException silent)
            {
                faults.Add(silent.Message);
            }
        }

        return (surveys, faults);
    }
}
