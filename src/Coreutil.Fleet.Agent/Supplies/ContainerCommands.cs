using System.Globalization;
using System.Text.Json;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Secrets;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Supplies;

/// <summary>The names of a container's secret variables. No value is in a command: see <see cref="SecretEnvironment.Divide"/>.</summary>
public sealed record ContainerVariables(string[] OfClient, string[] InFile, string? File);

/// <param name="Address">Where <c>Port=</c> is published, with brackets for IPv6. Null: on all addresses.</param>
public sealed record ContainerHost(string MachineId, string? Address, bool HasSystemd)
{
    /// <inheritdoc cref="Core.Linux.OomScore.Raised"/>
    public int? OomScore { get; init; }
}

/// <summary>What one machine gives to the container of a unit.</summary>
/// <param name="SecretFiles">The path of each secret on the machine, and in the container.</param>
public sealed record ContainerSupplies(
    EngineClient Client, (string Source, string Target)[] SecretFiles, ContainerVariables SecretVariables, ContainerHost Host)
{
    public ProvidedImage Image { get; init; } = new();

    /// <summary>The values of <c>--volume</c> for the paths that only the image declares.</summary>
    public string[] Volumes { get; init; } = [];

    /// <summary>The path of docker-attach, or null.</summary>
    public string? AttachProgram { get; init; }
}

/// <summary>
/// Replaces the container of a unit by commands for the machine's engine. The client stays in the foreground, so the unit has the
/// container's output and exit code. No command has <c>--rm</c>, because that would delete the volumes that the image declares.
/// </summary>
internal sealed class ContainerCommands(UnitFile file, ApplicationSettings settings, UnitPaths paths, ContainerSupplies supplies)
{
    private const int UsualStopSeconds = 10;

    /// <summary>A year stands for "no limit", for which Podman 4 documents no value.</summary>
    private const int LongestStopSeconds = 365 * 24 * 3600;

    private const int EngineSeconds = 20;

    // The scripts get the container's name as $0, and the client as their arguments.
    private const string ExitIfNameDiffers =
        "case $$(\"$$@\" container inspect --format '{{.Name}}' \"$$0\") in ''|\"$$0\"|\"/$$0\") ;; *) exit 0;; esac; ";

    // Gets the image as $0. It waits for an engine that is starting, and for an image that EngineCare brings back.
    private const string Await = "for try in $$(seq 60); do \"$$@\" image inspect \"$$0\" >/dev/null 2>&1 && break; sleep 1; done";

    private const string RemoveImage = "\"$$@\" rmi --no-prune \"$$0\" >/dev/null 2>&1";
    private const string Quietly = "exec \"$$0\" \"$$@\" >/dev/null";

    private readonly ContainerSection _container = settings.Container!;

    private bool IsDocker => supplies.Client.Engine == ContainerEngine.Docker;

    /// <summary>In a scope of its own, Podman's container would get a second stop from systemd at a shutdown.</summary>
    private bool StaysInUnit => !IsDocker && supplies.Host.HasSystemd;

    /// <summary>Docker has no <c>--sdnotify</c>. Without systemd, Podman would wait for checks that begin only after the start.</summary>
    private bool AwaitsHealth => _container.Notification == "healthy" && (IsDocker || !supplies.Host.HasSystemd);

    private bool RestartsAlways => file.Value("Service", "Restart") == "always";

    /// <summary>If no container has a name such as "db", the engines take any container whose ID begins with these digits.</summary>
    private bool NameLooksLikeId => _container.Name.All(char.IsAsciiHexDigit);

    /// <summary>A missing container is not worth a line in the log.</summary>
    private string Stop => $"exec >/dev/null 2>&1; {(NameLooksLikeId ? ExitIfNameDiffers : "")}\"$$@\" stop \"$$0\"";

    /// <summary>The flag deletes only volumes without a name, so never one that another container shares.</summary>
    private string Remove =>
        $"{Stop}; \"$$@\" rm --force {(settings.ImageVolumes?.Life == VolumeLife.Discard ? "--volumes " : "")}\"$$0\"";

