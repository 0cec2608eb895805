using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Core.Go;
using static Coreutil.Fleet.Jobs.Quadlets.KeyForm;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>The keys of [Container] that fleet supports. A key that only stands for a flag of both engines needs just its row.</summary>
public static partial class ContainerKeys
{
    public static IReadOnlyList<ContainerKey> Rows { get; } =
    [
        new("AddCapability", Words, "--cap-add"),
        new("AddDevice", Words),
        new("AddHost", Lines, "--add-host"),
        new("AutoUpdate", One),
        new("ContainerName", One) { FindError = LocalName.FindError },
        new("DNS", Lines, "--dns") { NeedsPodman = value => value == "none" },
        new("DNSOption", Lines, "--dns-option"),
        new("DNSSearch", Lines, "--dns-search"),
        new("DropCapability", Words, "--cap-drop"),
        new("Entrypoint", One, "--entrypoint"),
        new("Environment", Words) { FindError = FindInAssignment },
        new("EnvironmentFile", Words, "--env-file"),
        new("Exec", Command),
        new("ExposeHostPort", Lines, "--expose"),
        new("GIDMap", Words, "--gidmap") { NeedsPodman = _ => true },
        new("Group", One),
        new("GroupAdd", Lines, "--group-add") { NeedsPodman = value => value == "keep-groups" },
        new("HealthCmd", One, "--health-cmd"),
        new("HealthInterval", One, "--health-interval") { FindError = FindInDuration },
        new("HealthRetries", One, "--health-retries") { FindError = FindInNumber },
        new("HealthStartPeriod", One, "--health-start-period") { FindError = FindInDuration },
        new("HealthTimeout", One, "--health-timeout") { FindError = FindInDuration },
        new("HostName", One, "--hostname"),
        new("Image", One) { FindError = ImageName.FindError },
        new("Label", Words, "--label") { FindError = FindInAssignment },
        new("LogDriver", One, "--log-driver") { NeedsPodman = value => value is "k8s-file" or "passthrough" },
        new("LogOpt", Words, "--log-opt") { NeedsPodman = value => value.StartsWith("path=", StringComparison.Ordinal) },
        new("Memory", One, "--memory"),
        new("Network", Lines, "--network")
        {
            FindError = value => ContainerNetwork.Parse(value).FindError(),
            NeedsPodman = value => ContainerNetwork.Parse(value).NeedsPodman,
        },
        new("NetworkAlias", Lines, "--network-alias"),
        new("NoNewPrivileges", Switch, "--security-opt=no-new-privileges"),
        new("Notify", One) { FindError = FindInNotify, NeedsPodman = value => ContainerKey.ParseSwitch(value) == true },
        new("PidsLimit", One, "--pids-limit"),
        new("PodmanArgs", Words) { FindError = FindInFlag },
        new("PublishPort", Lines, "--publish") { FindError = FindInPorts },
        new("Pull", One) { FindError = FindInPull },
        new("ReadOnly", Switch, "--read-only"),
        new("RunInit", Switch, "--init"),
        new("SeccompProfile", One, "--security-opt") { FindError = FindInProfile, Format = value => $"seccomp={value}" },
        new("Secret", Words) { FindError = value => ContainerSecret.Parse(value) is null ? $"is not {ContainerSecret.Form}" : null },
        new("SecurityLabelDisable", Switch, "--security-opt=label=disable"),
        new("ShmSize", One, "--shm-size"),
        new("StopSignal", One, "--stop-signal"),
        new("StopTimeout", One, "--stop-timeout") { FindError = FindInNumber },
        new("Sysctl", Words, "--sysctl") { FindError = FindInAssignment },
        new("Timezone", One, "--tz") { NeedsPodman = _ => true },
        new("Tmpfs", Lines, "--tmpfs"),
        new("UIDMap", Words, "--uidmap") { NeedsPodman = _ => true },
        new("Ulimit", Lines, "--ulimit") { NeedsPodman = value => value == "host" },
        new("User", One),
        new("UserNS", One, "--userns") { NeedsPodman = value => value != "host" },
        new("Volume", Lines, "--volume")
        {
            FindError = value => ContainerVolume.Parse(value).FindError(),
            NeedsPodman = value => ContainerVolume.Parse(value).NeedsPodman,
        },
        new("WorkingDir", One, "--workdir"),
    ];

    private static Dictionary<string, ContainerKey> ByName { get; } = Rows.ToDictionary(row => row.Name);

    public static ContainerKey? Find(string name) => ByName.GetValueOrDefault(name);

    private static string? FindInAssignment(string word) => word.IndexOf('=', StringComparison.Ordinal) > 0
        ? null
        : "has a word that is not NAME=VALUE: put a value with blanks into quotes";

    private static string? FindInDuration(string value) => GoDuration.TryParse(value, out _) ? null : "is not a time such as 30s or 2m";

    private static string? FindInNumber(string value) =>
        ushort.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out _) ? null : "is not a number from 0 to 65535";

    private static string? FindInNotify(string value) =>
        value == "healthy" || ContainerKey.ParseSwitch(value) is not null ? null : "is not true, false or healthy";

    private static string? FindInPull(string value) =>
        value is "always" or "newer" or "missing" or "never" ? null : "is not always, newer, missing or never";

    private static string? FindInPorts(string value)
    {
        bool hasLargeNumber = value.Split(':', '-', '/').Any(part => long.TryParse(part, out long number) && number > ushort.MaxValue);
        bool isValid = value.Contains('$', StringComparison.Ordinal) || (Ports().IsMatch(value) && !hasLargeNumber);
        return isValid ? null : "is not [[ADDRESS:]PORT:]INNER_PORT[/udp] with ports up to 65535";
    }

    private static string? FindInProfile(string value) =>
        value == "unconfined" || ContainerVolume.IsMachinePath(value) ? null : "is neither unconfined nor an absolute path of the machine";

    /// <summary>fleet must know the name, the data and the networks of a container, and the unit must last as long as it.</summary>
    private static string? FindInFlag(string word)
    {
        string flag = word.Split('=')[0];
        string? remedy = flag switch
        {
            "--name" => "write ContainerName=",
            "--volume" or "--mount" or "--volumes-from" or ['-', 'v', ..] => "write Volume= or Tmpfs=",
            "--net" or "--network" or "--pod" => "write Network=",
            "--secret" => "write Secret=",
            "--pull" => "write Pull=",
            "--restart" => "write Restart= in [Service]",
            "--rm" or "--rmi" or "--detach" or "-it" or "-ti" or "--" => "remove it",
            _ => Detaching().IsMatch(flag) ? "remove it" : null,
        };
        return remedy is null ? null : $"has {flag}, which fleet must control: {remedy}";
    }

    [GeneratedRegex(@"\A((([0-9.]*|\[[0-9A-Fa-f:.]+\]):)?[0-9-]*:)?[0-9]+(-[0-9]+)?(/(tcp|udp|sctp))?\z")]
    private static partial Regex Ports();

    [GeneratedRegex(@"\A-[itP]*d")]
    private static partial Regex Detaching();
}
