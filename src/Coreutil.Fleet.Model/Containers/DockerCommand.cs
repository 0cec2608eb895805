using System.Collections.Frozen;

namespace Coreutil.Fleet.Containers;

/// <summary>
/// Finds the container that a command of docker or podman runs. <c>run</c> and <c>create</c> name it with <c>--name</c>, <c>start</c> with
/// its argument. Flags are parsed like in pflag, the library of both clients.
/// </summary>
internal static class DockerCommand
{
    private const string ShortRunSwitches = "ditPq";

    // These flags take no value. All others do, so a new Docker option with a value needs no change here.
    // Each list has Docker's switches, then Podman's. One list serves both, because no switch of one takes a value in the other.
    private static readonly FrozenSet<string> _globalSwitches = FrozenSet.Create(
        StringComparer.Ordinal,
        "debug", "tls", "tlsverify", "version", "help",
        "noout", "remote", "syslog", "trace", "transient-store");

    private static readonly FrozenSet<string> _runSwitches = FrozenSet.Create(
        StringComparer.Ordinal,
        "detach", "disable-content-trust", "help", "init", "interactive", "no-healthcheck", "oom-kill-disable", "privileged", "publish-all", "quiet", "read-only", "rm",
        "sig-proxy", "tty", "use-api-socket",
        "env-host", "http-proxy", "no-hostname", "no-hosts", "passwd", "read-only-tmpfs", "replace", "rmi", "rootfs", "syslog",
        "tls-verify", "unsetenv-all");

    private static readonly FrozenSet<string> _startSwitches = FrozenSet.Create(
        StringComparer.Ordinal,
        "attach", "interactive", "help",
        "sig-proxy", "syslog");

    // These flags make Podman use another store than a plain call does. Those of one letter mean this only before the subcommand.
    private static readonly FrozenSet<string> _storeFlags = FrozenSet.Create(
        StringComparer.Ordinal, "connection", "context", "host", "remote", "root", "runroot", "transient-store", "url");

    /// <param name="words">The client's arguments, without its own name.</param>
    /// <param name="selectsStore">True if a flag selects another store or machine, should the client be Podman.</param>
    /// <returns>The container's name. Null if the command runs no container, or if the engine generates the name.</returns>
    public static string? ContainerOf(ReadOnlySpan<string> words, out bool selectsStore)
    {
        var flags = new List<string>();
        var command = SkipFlags(words, _globalSwitches, "Dvr", flags, out _);
        bool isRemote = words[..^command.Length].ToArray().Any(word => word is ['-', 'r' or 'c' or 'H', ..]);
        string? name = NameIn(command, flags);
        selectsStore = isRemote || flags.Any(_storeFlags.Contains);
        return name;
    }

    /// <summary>Returns the words between <c>run</c> or <c>create</c> and the image.</summary>
    public static string[] RunFlagsOf(IEnumerable<string> command)
    {
        string[] words = [.. command.SkipWhile(word => word is not ("run" or "create")).Skip(1)];
        return words[..^SkipFlags(words, _runSwitches, ShortRunSwitches, [], out _).Length];
    }

    private static string? NameIn(ReadOnlySpan<string> words, List<string> flags)
    {
        if (words is ["container", ..])
        {
            words = SkipFlags(words[1..], _globalSwitches, "", flags, out _);
        }

        switch (words)
        {
            case ["run" or "create", .. var rest]:
                SkipFlags(rest, _runSwitches, ShortRunSwitches, flags, out string? name);
                return IsName(name) ? name : null;
            case ["start", .. var rest]:
                return SkipFlags(rest, _startSwitches, "ai", flags, out _) is [var container, ..] && IsName(container) ? container : null;
            default:
                return null;
        }
    }

    /// <summary>
    /// Skips all flags, and adds the names of the long ones to <paramref name="flags"/>. <paramref name="name"/> is the value of the last
    /// <c>--name</c>, which the engine uses.
    /// </summary>
    private static ReadOnlySpan<string> SkipFlags(
        ReadOnlySpan<string> words, FrozenSet<string> switches, string shortSwitches, List<string> flags, out string? name)
    {
        name = null;
        while (words is [['-', _, ..] or ['$', not '{', ..], ..])
        {
            string flag = words[0];
            words = words[1..];
            if (flag == "--")
            {
                break;
            }

            // A word that is an unknown variable may contain any number of flags.
            if (flag[0] == '$')
            {
                continue;
            }

            if (!flag.StartsWith("--", StringComparison.Ordinal))
            {
                // In -dp 80:80 and -p80:80, the first letter that is not a switch takes the rest of the word as its value, or else the next word.
                int valued = flag.AsSpan(1).IndexOfAnyExcept(shortSwitches);
                words = valued >= 0 && valued == flag.Length - 2 ? Rest(words) : words;
                continue;
            }

            int equals = flag.IndexOf('=', StringComparison.Ordinal);
            string option = equals < 0 ? flag[2..] : flag[2..equals];
            flags.Add(option);
            if (equals < 0 && switches.Contains(option))
            {
                continue;
            }

            name = option == "name" ? equals < 0 ? words is [var value, ..] ? value : null : flag[(equals + 1)..] : name;
            words = equals < 0 ? Rest(words) : words;
        }

        return words;
    }

    private static ReadOnlySpan<string> Rest(ReadOnlySpan<string> words) => words.IsEmpty ? words : words[1..];

    /// <summary>The engines' own rule for names. It also rejects words with unknown variables.</summary>
    private static bool IsName(string? name) => name is [var first, ..] && char.IsAsciiLetterOrDigit(first)
        && !name.AsSpan().ContainsAnyExcept("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-");
}
