using System.CommandLine;
using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Forms, extends and upgrades a cluster over ssh. This command is an addition of coreutil.</summary>
internal sealed class RemoteSetupCommand(FleetctlSession session)
{
    private const string Usage = "fleetctl setup --release DIRECTORY USER@HOST... -- OPTIONS";

    private readonly Argument<string[]> _words = new("[USER@]HOST... [-- OPTION...]") { Arity = ArgumentArity.ZeroOrMore };
    private readonly Option<string?> _release = new("--release") { Description = "Install the release in this directory, or at its URL" };
    private readonly Option<string?> _publicKey =
        new("--public-key") { Description = "Install only a release that the key of ssh in this file has signed" };
    private readonly Option<string[]> _workers = new("--worker") { Description = "A host without etcd. With members, it gets no OPTION" };
    private readonly Option<string?> _network = new("--network") { Description = "The hosts use their address in it, as in 10.0.0.0/24" };
    private readonly Option<bool> _mayDowngrade =
        new("--downgrade") { Description = "Let --release be the release before the present one" };
    private readonly Option<bool> _isDryRun = new("--dry-run") { Description = "Only survey the hosts, and show the steps" };
    private readonly TextWriter _error = session.Context.Error;

    public Command Create()
    {
        var command = new Command("setup", "Form, grow or upgrade a cluster over ssh")
        {
            _words, _release, _publicKey, _workers, _network, _mayDowngrade, _isDryRun,
        };
        command.SetAction(async (parsed, cancel) =>
        {
            try
            {
                return await RunAsync(parsed, cancel);
            }
            catch (ReleaseException failure)
            {
                _error.WriteLine($"Error setting up: {failure.Message}\nNothing was changed.");
                return ExitCode.Failure;
            }
            catch (Exception failure) when (failure is SshException or StepException or IOException or UnauthorizedAccessException)
            {
                _error.WriteLine($"Error setting up: {failure.Message}\nThe next 'fleetctl setup' continues from here.");
                return ExitCode.Failure;
            }
            catch (OperationCanceledException) when (cancel.IsCancellationRequested)
            {
                _error.WriteLine("A step that has begun runs to its end. The same command continues from there.");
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
            _error.WriteLine(misuse);
            return ExitCode.Usage;
        }

        if (parsed.GetValue(_mayDowngrade) && parsed.GetValue(_release) is null)
        {
            _error.WriteLine("--downgrade needs the directory of the earlier release: add --release");
            return ExitCode.Usage;
        }

        // An unset variable gives an empty value, which must not switch the check off.
        string? publicKey = parsed.GetValue(_publicKey);
        if (publicKey is not null && (publicKey.Length == 0 || parsed.GetValue(_release) is null))
        {
            _error.WriteLine("--public-key needs the name of a file, and the release to verify in --release");
            return ExitCode.Usage;
        }

        using var source = parsed.GetValue(_release) is { } location ? new ReleaseSource(location, session.Context) : null;
        var release = source is null ? null : await ReadReleaseAsync(source, publicKey, cancel);
        var logins = session.ReadSsh(parsed, [.. members, .. HostsIn(parsed.GetValue(_workers) ?? [])]);
        RemoteHost[] hosts = [.. logins.Select(settings => new RemoteHost(settings, session.Context))];
        try
        {
            var (surveys, faults) = await SurveyAsync(hosts, members.Length, cancel);
            var plan = new SetupPlan(surveys, release, network is null ? null : IPNetwork.Parse(network), new(options))
            {
                MayDowngrade = parsed.GetValue(_mayDowngrade),
            };
            return await RunAsync(plan, faults, parsed.GetValue(_isDryRun), cancel);
        }
        finally
        {
            Array.ForEach(hosts, host => host.Dispose());
        }
    }

    private async Task<Release> ReadReleaseAsync(ReleaseSource source, string? publicKey, CancellationToken cancel)
    {
        if (publicKey is not null)
        {
            var signed = await Release.ReadListedAsync(source, ReleaseSigners.Read(publicKey), cancel);
            session.Context.Out.WriteLine($"coreutil {signed.Version} is signed by {publicKey}");
            return signed;
        }

        if (!source.IsUrl)
        {
            return Release.ReadDirectory(source);
        }

        if (source.IsPlainHttp)
        {
            throw new ReleaseException("with http, the network can change a release and its checksums: give --public-key, or use https");
        }

        var release = await Release.ReadListedAsync(source, signers: null, cancel);
        _error.Note($"without --public-key, whoever controls {source.Location} is root on the hosts");
        return release;
    }

    /// <param name="ofLogins">The faults of the hosts that are not in the plan.</param>
    private async Task<int> RunAsync(SetupPlan plan, string[] ofLogins, bool isDryRun, CancellationToken cancel)
    {
        if (plan.Hosts.Length > 0)
        {
            await new PlanSurvey(plan, cancel).RunAsync();
        }

        plan = await UpgradeChoices.AskAsync(plan, isDryRun ? session.Context with { IsInputTerminal = false } : session.Context, cancel);
        var findings = plan.Examine();
        _error.Note(findings.Where(one => !one.IsFault).Select(one => $"{one}"));
        string?[] lines = [plan.FindWrongOption(), .. ofLogins, .. findings.Where(one => one.IsFault).Select(one => $"{one}")];
        string[] faults = [.. lines.OfType<string>()];
        string? commands = Finding.FormatCommands(findings);
        bool mendsAll = faults.Length == findings.Count(one => one is { IsFault: true, Commands: not [] });
        string changes = mendsAll ? "the needed changes" : "only some of the needed changes";
        string advice = commands is null ? "" : $"This command on your computer makes {changes}:\n{commands}\n";
        if (faults.Length > 0)
        {
            _error.WriteLine($"{string.Join('\n', faults)}\n{advice}Nothing was changed.");
            return ExitCode.Failure;
        }

        foreach (var archive in plan.Hosts.Select(plan.FindUpload).OfType<Archive>().Distinct())
        {
            await plan.Release!.FetchAsync(archive, cancel);
        }

        _error.Write(advice);
        await new SetupRun(plan, session.Context, cancel).RunAsync(isDryRun);
        if (commands is not null && !isDryRun)
        {
            _error.Note($"to follow the first notes, run on this computer:\n{commands}");
        }

        return ExitCode.Success;
    }

    /// <summary>A silent host is a fault, because it may have the cluster. The hosts take turns for ssh's questions.</summary>
    /// <param name="members">The number of hosts that come before the workers.</param>
    private async Task<(HostSurvey[], string[] Faults)> SurveyAsync(RemoteHost[] hosts, int members, CancellationToken cancel)
    {
        var (surveys, faults) = (new List<HostSurvey>(), new List<string>());
        foreach (var (index, host) in hosts.Index())
        {
            await host.ReadConfigAsync(cancel);
            session.Context.Out.WriteLine($"Surveying {host.Login}");
            try
            {
                await host.LogInAsync(cancel);
                string[] facts = await host.CallAsync(["survey", .. SetupPlan.SurveyedPrograms], cancel);
                surveys.Add(new(host, isWorker: index >= members, facts));
            }
            catch (Exception silent) when (silent is SshException or StepException)
            {
                faults.Add(silent.Message);
            }
        }

        return ([.. surveys], [.. faults]);
    }
}
