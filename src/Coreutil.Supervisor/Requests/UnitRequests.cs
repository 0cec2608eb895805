using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Supervisor.Jobs;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Properties;
using Coreutil.Supervisor.Supervision;
using Coreutil.Supervisor.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Requests;

/// <summary>Answers the requests of clients. The work is done on the supervisor's loop.</summary>
internal sealed class UnitRequests(UnitSupervisor supervisor, TimeProvider time, Action shutDown)
{
    private const int ExitUsage = 2;

    private readonly JobRequests _jobs = new(supervisor);
    private readonly UnitLists _lists = new(time);

    /// <summary>True while all units are being stopped.</summary>
    public bool IsStopping { get; set; }

    public async Task<UnitdReply> AnswerAsync(UnitdRequest request, CancellationToken cancel)
    {
        switch (request.Verb)
        {
            case "ping":
                return new UnitdReply { Text = IsStopping ? UnitdReply.Stopping : "", Version = ProgramVersion.Current };
            case "monitor":
                return new UnitdReply();
            case "load":
                return await DoAsync(() => supervisor.Load(request.Names[0], request.Text));
            case "unload":
                return await _jobs.UnloadAsync(request.Names[0]);
            case "daemon-reload":
                return await DoAsync(supervisor.Units.RereadAll);
            case "start" or "stop" or "restart" or "try-restart" or "reload" or "reload-or-restart" or "try-reload-or-restart":
                return await _jobs.RunAsync(request);
            case "kill":
                return await EachAsync(request, name => Kill(name, request.Signal, request.Who));
            case "reset-failed":
                return await EachAsync(request, ResetFailed);
            case "states":
                return await supervisor.AskAsync(_ => new UnitdReply
                {
                    Generation = supervisor.Generation,
                    Units = request.Names.Length == 0
                        ? [.. supervisor.Units.All.Select(unit => UnitRow.Of(unit, unit.Name))]
                        : [.. request.Names.Select(name => UnitRow.Of(supervisor.Units.Find(name), name, supervisor.Units.JobOf(name)))],
                });
            case "end":
                return await supervisor.AskAsync(_ => new UnitdReply { End = UnitEnds.Of(supervisor.Units, request.Names[0]) });
            case "processes":
                return await supervisor.AskAsync(_ => new UnitdReply { Processes = ProcessesOf(request.Names[0]) });
            case "environment":
                return await supervisor.AskAsync(_ => new UnitdReply { Texts = EnvironmentOf(request.Names[0]) });
            case "list-units":
                return await supervisor.AskAsync(_ => new UnitdReply { Units = UnitLists.Units(supervisor, request) });
            case "list-timers":
                return await supervisor.AskAsync(_ => new UnitdReply { Rows = _lists.Timers(supervisor, request) });
            case "list-sockets":
                return await supervisor.AskAsync(_ => new UnitdReply { Rows = UnitLists.Sockets(supervisor, request) });
            case "list-unit-files":
                return await supervisor.AskAsync(_ => new UnitdReply { Rows = UnitLists.Files(supervisor, request) });
            case "loaded":
                return new UnitdReply { Texts = await supervisor.AskAsync(_ => supervisor.Loaded) };
            case "status":
                return await supervisor.AskAsync(_ => Status(supervisor, request));
            case "show":
                return await supervisor.AskAsync(_ => Show(supervisor, request));
            case "enable" or "disable" or "mask" or "unmask":
                return await supervisor.AskAsync(_ => Install(supervisor, request));
            case "is-enabled":
                return await supervisor.AskAsync(_ => FileStates(supervisor, request.Names));
            case "cat":
                return await supervisor.AskAsync(_ => Cat(supervisor, request));
            case "journal":
                return await supervisor.AskAsync(_ => request.Names.FirstOrDefault(name => !supervisor.HasJournal(name)) is { } missing
                    ? new UnitdReply { ExitCode = 1, Error = $"Unit {missing} could not be found." }
                    : new UnitdReply());
            case "wait":
                return new UnitdReply { Generation = await supervisor.WaitForChangeAsync(request.Generation, cancel) };
            case "shutdown":
                shutDown();
                return new UnitdReply();
            default:
                return new UnitdReply { ExitCode = ExitUsage, Error = $"unknown verb '{request.Verb}'" };
        }
    }

