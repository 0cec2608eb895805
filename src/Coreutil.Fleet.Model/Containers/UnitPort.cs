using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Jobs.Routes;

namespace Coreutil.Fleet.Containers;

/// <summary>One way from the network to the <c>Port=</c> of a unit.</summary>
/// <param name="Outer">The port of the machine. Null if only the running container tells it.</param>
/// <param name="Inner">The port in the container's own network, or null.</param>
public sealed partial record UnitPort(int? Outer, int? Inner = null)
{
    /// <summary>Stands for the port that a machine will choose for <c>Port=auto</c>.</summary>
    private const int SomePort = 20_000;

    /// <summary>Tells that the filter cannot close the unit's port before it starts, or returns null.</summary>
    public static string? FindGap(Job job)
    {
        if (job.Application is not { HasOwnNetwork: true, Container: null } || SamplePortOf(job) is not { } port)
        {
            return null;
        }

        // A -p behind the image is an argument of the container's program, so it leaves no port to the engine.
        var commands = UnitText.Read(job.Unit.Text).Where(ContainerHosts.MakesNetwork).Select(line => XFleetSyntax.Joined(line.Value));
        string flags = string.Concat(commands.Select(FlagsIn));
        bool isNamed = FindWays(job.Name, job.Unit.Text, port).Any(way => way.Outer is not null);
        bool isLeftToEngine = FindWays(job.Name, flags, port).Any(way => way.Outer is null);
        if (isNamed && !isLeftToEngine)
        {
            return null;
        }

        return $"{job.Service}: no -p names the machine's port, so it can be open after each start, until fleetd has seen the container: "
            + "write -p ${PORT}:CONTAINER_PORT, or use a .container file";
    }

    /// <summary>Tells that <c>PublishPort=</c> opens a second way to the unit's <c>Port=</c>, or returns null.</summary>
    public static string? FindPublished(Job job)
    {
        int inner = job.Application.InnerPort ?? SomePort;
        if (job.Application.Container?.All("PublishPort").FirstOrDefault(line => Publishes(Fill(line, inner), inner)) is not { } open)
        {
            return null;
        }

        string guards = job.Application.Site.Password is null ? "ufw and the private ports" : "RoutePassword=, ufw and the private ports";
        return $"{job.Service}: PublishPort={open} opens its Port= past {guards}: remove the line, or publish it on 127.0.0.1";
    }

    /// <summary>
    /// Returns each OUTER:INNER that a <c>-p</c> of the file opens on all addresses, unless the filter closes it. A single number does not
    /// count, because it may be an argument of the container's program.
    /// </summary>
    public static IEnumerable<string> FindBareFlags(Job job)
    {
        int?[] ports = [SamplePortOf(job), .. ListFurther(job.Requirements.Service, job.Application)];
        return
            from option in UnitText.Read(job.Unit.Text)
            let isOwnCommand = ContainerHosts.MakesNetwork(option)
            where isOwnCommand || option is { Section: ContainerSection.Stored, Name: "PodmanArgs" }
            from flag in PublishFlag().Matches($" {option.Value}")
            where flag.Groups["outer"].Success && !flag.Groups["address"].Success
            where !isOwnCommand || !ports.OfType<int>().Any(port => FindWays(job.Name, flag.Value, port).Any())
            select $"{flag.Groups["outer"]}:{flag.Groups["inner"]}";
    }

    /// <summary>Replaces <c>$PORT</c>.</summary>
    public static string Fill(string text, int port) => PortVariable().Replace(text, $"{port}");

    public static UnitPort[] Of(string name, string unitText, ApplicationSettings application, int? endpointPort)
    {
        if (endpointPort is not { } port)
        {
            return [];
        }

        if (!application.HasOwnNetwork)
        {
            return [new(port)];
        }

        if (application.Container is not null)
        {
            return [new(port, application.InnerPort ?? port)];
        }

        return FindInFlags(name, unitText, port);
    }

    /// <summary>Returns the ports that are closed beside that of <c>Port=</c>.</summary>
    public static IEnumerable<int> ListFurther(ServiceSettings service, ApplicationSettings application) =>
        service.PrimaryPort is { } second ? application.PrivatePorts.Add(second) : application.PrivatePorts;

    /// <summary>Returns the ways to one of those, which a container with its own network must publish.</summary>
    public static UnitPort[] OfFurther(string name, string unitText, ApplicationSettings application, int port) =>
        application is { HasOwnNetwork: true, Container: { } container }
            ? FindInFlags(name, string.Concat(container.All("PublishPort").Select(line => $" -p {line}")), port)
            : Of(name, unitText, application, port);

    private static int? SamplePortOf(Job job) =>
        job.Requirements.Service.EndpointPort is var port && port == ServiceSettings.OwnPort ? SomePort : port;

    /// <summary>Returns the flags of each <c>run</c> and <c>create</c> in a command line. A word with a space may be a script.</summary>
    private static string FlagsIn(string script) => string.Concat(
        from words in ShellScript.Commands(script)
        from word in words.Where(word => word.Contains(' ') && word.Length < script.Length).Select(FlagsIn).Concat(DockerCommand.RunFlagsOf(words))
        select $" {word}");

    private static UnitPort[] FindInFlags(string name, string unitText, int port) =>
        FindWays(name, unitText, port).ToArray() is [_, ..] named ? named : [new(port), new(Outer: null, port)];

    /// <summary>The port may name either side of a <c>-p</c>.</summary>
    private static IEnumerable<UnitPort> FindWays(string name, string unitText, int port)
    {
        string instance = Path.GetFileNameWithoutExtension(name).Split('@')[^1];
        string text = Fill(unitText, port).Replace("%i", instance, StringComparison.Ordinal);
        var published = PublishFlag().Matches(text).Select(flag => new UnitPort(Parse(flag.Groups["outer"]), Parse(flag.Groups["inner"])));
        return published.Where(one => one.Outer == port || one.Inner == port);
    }

    private static bool Publishes(string line, int inner)
    {
        var match = PublishedRange().Match(line);
        int? first = Parse(match.Groups["first"]);
        return first <= inner && inner <= (Parse(match.Groups["last"]) ?? first);
    }

    private static int? Parse(Group digits) =>
        ushort.TryParse(digits.Value, CultureInfo.InvariantCulture, out ushort port) && port > 0 ? port : null;

    [GeneratedRegex(@"(?<!\$)\$(\{PORT\}|PORT\b)")]
    private static partial Regex PortVariable();

    [GeneratedRegex("""\s(-[dit]*p|--publish)[=\s\\"']*((?<address>\S*:)?(?<outer>[^\s:]*):)?(?<inner>[0-9]+)(/tcp)?(?![^\s"'\\])""")]
    private static partial Regex PublishFlag();

    [GeneratedRegex(@"\A(?!127\.|\[::1\])(.*:)?(?<first>[0-9]+)(-(?<last>[0-9]+))?(/tcp)?\z")]
    private static partial Regex PublishedRange();
}
