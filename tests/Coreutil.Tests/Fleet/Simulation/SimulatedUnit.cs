using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Simulation;

internal enum UnitPhase
{
    Dead,

    /// <summary>The start waits for the units that this one needs. The unit is still inactive.</summary>
    Waiting,
    Starting,
    Running,
    Stopping,
}

/// <summary>One loaded unit of a <see cref="SimulatedHost"/>. Its text decides how it behaves, as README.md describes.</summary>
internal sealed class SimulatedUnit
{
    public SimulatedUnit(string name, string loaded)
    {
        (Name, Loaded, Text) = (name, loaded, LoadedText.SourceOf(loaded));
        Program = Values("ExecStart").Concat(Values("Exec")).FirstOrDefault()?.Split(' ')[0] ?? "";
        IsOneshot = Values("Type").Contains("oneshot") && !ProgramIs("remains");
        BindsTo = Names("BindsTo");
        Needs = [.. Names("Requires"), .. BindsTo];
        StopsWith = [.. Needs, .. Names("PartOf")];
        var service = ServiceSettings.Read(new(name, new(UnitText.Read(Text))));
        Service = service.EndpointPort is not null && LoadedText.PortOf(loaded) is { } port ? service.WithPort(port) : service;
        Triggered = UnitName.Suffix(name) is "timer" or "socket" or "path"
            ? Values("Unit").LastOrDefault(Path.ChangeExtension(name, "service"))
            : null;
    }

    public string Name { get; }

    /// <summary>The file that fleetd has given to the host.</summary>
    public string Loaded { get; set; }

    /// <summary>The file in the registry.</summary>
    public string Text { get; }

    /// <summary>The service of a timer, socket or path.</summary>
    public string? Triggered { get; }

    /// <summary>The values that <c>LoadCredential=</c> has read at the last start, by their names.</summary>
    public Dictionary<string, string> Credentials { get; } = new(StringComparer.Ordinal);

    /// <summary>The last time when the unit left the inactive state.</summary>
    public DateTimeOffset? Began { get; set; }

    /// <summary>The last time when a condition skipped a start.</summary>
    public DateTimeOffset? Skipped { get; set; }

    public TimerTimes Times { get; set; }

    public string Hash => field ??= UnitText.HashOf(Text);

    public string Program { get; }

    public bool IsOneshot { get; }

    public ServiceSettings Service { get; }

    /// <summary>The sources of the writable volumes, and the paths of the state directories.</summary>
    public IEnumerable<string> Data => Values("Volume")
        .Where(volume => !volume.EndsWith(":ro", StringComparison.Ordinal))
        .Select(volume => volume.Split(':')[0])
        .Concat(Names("StateDirectory").Select(directory => $"/var/lib/{directory}"));

    /// <summary>The units that start with this one, and before it.</summary>
    public ImmutableArray<string> Needs { get; }

    /// <summary>The units that start with this one, whatever becomes of them.</summary>
    public ImmutableArray<string> Wants => Names("Wants");

    /// <summary>The units whose requested stop also stops this one.</summary>
    public ImmutableArray<string> StopsWith { get; }

    /// <summary>The units that take this one down also when they end by themselves.</summary>
    public ImmutableArray<string> BindsTo { get; }

    public UnitPhase Phase { get; private set; }

    /// <summary>Counts the changes of <see cref="Phase"/>, so that a timer can tell whether its phase is over.</summary>
    public int Changes { get; private set; }

    public bool HasProcess => Phase is UnitPhase.Starting or UnitPhase.Running or UnitPhase.Stopping;

    /// <summary>True for a oneshot command that has run to its end without a failure.</summary>
    public bool HasEndedWell => IsOneshot && Phase == UnitPhase.Dead && LastStart == StartResult.Done;

    public bool IsStartQueued { get; set; }

    public bool HasFailed { get; set; }

    /// <summary>The last stop has taken too long.</summary>
    public bool WasKilled { get; set; }

    /// <summary>A container is killed by its engine, so its unit manager sees only the exit code.</summary>
    public LastRun LastRun => WasKilled
        ? new(Began, ExitCode: 137) { HasTimedOut = !SourceValues("Image").Any() }
        : new(Began, HasFailed ? 1 : 0);

    public bool IsForgotten { get; set; }

    public StartResult LastStart { get; set; }

    public int Restarts { get; set; }

    public EndCause LastEnd { get; set; }

    /// <summary>fleetd has asked for the start, and for no stop since.</summary>
    public bool IsLaunched { get; set; }

    /// <summary>The unit belongs to the host, and not to fleet.</summary>
    public bool IsOfHost { get; init; }

    /// <summary>The starts that have failed since the last one that was requested or has succeeded.</summary>
    public int FailedStarts { get; set; }

    public bool RestartsAlways => Values("Restart").Contains("always");

    public int? OwnStartLimit =>
        Values("StartLimitBurst").LastOrDefault() is { } burst ? int.Parse(burst, CultureInfo.InvariantCulture) : null;

    public UnitState State => BareState with { LastStart = LastStart, Restarts = Restarts, IsQueued = Phase == UnitPhase.Waiting };

    private UnitState BareState => Phase switch
    {
        UnitPhase.Starting => new("loaded", "activating", "start"),
        UnitPhase.Running when ProgramIs("remains") => new("loaded", "active", "exited"),
        UnitPhase.Running => new("loaded", "active", "running"),
        UnitPhase.Stopping => new("loaded", "deactivating", "stop-sigterm"),
        _ when HasFailed => new("loaded", "failed", "failed"),
        _ => new("loaded", "inactive", "dead"),
    };

    /// <summary>The longest time that a unit with this text takes to stop.</summary>
    public static TimeSpan StopTimeOf(string text) =>
        TimeSpan.FromSeconds(int.Parse(ValuesOf(text, "TimeoutStopSec").LastOrDefault("1"), CultureInfo.InvariantCulture));

    public void Enter(UnitPhase phase) => (Phase, Changes) = (phase, Changes + 1);

    public bool ProgramIs(string word) => Program.Contains(word, StringComparison.Ordinal);

    public bool Contains(string? words) => words is not null && Text.Contains(words, StringComparison.Ordinal);

    public IEnumerable<string> Values(string setting) => ValuesOf(Loaded, setting).Select(value => XFleetSpecifiers.Expand(value, Name));

    public IEnumerable<string> SourceValues(string setting) =>
        ValuesOf(Text, setting).Select(value => XFleetSpecifiers.Expand(value, Name));

    /// <summary>Runs the <c>ExecStartPre=</c> that removes a file, and reads the credentials. Returns false if one is missing.</summary>
    public bool Prepare()
    {
        foreach (string command in Values("ExecStartPre").Where(command => command.Contains("/bin/rm ", StringComparison.Ordinal)))
        {
            File.Delete(command.Split(' ')[^1].Trim('"'));
        }

        string[][] sources = [.. Values("LoadCredential").Select(value => value.Split(':', 2))];
        if (!sources.All(source => File.Exists(source[1])))
        {
            return false;
        }

        Array.ForEach(sources, source => Credentials[source[0]] = File.ReadAllText(source[1]));
        return true;
    }

    private ImmutableArray<string> Names(string setting) => [.. Values(setting).SelectMany(value => value.Split(' '))];

    private static IEnumerable<string> ValuesOf(string text, string setting)
    {
        string start = $"{setting}=";
        return text.Split('\n').Where(line => line.StartsWith(start, StringComparison.Ordinal)).Select(line => line[start.Length..]);
    }
}