    private Task<UnitdReply> DoAsync(Action act) => supervisor.AskAsync(_ =>
    {
        act();
        return new UnitdReply();
    });

    /// <summary>Carries out an action for each unit. If it fails for some units, the reply has their errors and exit code 1.</summary>
    private Task<UnitdReply> EachAsync(UnitdRequest request, Func<string, string?> act) => supervisor.AskAsync(_ =>
    {
        string[] errors = [.. UnitPatterns.Expand(supervisor, request.Names, request.IsAll).Select(act).OfType<string>()];
        return new UnitdReply { Error = string.Join('\n', errors), ExitCode = errors.Length > 0 ? 1 : 0 };
    });

    /// <summary>Returns a unit only if it is in memory. systemd does not load a unit for requests that make sense only for a loaded one.</summary>
    private SupervisedUnit? FindInMemory(string name) => supervisor.Units.Find(name) is { } unit && supervisor.Units.IsInMemory(unit) ? unit : null;

    private ImmutableArray<int> ProcessesOf(string name) =>
        FindInMemory(name) is ServiceUnit service ? [.. service.Processes.OrderBy(pid => pid != service.MainPid)] : [];

    private ImmutableDictionary<string, string> EnvironmentOf(string name)
    {
        try
        {
            return FindInMemory(name) is ServiceUnit { IsIdle: false } service ? service.ReadEnvironment().ToImmutableDictionary() : [];
        }
        catch (IOException)
        {
            // An environment file has vanished since the start. Only the processes still have its values.
            return [];
        }
    }

    private string? Kill(string name, int signal, string who) => FindInMemory(name) switch
    {
        null => $"Failed to kill unit {name}: Unit {name} not loaded.",
        ProcessUnit service => service.TrySignal(signal, who) is { } why ? $"Failed to kill unit {name}: {why}" : null,
        _ => $"Failed to kill unit {name}: Operation not supported",
    };

    private string? ResetFailed(string name)
    {
        if (FindInMemory(name) is not { } unit)
        {
            return $"Failed to reset failed state of unit {name}: Unit {name} not loaded.";
        }

        unit.ResetFailed();
        return null;
    }

    private static UnitdReply Show(UnitSupervisor supervisor, UnitdRequest request)
    {
        var names = UnitPatterns.Expand(supervisor, request.Names, request.IsAll);
        return names.FirstOrDefault(UnitName.IsTemplate) is { } template
            ? new UnitdReply { ExitCode = 1, Error = $"Failed to get properties: Unit name {template} is neither a valid invocation ID nor unit name." }
            : new UnitdReply
            {
                Text = string.Join('\n', names.Select(name => string.Concat(UnitProperties.Of(supervisor, name).Select(property => $"{property.Key}={property.Value}\n")))),
            };
    }

    private UnitdReply Status(UnitSupervisor supervisor, UnitdRequest request)
    {
        var names = UnitPatterns.Expand(supervisor, request.Names, request.IsAll);
        if (names.FirstOrDefault(UnitName.IsTemplate) is { } template)
        {
            return new UnitdReply { ExitCode = 1, Error = $"Failed to get properties: Unit name {template} is neither a valid invocation ID nor unit name." };
        }

        var shown = names.Select(name => StatusPage.Format(supervisor, name, time.GetUtcNow(), HostFacts.HostName, request.Lines)).ToArray();
        return new UnitdReply
        {
            Text = string.Join('\n', shown.Where(unit => unit.ExitCode != 4).Select(unit => unit.Text)),
            Error = string.Join('\n', [
                .. shown.Where(unit => unit.ExitCode == 4).Select(unit => unit.Text.TrimEnd('\n')),
                .. names.Where(name => supervisor.Units.Find(name) is { } unit && supervisor.IsStale(unit.Definition)).Select(StatusPage.StaleWarning)]),
            ExitCode = shown.Select(unit => unit.ExitCode).FirstOrDefault(code => code != 0),
        };
    }