    private int? InnerPort => settings.InnerPort ?? paths.Port;

    /// <summary>Docker's client gives each check to the image's shell. Only a check that is a part of the image needs none.</summary>
    private string[]? BuiltInCheck => IsDocker && supplies.Image.LacksShell ? _container.CheckAsList : null;

    public List<UnitOption> Apply() =>
    [
        .. Defaults(),
        .. HealthCommands(),
        .. file.Options.Where(IsKept),
        .. RestartsAlways ? [] : (UnitOption[])[Script("ExecStartPre", Await, settings.Image!.OwnTag)],
        Script("ExecStartPre", Remove, _container.Name),
        .. StartCommands(),
        .. StopCommands(),
    ];

    private static bool IsKept(UnitOption option) => option is not (
        { Section: ContainerSection.Stored or PinnedImage.Section } or { Section: "Service", Name: "Type", Value: not "oneshot" });

    private static UnitOption Command(string setting, IEnumerable<string> words) =>
        new("Service", setting, string.Concat(words.Select(word => SeparatorBefore(word) + CommandWords.Quote(word))).TrimStart());

    private static string SeparatorBefore(string word) => word is ['-', '-', ..] ? " \\\n  " : " ";

    private UnitOption Script(string setting, string script, string subject) =>
        Command(setting, ["-/bin/sh", "-c", script, subject, .. supplies.Client.Command]);

    /// <summary>The unit's own settings follow, and prevail.</summary>
    private IEnumerable<UnitOption> Defaults()
    {
        int stop = int.TryParse(_container.One("StopTimeout"), CultureInfo.InvariantCulture, out int seconds) ? seconds : UsualStopSeconds;
        yield return new("Service", "TimeoutStopSec", $"{stop + EngineSeconds}");
        yield return new("Service", "KillMode", "mixed");
        yield return new("Service", "SyslogIdentifier", "%N");

        // With this pause, an absent engine does not exhaust the start limit.
        yield return new("Service", "RestartSec", "2");
        if (RestartsAlways)
        {
            // The client reports the SIGTERM of a stop as an exit code. With another Restart=, that must count as a failure.
            yield return new("Service", "SuccessExitStatus", "143");
        }

        if (_container.Notification is not null && !AwaitsHealth)
        {
            yield return new("Service", "Type", "notify");
            yield return new("Service", "NotifyAccess", "all");
        }

        if (StaysInUnit)
        {
            yield return new("Service", "Delegate", "yes");
        }

        if (IsDocker)
        {
            yield return new("Unit", "After", "docker.service");
        }
    }

    private IEnumerable<UnitOption> HealthCommands()
    {
        if (settings.IsJob || file.Value("Service", "Type") == "oneshot")
        {
            yield break;
        }

        if (!IsDocker && !supplies.Host.HasSystemd)
        {
            yield return Script("ExecStartPost", HealthScripts.RunChecks, _container.Name);
        }

        if (_container.HasCheck)
        {
            yield return Script("ExecStartPost", HealthScripts.ReportStart, _container.Name);
        }

        if (AwaitsHealth)
        {
            yield return Command("ExecStartPost", ["/bin/sh", "-c", HealthScripts.Await, _container.Name, .. supplies.Client.Command]);
        }
    }

    private UnitOption[] StartCommands()
    {
        var run = RunArguments.Of(_container, Variables());
        run = run with { Flags = run.Flags.InsertRange(0, FlagsOfFleet()) };
        if (supplies.SecretVariables is { File: { } secrets, InFile: var names })
        {
            // --env would prevail over the file.
            var others = run.Flags.RemoveAll(flag => flag is ("--env", { } value) && names.Contains(value.Split('=')[0]));
            run = run with { Flags = others.Add(new("--env-file", secrets)) };
        }

        if (AwaitsHealth)
        {
            run = run with { Flags = run.Flags.Remove(new("--sdnotify", "healthy")) };
        }

        run = IsDocker ? DockerArguments.Of(run, supplies.Image.HiddenDirectories) : PodmanArguments.Of(run);
        if (BuiltInCheck is not { } check)
        {
            return RunCommands(run, settings.Image!.OwnTag);
        }

        run = run with { Flags = run.Flags.RemoveAll(flag => flag is ("--health-cmd", not null)) };
        return [.. BuildIn(check, run), .. RunCommands(run, _container.TagWithCheck)];
    }

