using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs.Routes;

/// <summary>A container has a localhost of its own, so it gets a host name for each service of <c>Connect=</c>.</summary>
public static partial class ContainerHosts
{
    /// <summary>True if the unit's program is a container that shares the network of neither its machine nor another container.</summary>
    public static bool HasOwnNetwork(UnitFile file)
    {
        if (ContainerSection.Of("", file) is { } container)
        {
            return container.HasOwnNetwork;
        }

        string[] main = [.. file.ListValues("Service", "ExecStart")];
        if (main.Any(Creation().IsMatch))
        {
            return main.Any(MakesNetwork);
        }

        // The main command may only start a prepared container, or wait for it.
        return main.Any(Engine().IsMatch) && file.ListValues("Service", "ExecStartPre").Any(MakesNetwork);
    }

    /// <summary>Such a name needs no quotes in a command or a script.</summary>
    internal static bool IsName(string name) => name.Length > 0 && name.All(one => char.IsAsciiLetterOrDigit(one) || "-_.".Contains(one));

    /// <summary>True for a command that creates a container with a network of its own.</summary>
    internal static bool MakesNetwork(UnitOption option) =>
        option.Name.StartsWith("Exec", StringComparison.Ordinal) && MakesNetwork(option.Value);

    public static UnitOption AddTo(UnitOption option, IEnumerable<Connection> connections)
    {
        if (!MakesNetwork(option))
        {
            return option;
        }

        string flags = string.Concat(EntriesOf(connections).Select(entry => $" --add-host={entry}"));
        return option with { Value = Creation().Replace(option.Value, command => command.Value + flags) };
    }

    /// <summary>Returns the values of <c>--add-host</c>.</summary>
    public static IEnumerable<string> EntriesOf(IEnumerable<Connection> connections) => (
        from connection in connections
        let host = connection.Alias ?? connection.Service
        where connection.Address is not null && IsName(host)
        select $"{host}:{connection.Address}").Distinct();

    private static bool MakesNetwork(string command) => Creation().IsMatch(command) && !SharedNetwork().IsMatch(command);

    [GeneratedRegex(@"\b(docker|podman)\s")]
    private static partial Regex Engine();

    // Flags of the client may stand before the subcommand.
    [GeneratedRegex(@"\b(docker|podman)([\s\\]+-[^\s\\]+([\s\\]+[^-\s\\][^\s\\]*)??){0,8}?([\s\\]+container)?[\s\\]+(run|create)\b")]
    private static partial Regex Creation();

    [GeneratedRegex("""\s--(net(work)?[=\s]+["']?(host(?![\w.-])|container:)|pod\b)""")]
    private static partial Regex SharedNetwork();
}