    private static UnitdReply Install(UnitSupervisor supervisor, UnitdRequest request)
    {
        var outcome = request.Verb switch
        {
            "enable" => supervisor.Installer.Enable(request.Names, request.IsForced),
            "disable" => supervisor.Installer.Disable(request.Names),
            "mask" => supervisor.Installer.Mask(request.Names, request.IsForced),
            _ => supervisor.Installer.Unmask(request.Names),
        };

        // New links take effect at once, without a daemon-reload.
        supervisor.Units.RereadAll();
        string[] advice = outcome.IsWithoutSection && request.Verb == "enable" ? [InstallAdvice] : [];
        return new UnitdReply
        {
            Error = string.Join('\n', outcome.Said.Concat(advice).Concat(outcome.Refusal is { } refusal ? [refusal] : [])),
            ExitCode = outcome.Refusal is null ? 0 : 1,
        };
    }

    /// <summary>systemctl's text, without the parts that apply only to systemd.</summary>
    private const string InstallAdvice = """
        The unit files have no installation config (WantedBy=, RequiredBy=, Also=,
        Alias= settings in the [Install] section, and DefaultInstance= for template
        units). This means they are not meant to be enabled using unitctl.
        """;

    private static UnitdReply FileStates(UnitSupervisor supervisor, ImmutableArray<string> names)
    {
        var states = new List<string>();
        foreach (string name in names)
        {
            string state = supervisor.Installer.StateOf(name);
            if (state.Length == 0)
            {
                return new UnitdReply { Text = Lines(), Error = $"Failed to get unit file state for {name}: No such file or directory", ExitCode = 1 };
            }

            states.Add(state);
        }

        return new UnitdReply { Text = Lines(), ExitCode = states.Any(state => state is "enabled" or "static" or "indirect") ? 0 : 1 };

        string Lines() => string.Concat(states.Select(state => $"{state}\n"));
    }

    private static UnitdReply Cat(UnitSupervisor supervisor, UnitdRequest request)
    {
        var text = new StringBuilder();
        var errors = new List<string>();
        var warnings = new List<string>();
        foreach (string name in UnitPatterns.Expand(supervisor, request.Names, request.IsAll))
        {
            if (supervisor.Files.Find(name) is not { } sources)
            {
                errors.Add($"No files found for {name}.");
                continue;
            }

            if (new FileInfo(sources.Path).LinkTarget == "/dev/null")
            {
                text.Append(text.Length == 0 ? "" : "\n").Append(CultureInfo.InvariantCulture, $"# Unit {name} is masked.\n");
                continue;
            }

            if (supervisor.Units.Find(name) is { } unit && supervisor.IsStale(unit.Definition))
            {
                warnings.Add($"""
                    # Warning: {name} changed on disk, the version unitd has loaded is outdated.
                    # This output shows the current version of the unit's original fragment and drop-in files.
                    # Run 'unitctl daemon-reload' to reload units.
                    """);
            }

            foreach (var (file, content) in sources.DropIns.Prepend((sources.Path, sources.Text)))
            {
                text.Append(text.Length == 0 ? "" : "\n").Append(CultureInfo.InvariantCulture, $"# {file}\n").Append(content);
            }
        }

        return new UnitdReply { Text = text.ToString(), Error = string.Join('\n', warnings.Concat(errors)), ExitCode = errors.Count > 0 ? 1 : 0 };
    }
}
