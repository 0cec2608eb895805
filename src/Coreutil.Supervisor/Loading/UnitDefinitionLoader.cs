using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Supervisor.Machine;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Loading;

/// <summary>The unit file and the files that add to it, as found on disk.</summary>
/// <param name="Path">The unit's file.</param>
/// <param name="Text">Its text.</param>
/// <param name="DropIns">Path and text of each file in a NAME.d directory, in order.</param>
/// <param name="Wants">Units linked into its .wants directories.</param>
/// <param name="Requires">Units linked into its .requires directories.</param>
public sealed record UnitSources(
    string Path, string Text, ImmutableArray<(string Path, string Text)> DropIns, ImmutableArray<string> Wants, ImmutableArray<string> Requires)
{
    /// <summary>A hash of the files. It changes when one of them changes on disk.</summary>
    public int Fingerprint
    {
        get
        {
            var hash = default(HashCode);
            foreach (var (path, text) in DropIns.Prepend((Path, Text)))
            {
                hash.Add(path, StringComparer.Ordinal);
                hash.Add(text, StringComparer.Ordinal);
            }

            return hash.ToHashCode();
        }
    }
}

/// <summary>
/// Converts unit files to definitions that the supervisor can run. unitd ignores settings that it does not support, as systemd ignores unknown settings.
/// </summary>
/// <param name="specifiers">The values of the specifiers.</param>
/// <param name="whyNoAutomounts">The reason why automount units do not work on this host. Null if they work.</param>
public sealed class UnitDefinitionLoader(SpecifierContext specifiers, string? whyNoAutomounts = null)
{
    private static readonly ImmutableArray<string> _conditions =
    [
        "PathExists", "PathExistsGlob", "PathIsDirectory", "PathIsSymbolicLink", "PathIsMountPoint", "PathIsReadWrite", "DirectoryNotEmpty", "FileNotEmpty",
        "FileIsExecutable", "Host", "User", "Group", "Architecture", "Virtualization", "KernelVersion", "KernelCommandLine", "ACPower", "FirstBoot", "Environment",
    ];

    /// <summary>Settings that unitd may ignore without a message, because it behaves the same with and without them.</summary>
    private static readonly FrozenSet<string> _withoutEffect = FrozenSet.Create(
        StringComparer.Ordinal,
        "SourcePath", "DefaultDependencies", "CollectMode", "AllowIsolate", "CPUAccounting", "MemoryAccounting", "TasksAccounting", "IOAccounting", "BlockIOAccounting", "IPAccounting");

    private readonly SettingRules _rules = new(specifiers);

    /// <summary>Reads the files as the unit <paramref name="name"/>. An instance is read from the file of its template.</summary>
    public UnitDefinition Load(string name, UnitSources sources)
    {
        var definition = new UnitDefinition { Name = name, Path = sources.Path, Description = name, DropIns = [.. sources.DropIns.Select(file => file.Path)], Fingerprint = sources.Fingerprint };
        var problems = new List<string>();
        var file = new UnitFile(
        [
            .. sources.DropIns.Prepend((sources.Path, sources.Text)).SelectMany(source => UnitFileReader.Read(source.Item2).Options)
                .Select(placed => _rules.Sound(name, placed.Option, problems)).OfType<UnitOption>(),
        ]);
        var asked = new HashSet<(string Section, string Name)>();
        var unit = Section("Unit");
        var own = Section(OwnSection(name));
        definition = definition with
        {
            Description = unit.Text("Description") ?? name,
            Documentation = unit.Words("Documentation"),
            Dependencies = ReadDependencies(unit, sources),
            MountPaths = unit.Words("RequiresMountsFor"),
            Conditions = ReadConditions(unit, "Condition"),
            Asserts = ReadConditions(unit, "Assert"),
            // Both belong in [Unit]. Older files have them in [Service].
            StartLimitBurst = unit.Number("StartLimitBurst") ?? own.Number("StartLimitBurst") ?? definition.StartLimitBurst,
            StartLimitInterval = ReadInterval(unit) ?? ReadInterval(own) ?? definition.StartLimitInterval,
            RefusesManualStart = unit.Flag("RefuseManualStart", false),
            RefusesManualStop = unit.Flag("RefuseManualStop", false),
            IsStoppedWhenUnneeded = unit.Flag("StopWhenUnneeded", false),
        };
        definition = UnitName.Suffix(name) switch
        {
            "service" => ServiceReader.Read(definition, own, problems),
            "timer" => TimerReader.Read(definition, own, problems),
            "path" => PathReader.Read(definition, own, problems),
            "socket" => SocketReader.Read(definition, own, problems),
            "mount" => MountReader.Read(definition, own, problems),
            "automount" when whyNoAutomounts is null => AutomountReader.Read(definition, own, problems),
            "target" or "slice" => definition,
            var type => definition with { LoadState = "error", LoadError = $"{sources.Path}: {WhyNot(type)}" },
        };
        definition = definition with { Ignored = [.. file.Options.Where(IsIgnored).Select(option => option.Name).Distinct()] };
        return problems.Count == 0
            ? definition
            : definition with { LoadState = "bad-setting", Problems = [.. problems], LoadError = $"{sources.Path}: {string.Join("; ", problems)}" };

        UnitSection Section(string section) => new(file, section, name, specifiers, asked);

        bool IsIgnored(UnitOption option)
        {
            if (asked.Contains((option.Section, option.Name)) || _withoutEffect.Contains(option.Name))
            {
                return false;
            }

            if (KnownSettings.IsOfLaterSystemd(option))
            {
                return KnownSettings.HasSection(option.Section);
            }

            bool isKnown = !option.Name.StartsWith("X-", StringComparison.Ordinal) && KnownSettings.Problem(option) is null;
            return isKnown && (option.Section == "Unit" || option.Section == OwnSection(name));
        }
    }

