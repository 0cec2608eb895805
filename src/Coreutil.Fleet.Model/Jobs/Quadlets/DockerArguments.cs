using System.Text.Json;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>Rewrites the flags that mean something else to Docker than to Podman.</summary>
public static class DockerArguments
{
    /// <summary>Podman keeps these writable in a read-only container.</summary>
    public static IReadOnlyList<string> TemporaryDirectories { get; } = ["/run", "/tmp", "/var/tmp"];

    /// <param name="hidden">The image's directories below <see cref="TemporaryDirectories"/>, as values of <c>--tmpfs</c>.</param>
    public static RunArguments Of(RunArguments podman, string[] hidden)
    {
        // Docker's entry point is one word, so the others begin the command.
        var entrypoint = podman.ValuesOf("--entrypoint").SelectMany(value => ParseList(value) ?? [value]);
        var flags = podman.Flags.SelectMany<RunFlag, RunFlag>(flag => flag switch
        {
            ("--entrypoint", not null) => [flag with { Value = entrypoint.FirstOrDefault("") }],
            ("--health-cmd", { } check) => [ScriptOf(check) is { } script ? flag with { Value = script } : new("--no-healthcheck")],
            ("--read-only", _) => [flag, .. FindTemporary(podman, hidden).Select(mount => new RunFlag("--tmpfs", mount))],
            _ => [flag],
        }).ToList();
        if (flags.Contains(new("--no-healthcheck")))
        {
            flags.RemoveAll(flag => flag.Name.StartsWith("--health-", StringComparison.Ordinal) && flag.Value is not null);
        }

        return new([.. flags], [.. entrypoint.Skip(1), .. podman.Command]);
    }

    /// <summary>Returns the program and the arguments of a health check that needs no shell, or null.</summary>
    public static string[]? WordsOf(string check) => ParseList(check) switch
    {
        null or [] or ["CMD"] or ["none" or "NONE" or "CMD-SHELL", ..] => null,
        ["CMD", .. var words] => words,
        var words => words,
    };

    private static IEnumerable<string> FindTemporary(RunArguments run, string[] hidden)
    {
        var temporary = run.ValuesOf("--tmpfs").Select(value => value.Split(':')[0]);
        var volumes = run.ValuesOf("--volume").Select(value => ContainerVolume.Parse(value).Target);
        string[] mounted = [.. temporary.Concat(volumes).Select(path => path.TrimEnd('/'))];
        var restored = hidden.Where(mount => !IsMounted(mount.Split(':')[0]));
        return TemporaryDirectories.Except(mounted).Select(path => $"{path}:exec,mode=1777").Concat(restored);

        bool IsMounted(string directory) => mounted.Any(path => $"{directory}/".StartsWith($"{path}/", StringComparison.Ordinal));
    }

    /// <summary>Docker's client takes a check only as a script for the image's shell. Returns null if there is to be no check.</summary>
    private static string? ScriptOf(string check)
    {
        if (ParseList(check) is not { } words)
        {
            string script = check.Split(' ', 2) is ["CMD" or "CMD-SHELL", var rest] ? rest : check;
            return script is "none" or "NONE" ? null : script;
        }

        return words switch
        {
            [] or ["none" or "NONE", ..] => null,
            [var script] => script,
            ["CMD-SHELL", .. var parts] => string.Join(' ', parts),
            ["CMD", .. var command] => Quote(command),
            _ => Quote(words),
        };
    }

    private static string Quote(string[] words) =>
        string.Join(' ', words.Select(word => $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'"));

    /// <summary>Returns null unless the text is a JSON array of strings.</summary>
    private static string[]? ParseList(string text)
    {
        try
        {
            using var json = JsonDocument.Parse(text);
            return [.. json.RootElement.EnumerateArray().Select(word => word.GetString() ?? "")];
        }
        catch (Exception other) when (other is JsonException or InvalidOperationException)
        {
            return null;
        }
    }
}