    /// <summary>The copy comes from a container without the unit's variables, so that no secret gets into an image.</summary>
    private UnitOption[] BuildIn(string[] check, RunArguments run)
    {
        var entrypoint = run.ValuesOf("--entrypoint").Select(program => $"--entrypoint={program}");
        string words = string.Join(", ", check.Select(word => $"\"{JsonEncodedText.Encode(word)}\""));
        string[][] steps =
        [
            ["create", $"--name={_container.Name}", "--pull=never", .. entrypoint, settings.Image!.OwnTag, .. run.Command],
            ["commit", $"--change=HEALTHCHECK CMD [{words}]", _container.Name, _container.TagWithCheck],
            ["rm", "--volumes", _container.Name],
        ];
        return
        [
            Script("ExecStartPre", RemoveImage, _container.TagWithCheck),
            .. steps.Select(step => Command("ExecStartPre", ["/bin/sh", "-c", Quietly, .. supplies.Client.Command, .. Fill(step)])),
        ];
    }

    private IEnumerable<UnitOption> StopCommands()
    {
        if (_container.HasCheck)
        {
            // A start that fails has no ExecStop=. Otherwise the report comes before the stop, which can make a check fail.
            yield return Script(_container.Notification is null ? "ExecStop" : "ExecStopPost", HealthScripts.Report, _container.Name);
        }

        yield return Script("ExecStop", Stop, _container.Name);
        yield return Script("ExecStopPost", Remove, _container.Name);
        if (BuiltInCheck is not null)
        {
            yield return Script("ExecStopPost", RemoveImage, _container.TagWithCheck);
        }
    }

    private UnitOption[] RunCommands(RunArguments run, string image)
    {
        string[] later = IsDocker ? [.. run.ValuesOf("--network").Skip(1)] : [];
        var flags = run.Flags.RemoveAll(flag => flag.Name == "--network" && later.Contains(flag.Value));
        string[] arguments = [.. flags.SelectMany(flag => flag.Words), image, .. run.Command];
        if (later.Length == 0)
        {
            return [Attach(["run", .. arguments])];
        }

        // Before version 25, Docker creates a container with only one network.
        string[] aliases = [.. run.ValuesOf("--network-alias").Select(alias => $"--alias={alias}")];
        return
        [
            Call("ExecStartPre", ["create", .. arguments]),
            .. later.Select(network => Call("ExecStartPre", ["network", "connect", .. aliases, network, _container.Name])),
            Attach(["start", "--attach", _container.Name]),
        ];
    }

    private UnitOption Attach(string[] arguments)
    {
        string[] prefix = AttachCommand.PrefixFor(_container, supplies.AttachProgram);
        return Command("ExecStart", [.. prefix, .. supplies.Client.Command, .. Fill(arguments)]);
    }

    private UnitOption Call(string setting, string[] arguments) => Command(setting, [.. supplies.Client.Command, .. Fill(arguments)]);

    private IEnumerable<string> Fill(string[] arguments) =>
        arguments.Select(word => InnerPort is { } port ? UnitPort.Fill(word, port) : word)
            .Select(word => paths.FetchDirectory is { } directory ? SettingPaths.WithFetchDirectory(word, directory) : word)
            .Select(word => CommandWords.KeepVariables(word, IsVariableOfService));

