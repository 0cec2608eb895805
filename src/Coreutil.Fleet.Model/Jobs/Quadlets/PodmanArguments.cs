using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>Rewrites the arguments of Quadlet that Podman's client would misread.</summary>
public static partial class PodmanArguments
{
    public static RunArguments Of(RunArguments quadlet) => quadlet with { Flags = [.. quadlet.Flags.Select(Adapt)] };

    /// <summary>The client splits the text of a list with "CMD" at its blanks, and gives a list of one word to the shell.</summary>
    private static RunFlag Adapt(RunFlag flag)
    {
        if (flag is not ("--health-cmd", { } check) || !CommandList().IsMatch(check))
        {
            return flag;
        }

        return flag with { Value = DockerArguments.WordsOf(check) is [var program] ? $"CMD {program}" : CommandList().Replace(check, "[") };
    }

    [GeneratedRegex("""\A\[\s*"CMD"\s*,\s*""")]
    private static partial Regex CommandList();
}
