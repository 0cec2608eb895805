using System.Text.RegularExpressions;
using Coreutil.Core.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>The parts of a context that a Dockerfile reads. A source that it cannot tell counts as the whole context.</summary>
/// <param name="sources">Null: all of it.</param>
internal sealed partial class CopiedPaths(IgnoreRule[]? sources)
{
    private const string Everything = ".";
    private const int MaxBytes = 16 << 20;

    public static CopiedPaths Read(string dockerfile, string context)
    {
        var lines = TextFile.Read(dockerfile, MaxBytes).Lines.Select(line => line.Trim()).Where(line => line is [not '#', ..]);
        string[] instructions = Continuation().Replace(string.Join('\n', lines), " ").Split('\n');
        string[] patterns = [.. instructions.SelectMany(SourcesOf)];
        return new(patterns.Any(IsEverything) ? null : [.. patterns.Select(pattern => IgnoreRule.ForBuild(pattern, context))]);
    }

    public bool Covers(FileSystemInfo entry) => sources?.Any(source => source.Covers(entry)) ?? true;

    private static bool IsEverything(string pattern) => pattern.Contains('$') || pattern.Split('/').All(part => part is "" or "." or "..");

    private static IEnumerable<string> SourcesOf(string instruction)
    {
        string[] words = instruction.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
        string[] flags = [.. words.Skip(1).TakeWhile(word => word.StartsWith("--", StringComparison.Ordinal))];
        string keyword = words.FirstOrDefault("").ToUpperInvariant();
        if (keyword == "RUN")
        {
            return flags.Select(SourceOfMount).OfType<string>();
        }

        if (keyword is not ("COPY" or "ADD") || flags.Any(flag => flag.StartsWith("--from=", StringComparison.Ordinal)))
        {
            return [];
        }

        string arguments = string.Join(' ', words.Skip(1 + flags.Length));
        var paths = Argument().Matches(arguments).Select(found => found.Groups["path"].Value);
        return paths.SkipLast(1).Where(path => !path.StartsWith("<<", StringComparison.Ordinal));
    }

    /// <summary>A mount without a type binds the context, unless it is from another stage.</summary>
    private static string? SourceOfMount(string flag)
    {
        if (flag.Split('=', 2) is not ["--mount", var list])
        {
            return null;
        }

        var options = list.Split(',').Select(option => option.Split('=', 2)).ToLookup(pair => pair[0], pair => pair[^1]);
        bool bindsContext = options["type"].FirstOrDefault("bind") == "bind" && !options.Contains("from");
        return bindsContext ? options["source"].Concat(options["src"]).FirstOrDefault(Everything) : null;
    }

    [GeneratedRegex(@"[\\`]\n")]
    private static partial Regex Continuation();

    // A string of the JSON form, or a word of the plain one.
    [GeneratedRegex("""[\[, ]*"(?<path>[^"]*)"[\], ]*|(?<path>[^\s"]+)""")]
    private static partial Regex Argument();
}
