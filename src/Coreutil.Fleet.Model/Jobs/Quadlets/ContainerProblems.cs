using System.Text.RegularExpressions;
using Coreutil.Core.CommandLine;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <param name="Option">The index of the option in its file.</param>
/// <param name="IsRefusal">False if the cluster takes the line, so that only fleetctl refuses it in a changed file.</param>
public sealed record ContainerProblem(int Option, string What, bool IsRefusal);

/// <summary>Finds the lines of a container's unit that fleet refuses, or that do not mean what they seem to.</summary>
internal static partial class ContainerProblems
{
    private const int MostOptions = 1000;

    private static readonly SpecifierContext _anyMachine = new() { HostName = "host" };

    /// <param name="file">Has the stored name of the section.</param>
    /// <param name="isOfFleet">Tells the names of [X-Fleet].</param>
    internal static IEnumerable<ContainerProblem> Find(string unit, UnitFile file, Func<string, bool> isOfFleet)
    {
        if (file.Options.Length > MostOptions)
        {
            yield return new(MostOptions, $"a container's unit may have {MostOptions} settings: use EnvironmentFile=", IsRefusal: true);
            yield break;
        }

        // An instance stands for a template.
        string instance = UnitName.IsTemplate(unit) ? $"{UnitName.Prefix(unit)}@10.service" : unit;
        var section = ContainerSection.Of(instance, file);
        foreach (var (index, option) in section is null ? [] : file.Options.Index())
        {
            bool isUnknown = option.Section == ContainerSection.Stored && ContainerKeys.Find(option.Name) is null;
            if ((isUnknown && isOfFleet(option.Name) ? "belongs into [X-Fleet]" : FindError(option, unit, section!)) is { } error)
            {
                yield return new(index, $"{option.Name}= {error}", IsRefusal: true);
            }
            else if (FindWarning(option) is { } warning)
            {
                yield return new(index, $"{option.Name}= {warning}", IsRefusal: false);
            }
        }

        if (section?.One("Image") is null)
        {
            yield return new(Option: 0, "Image= is missing in [Container]", IsRefusal: true);
        }
    }

    private static string? FindError(UnitOption option, string unit, ContainerSection section) => option switch
    {
        { Section: ContainerSection.Stored } => FindInValues(option, section) ?? FindMisuse(option, unit, section),
        { Section: "Service", Name: "ExecStart" } => "would replace the container: write its command as Exec= in [Container]",
        { Section: "Service", Name: "User" or "Group" or "DynamicUser", Value: not ("" or "root" or "0" or "no" or "false") } =>
            "in [Service] would apply to the engine's client: write User= in [Container]",
        { Section: "Service", Name: "Type", Value: "forking" or "dbus" } => "does not fit a container: remove it, or write oneshot",
        { Section: "X-Fleet", Name: "Port" or "Connect" } when section.All("Network").Contains("none") => "cannot work with Network=none",
        _ => null,
    };

    private static string? FindInValues(UnitOption option, ContainerSection section)
    {
        if (ContainerKeys.Find(option.Name) is not { } key)
        {
            return $"is not a key of [Container] that fleet supports: {AdviseOnUnknown(option.Name)}";
        }

        if (key.Split(option.Value) is not { } values)
        {
            return "has a quote that is not closed";
        }

        // An empty line removes those before it.
        return option.Value.Length == 0 ? null : values.Select(FindInValue).FirstOrDefault(error => error is not null);

        string? FindInValue(string value)
        {
            if (value.Contains('\0', StringComparison.Ordinal))
            {
                return "has a null character, which no command can hold";
            }

            if (!Specifiers.AreKnown(value, "any.service", _anyMachine))
            {
                return "has a % that begins no specifier: write %% for the sign itself";
            }

            if (key.Form == KeyForm.Switch && ContainerKey.ParseSwitch(value) is null)
            {
                return "is not true or false";
            }

            return key.FindError(key.Name == "Image" ? value : section.Expand(value));
        }
    }

    private static string? FindMisuse(UnitOption option, string unit, ContainerSection section) => option.Name switch
    {
        _ when option.Value.Length == 0 => null,
        "ContainerName" when UnitName.IsTemplate(unit) && !option.Value.Contains("%i", StringComparison.Ordinal) =>
            "is the same for all instances, so they would replace each other: add %i, or remove the line",
        "Exec" when option.Value is ['[', '"', ..] => "is not JSON: write its words without brackets and commas",
        "Group" when section.One("User") is null => "needs User=",
        "NetworkAlias" when !section.NamedNetworks.Any() => "needs Network= with a name",
        _ => null,
    };

    private static string AdviseOnUnknown(string name)
    {
        if (name is "Pod" or "StartWithPod")
        {
            return "there are no pods, so give the containers one Network= and tie them with MachineOf=, or use Connect=";
        }

        if (name is "Mount")
        {
            return "write Volume= or Tmpfs=";
        }

        if (KnownSettings.HomeOf(name) is { } home)
        {
            return $"move it to [{home}]";
        }

        return Spelling.Nearest(name, ContainerKeys.Rows.Select(row => row.Name)) is { } meant
            ? $"did you mean {meant}=?"
            : "remove it, or write its flag into PodmanArgs=";
    }

    private static string? FindWarning(UnitOption option) => option switch
    {
        { Value: "" } => null,
        { Section: ContainerSection.Stored, Name: "AutoUpdate" } => "has no effect, because only a deployment changes the image",
        { Section: ContainerSection.Stored, Name: not ("HealthCmd" or "Exec" or "Entrypoint") } when Comment().IsMatch(option.Value) =>
            "has a # that becomes a part of the value: put a comment on a line of its own",
        { Section: ContainerSection.Stored } when TimeFormat().IsMatch(option.Value) =>
            "has a format whose % the unit manager replaces as a specifier: write %% for the sign itself",
        { Section: "Service", Name: "MemoryMax" or "MemoryHigh" or "MemoryLimit" or "CPUQuota" or "TasksMax" } =>
            "does not reach a container of Docker: write Memory=, PidsLimit= or PodmanArgs=--cpus=N in [Container]",
        _ => null,
    };

    [GeneratedRegex("""\A[^"']*\s#""")]
    private static partial Regex Comment();

    [GeneratedRegex(@"\+%[^%]|(?<!%)%([Yyd][-./]?%m|m[-./]?%d|H:?%M)")]
    private static partial Regex TimeFormat();
}
