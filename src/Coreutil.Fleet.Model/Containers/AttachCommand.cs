using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Containers;

/// <summary>Hands a command of Docker's client to docker-attach, which stays beside the container with a fraction of the memory.</summary>
public static partial class AttachCommand
{
    public const string Program = "docker-attach";

    // The first call does nothing. It fails if the unit's user or sandbox cannot run the program, and the client then does the work.
    private const string Script = "\"$0\" 2>/dev/null && exec \"$0\" \"$@\"; exec \"$@\"";

    /// <summary>Returns the words that precede the client's command in a unit file.</summary>
    /// <param name="path">Null if the machine lacks the program.</param>
    public static string[] PrefixFor(ContainerSection container, string? path)
    {
        if (path is null || container.All("PodmanArgs").Any(NeedsClient().IsMatch))
        {
            return [];
        }

        return ["/bin/sh", "-c", CommandWords.AsText(Script), CommandWords.AsText(path)];
    }

    internal static ImmutableArray<string> RemovePrefix(ImmutableArray<string> words) =>
        words is [_, _, Script, _, ..] ? words[4..] : words;

    /// <summary>The flags that change what the client does while the container runs. A variable may hold any of them.</summary>
    [GeneratedRegex(@"\A(-[Pq]*[ait]|--(attach|interactive|tty)\b|\$)")]
    private static partial Regex NeedsClient();
}