    private string WhyNot(string type) => type switch
    {
        "automount" => $"{whyNoAutomounts}; a .mount unit that others name in RequiresMountsFor= is mounted before them",
        "swap" => "unitd does not support swap units; run swapon(8) in a Type=oneshot service instead",
        "device" => "a device unit has no file; unitd has one for each path below /dev and /sys",
        "scope" => "a scope unit has no file; programs create scopes over D-Bus, which unitd does not offer",
        _ => $"unitd does not support units of type {type}",
    };

    /// <summary>Returns the section for the settings of the unit's type, such as [Service] for a service.</summary>
    public static string OwnSection(string name)
    {
        string type = UnitName.Suffix(name);
        return string.Create(CultureInfo.InvariantCulture, $"{char.ToUpperInvariant(type[0])}{type[1..]}");
    }

    private static TimeSpan? ReadInterval(UnitSection section)
    {
        string? text = section.Raw("StartLimitIntervalSec") ?? section.Raw("StartLimitInterval");
        return TimeSpanText.TryParse(text ?? "", out var interval) ? interval ?? TimeSpan.MaxValue / 4 : null;
    }

    private static UnitDependencies ReadDependencies(UnitSection unit, UnitSources sources)
    {
        return new()
        {
            Requires = [.. Names("Requires"), .. sources.Requires],
            Requisite = Names("Requisite"),
            Wants = [.. Names("Wants"), .. sources.Wants],
            BindsTo = Names("BindsTo"),
            PartOf = Names("PartOf"),
            Conflicts = Names("Conflicts"),
            After = Names("After"),
            Before = Names("Before"),
            OnFailure = Names("OnFailure"),
            OnSuccess = Names("OnSuccess"),
            PropagatesReloadTo = Names("PropagatesReloadTo"),
            ReloadPropagatedFrom = Names("ReloadPropagatedFrom"),
            PropagatesStopTo = Names("PropagatesStopTo"),
            StopPropagatedFrom = Names("StopPropagatedFrom"),
            MountsFor = [.. unit.Words("RequiresMountsFor").SelectMany(UnitPathName.MountsOnTheWayTo).Distinct()],
        };

        // systemd drops a unit's dependency on itself. With OnFailure= or OnSuccess=, the unit would otherwise start after each end.
        ImmutableArray<string> Names(string setting) => [.. unit.Words(setting).Select(Instantiate).Where(name => name != unit.Unit)];

        // A template stands for an instance: the instance name of this unit, or the name of this unit if it is not an instance.
        string Instantiate(string name) => UnitName.IsTemplate(name)
            ? $"{UnitName.Prefix(name)}@{(UnitName.IsInstance(unit.Unit) ? UnitName.Instance(unit.Unit) : UnitName.Prefix(unit.Unit))}.{UnitName.Suffix(name)}"
            : name;
    }

    private static ImmutableArray<UnitCondition> ReadConditions(UnitSection unit, string prefix)
    {
        var conditions = ImmutableArray.CreateBuilder<UnitCondition>();
        foreach (string kind in _conditions)
        {
            foreach (string value in unit.List(prefix + kind))
            {
                var condition = UnitCondition.Parse(kind, value);
                conditions.Add(condition with { Argument = unit.Expand(condition.Argument) });
            }
        }

        return conditions.ToImmutable();
    }
}