    /// <summary>As in Quadlet, a value may use the variables of [Service]. A secret stays out, because all can read a command.</summary>
    private bool IsVariableOfService(string name)
    {
        if (supplies.SecretVariables.OfClient.Concat(supplies.SecretVariables.InFile).Contains(name) || name == "CREDENTIALS_DIRECTORY")
        {
            return false;
        }

        // StateDirectory= sets $STATE_DIRECTORY, and its like do the same.
        string asSetting = name.Replace("_DIRECTORY", "Directory", StringComparison.Ordinal);
        return file.Options.Where(option => option.Section == "Service").Any(option => option.Name switch
        {
            "EnvironmentFile" => true,
            "Environment" => EnvironmentText.ParseAssignments(option.Value, text => text).Any(variable => variable.Key == name),
            var setting => asSetting != name && setting.Equals(asSetting, StringComparison.OrdinalIgnoreCase),
        });
    }

    private List<string> Variables()
    {
        var variables = new List<string>();
        if (InnerPort is { } port)
        {
            variables.Add($"PORT={port}");
        }

        if (paths.FetchDirectory is { } directory)
        {
            variables.Add($"FETCH_DIRECTORY={directory}");
        }

        if (paths.SiblingsFile is { } siblings)
        {
            variables.Add($"SIBLINGS_FILE={siblings}");
        }

        if (supplies.SecretFiles.Length > 0)
        {
            variables.Add($"CREDENTIALS_DIRECTORY={ContainerSecret.Directory}");
        }

        return [.. variables, .. supplies.SecretVariables.OfClient];
    }

    /// <summary>The journal has the output already. Docker keeps a short copy, because tools read it with <c>docker logs</c>.</summary>
    private RunFlag[] LogFlags()
    {
        if (_container.All("LogDriver").Concat(_container.All("LogOpt")).Any())
        {
            return [];
        }

        if (!IsDocker)
        {
            return [new("--log-driver", "none")];
        }

        bool hasOwnFlags = _container.All("PodmanArgs").Any(word => word.Split('=')[0] is "--log-driver" or "--log-opt");
        if (hasOwnFlags || !supplies.Image.HasEndlessLog)
        {
            return [];
        }

        // The driver is named, because another default of the engine would refuse these options.
        return [new("--log-driver", "json-file"), new("--log-opt", "max-size=10m"), new("--log-opt", "max-file=2")];
    }

    private List<RunFlag> FlagsOfFleet()
    {
        List<RunFlag> flags = [new("--label", EngineCare.LabelOf(supplies.Host.MachineId)), new("--pull", "never")];
        if (StaysInUnit)
        {
            flags.Add(new("--cgroups", "split"));
        }

        // Podman's container inherits the score of its unit.
        if (IsDocker && supplies.Host.OomScore is { } score && file.Value("Service", "OOMScoreAdjust") is null)
        {
            flags.Add(new("--oom-score-adj", $"{score}"));
        }

        flags.AddRange(LogFlags());
        if (_container.One("StopTimeout") is null && StopTime.FindTimeout(file) is { TotalSeconds: >= 1 } timeout)
        {
            // The engine must end the container before the unit manager gives up on the engine.
            flags.Add(new("--stop-timeout", $"{(int)Math.Min(timeout.TotalSeconds - 1, LongestStopSeconds)}"));
        }

        if (paths.Port is { } port && _container.HasOwnNetwork)
        {
            flags.Add(new("--publish", $"{supplies.Host.Address}:{port}:{InnerPort}".TrimStart(':')));
        }

        // The option z gives a file the label that SELinux demands.
        string?[] directories = [paths.FetchDirectory, Path.GetDirectoryName(paths.SiblingsFile)];
        var mounts = supplies.SecretFiles.Concat(directories.OfType<string>().Select(path => (Source: path, Target: path)));
        flags.AddRange(mounts.Select(mount => new RunFlag("--volume", $"{mount.Source}:{mount.Target}:ro,z")));
        flags.AddRange(supplies.Volumes.Select(volume => new RunFlag("--volume", volume)));
        flags.AddRange(ContainerHosts.EntriesOf(settings.Connections).Select(entry => new RunFlag("--add-host", entry)));
        return flags;
    }
}
