using System.Collections.Immutable;
using Coreutil.Core.Go;
using Coreutil.Fleet.Migrations;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

public enum Stickiness
{
    None,
    Sticky,
    Strict,
}

/// <summary>The requirements of a unit's [X-Fleet] section. <see cref="XFleetTable"/> has the settings.</summary>
public sealed record XFleetRequirements
{
    public const string Section = "X-Fleet";

    /// <summary>
    /// A requirement that no machine has. fleet 1.0 reads it in every unit with <see cref="ApplicationSettings"/>, so it does not
    /// run a unit whose settings it would ignore.
    /// </summary>
    public const string NewerFleetd = "fleetd=newer";

    // This field must come first, because the following initialisers use it and run in textual order.
    private static readonly ImmutableSortedSet<string> _noWords = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);

    public static XFleetRequirements None { get; } = new();

    /// <summary>The only machine where the unit may run, as a full ID or its first eight characters.</summary>
    public string? MachineId { get; init; }

    /// <summary>The machine that the unit may have in place of that one, because of a <see cref="Relocation"/>.</summary>
    public string? MovedTo { get; init; }

    /// <summary>Units that must already be on the same machine.</summary>
    public ImmutableSortedSet<string> Peers { get; init; } = _noWords;

    /// <summary>Glob patterns of units that must not be on the same machine.</summary>
    public ImmutableSortedSet<string> Conflicts { get; init; } = _noWords;

    /// <summary>Glob patterns of units that must leave the machine when this unit is scheduled there.</summary>
    public ImmutableSortedSet<string> Replaces { get; init; } = _noWords;

    public bool NamesOtherUnits => !Peers.IsEmpty || !Conflicts.IsEmpty || !Replaces.IsEmpty;

    /// <summary>The required metadata of the machine. For each key, one of the values must match.</summary>
    public ImmutableSortedDictionary<string, ImmutableSortedSet<string>> Metadata { get; init; } =
        ImmutableSortedDictionary.Create<string, ImmutableSortedSet<string>>(StringComparer.Ordinal);

    /// <summary>The unit runs on every machine that fits.</summary>
    public bool IsGlobal { get; init; }

    /// <summary>The unit runs only on machines that the roster has as members.</summary>
    public bool NeedsMember { get; init; }

    /// <summary>The unit keeps its machine until a user unloads it.</summary>
    public bool IsSticky { get; init; }

    /// <summary>The unit is sticky, and never starts away from the current copy of its data.</summary>
    public bool IsStrict { get; init; }

    /// <summary>The value of <c>Sticky=</c>, or null.</summary>
    public Stickiness? StatedStickiness { get; init; }

    /// <summary>The unit writes data and has no <c>Sticky=false</c>, but is not strict yet. See <see cref="AsDeployed"/>.</summary>
    private bool IsStrictIfDeployed { get; init; }

    /// <summary>The line that keeps a sticky unit on its machine, for messages.</summary>
    public string StickySetting => this switch
    {
        { Application.KeepsImageVolumes: true } => "ImageVolumes=keep",
        { Application.DeclinesBackup: true } => "Backup=none",
        { Application.HasBackupLine: true } => "Backup=",
        { StatedStickiness: Stickiness.Strict } => "Sticky=strict",
        { StatedStickiness: null } when Data.FirstOrDefault(data => data.IsWritten) is { } written => $"{written}",
        _ => "Sticky=true",
    };

    /// <summary>The volumes and state directories that the file names.</summary>
    public ImmutableArray<NamedData> Data { get; init; } = [];

    /// <summary>The unit is a command that ends: a job, or a oneshot service that does not remain active.</summary>
    public bool IsOneTime { get; init; }

    /// <summary>The file has <c>Type=oneshot</c>, also if the unit remains active.</summary>
    public bool IsOneshot { get; init; }

    /// <summary>The units whose stop also stops this unit.</summary>
    public ImmutableArray<string> Needs { get; init; } = [];

    /// <summary>The unit that this timer, socket or path starts.</summary>
    public string? Triggered { get; init; }

    /// <summary>The number of the deployment that has added the unit for <c>--surge</c>, or null.</summary>
    public int? ExtraOf { get; init; }

    /// <summary>The unit whose data and clients this extra instance shares, or null.</summary>
    public string? StandsFor { get; init; }

    /// <summary>The application for which this unit of <c>fleetctl run</c> works, or null.</summary>
    public string? RunsFor { get; init; }

    /// <summary>The value of <c>Surge=</c>, or null.</summary>
    public bool? Surge { get; init; }

    /// <summary>The file says that two copies may run at once. False for a global unit and for a command.</summary>
    public bool AllowsSurge { get; init; }

    /// <summary>The time in which this file must become healthy in a deployment, or null.</summary>
    public TimeSpan? DeployTimeout { get; init; }

    /// <summary>The file has a <c>Restart=</c> that lets the program end with success.</summary>
    public bool MayEnd { get; init; }

    public Resources Resources { get; init; }

    public ServiceSettings Service { get; init; }

    public ApplicationSettings Application { get; init; } = ApplicationSettings.None;

    /// <summary>Describes the first invalid value among coreutil's settings. Such a setting has no effect.</summary>
    private SettingError? Mistake { get; init; }

    /// <inheritdoc cref="XFleetSetting.SuitsAnyCommand"/>
    public static bool SuitsAnyCommand(string setting) => XFleetTable.Find(setting) is { SuitsAnyCommand: true };

    /// <summary>Replaces the settings of backups by the <c>Sticky=strict</c> that they imply.</summary>
    public static IEnumerable<UnitOption> WithoutBackups(string name, UnitFile file)
    {
        var kept = file.Options.Where(one => one.Section != Section || XFleetTable.Find(one.Name)?.DependsOn(XFleetTable.Backup) != true);
        return Read(name, file).Application.HasBackupLine ? kept.Append(new(Section, XFleetTable.Sticky.Name, "strict")) : kept;
    }

    /// <param name="unitName">The unit's full name, for the specifiers in the values.</param>
    /// <param name="file">The unit file.</param>
    public static XFleetRequirements Read(string unitName, UnitFile file)
    {
        var section = new XFleetSection(unitName, file);
        var (application, misuse) = ApplicationSettings.Read(section);
        bool isOneshot = file.Value("Service", "Type") == "oneshot" && !file.IsOn("Service", "RemainAfterExit");
        bool keepsVolumes = application.TiesToImageVolumes(unitName) && !section.One(XFleetTable.Global);
        var stickiness = keepsVolumes || application.HasBackupLine ? Stickiness.Strict : section.One(XFleetTable.Sticky);
        bool hasVolume = application.Container?.Volumes.Any(volume => volume.IsWritable) == true;
        var data = NamedData.Read(unitName, file, application.Container);
        bool keepsData = data.Any(one => one.IsWritten) && !section.One(XFleetTable.Global);

        // fleet 1.0 copies its own view of a template into a new instance.
        var metadata = section.All(XFleetTable.MachineMetadata)
            .Where(pair => application.Used is null || (pair != NewerFleetd && !StoredMarks.IsMark(pair)));
        return new()
        {
            MachineId = section.One(XFleetTable.MachineId),
            Peers = Words(section.All(XFleetTable.MachineOf)),
            Conflicts = Words(section.All(XFleetTable.Conflicts)),
            Replaces = Words(section.All(XFleetTable.Replaces)),
            Metadata = ReadMetadata(metadata),
            IsGlobal = section.One(XFleetTable.Global),
            IsSticky = stickiness is null ? hasVolume && !section.One(XFleetTable.Global) : stickiness != Stickiness.None,
            IsStrict = stickiness == Stickiness.Strict,
            IsStrictIfDeployed = keepsData && stickiness is null or Stickiness.Sticky,
            StatedStickiness = section.One(XFleetTable.Sticky),
            Data = data,
            NeedsMember = section.One(XFleetTable.MembersOnly) == true,
            IsOneshot = file.Value("Service", "Type") == "oneshot",
            IsOneTime = isOneshot || application.IsJob,
            Resources = Resources.Read(section.One(XFleetTable.Memory) ?? 0, file),
            Needs = Dependents.ReadNeeds(unitName, file),
            Triggered = Dependents.ReadTriggered(unitName, file),
            ExtraOf = SurgeMark.Read(unitName, file),
            StandsFor = SurgeMark.ReadOriginal(unitName, file),
            RunsFor = RunMark.Read(file),
            Surge = section.One(XFleetTable.Surge),
            AllowsSurge = section.One(XFleetTable.Surge) == true && !section.One(XFleetTable.Global) && !isOneshot && !application.IsJob,
            DeployTimeout = section.One(XFleetTable.DeployTimeoutSec),
            MayEnd = file.Value("Service", "Restart") is "on-failure" or "no",
            Service = ServiceSettings.Read(section),
            Application = application,
            Mistake = section.FindError() ?? misuse ?? ServiceSettings.FindMisuse(section),
        };
    }

    /// <summary>Adds the default of a deployed unit: one that writes data is strict, unless its file says <c>Sticky=false</c>.</summary>
    public XFleetRequirements AsDeployed() =>
        IsStrictIfDeployed ? this with { IsSticky = true, IsStrict = true, IsStrictIfDeployed = false } : this;

    public bool IsMetBy(string machineId) => MachineId is null || IsPinnedTo(machineId) || MovedTo == machineId;

    public bool IsPinnedTo(string machineId) => MachineId == machineId || (machineId.Length > 8 && MachineId == machineId[..8]);

    /// <summary>Returns the first metadata requirement that the machine does not meet, or null.</summary>
    public string? FirstUnmetMetadata(IReadOnlyDictionary<string, string> metadata)
    {
        foreach (var (key, accepted) in Metadata)
        {
            if (!metadata.TryGetValue(key, out string? value) || !accepted.Contains(value))
            {
                return $"{key}={string.Join('|', accepted)}";
            }
        }

        return null;
    }

    /// <summary>Returns why no machine can ever meet these requirements, or null. The texts are those of upstream fleet's API.</summary>
    public string? FindContradiction() => FindError()?.Message;

    internal SettingError? FindError()
    {
        foreach (string peer in Peers)
        {
            if (Conflicts.FirstOrDefault(pattern => GoPath.IsMatch(pattern, peer)) is { } conflict)
            {
                return new("MachineOf", $"unresolvable requirements: peer \"{peer}\" matches conflict \"{conflict}\"");
            }

            if (Replaces.FirstOrDefault(pattern => GoPath.IsMatch(pattern, peer)) is { } replaced)
            {
                return new("MachineOf", $"unresolvable requirements: peer \"{peer}\" matches replace \"{replaced}\"");
            }
        }

        return this switch
        {
            { MachineId: not null, Peers.Count: > 0 } => new("MachineID", "MachineID cannot be used with Peers"),
            { MachineId: not null, Conflicts.Count: > 0 } => new("MachineID", "MachineID cannot be used with Conflicts"),
            { MachineId: not null, IsGlobal: true } => new("MachineID", "MachineID cannot be used with Global"),
            { MachineId: not null, Replaces.Count: > 0 } => new("MachineID", "MachineID cannot be used with Replaces"),
            { IsGlobal: true, Peers.Count: > 0 } => new("Global", "Global cannot be used with Peers"),
            { IsGlobal: true, Replaces.Count: > 0 } => new("Global", "Global cannot be used with Replaces"),
            { Conflicts.Count: > 0, Replaces.Count: > 0 } => new("Conflicts", "Conflicts cannot be used with Replaces"),
            _ => Mistake,
        };
    }

    // Ignore pairs that have an empty side or not exactly one '='.
    private static ImmutableSortedDictionary<string, ImmutableSortedSet<string>> ReadMetadata(IEnumerable<string> pairs) =>
        pairs.Select(pair => pair.Split('='))
            .Where(halves => halves is [{ Length: > 0 }, { Length: > 0 }])
            .GroupBy(halves => halves[0], halves => halves[1], StringComparer.Ordinal)
            .ToImmutableSortedDictionary(group => group.Key, Words, StringComparer.Ordinal);

    public static bool IsTruthy(string? value) => value?.ToUpperInvariant() is "TRUE" or "YES" or "1" or "ON" or "T";

    internal static bool IsFalsy(string value) => value.ToUpperInvariant() is "FALSE" or "NO" or "0" or "OFF" or "F";

    private static ImmutableSortedSet<string> Words(IEnumerable<string> words) => words.ToImmutableSortedSet(StringComparer.Ordinal);
}
