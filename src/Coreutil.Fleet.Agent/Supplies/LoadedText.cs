using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Supplies;

/// <summary>The files of one machine that a unit with <see cref="ApplicationSettings"/> refers to.</summary>
/// <param name="Credentials">The path of each secret, by its name.</param>
/// <param name="FetchDirectory">Null if the unit fetches nothing.</param>
/// <param name="Permit">The file that lets a job begin.</param>
public sealed record UnitPaths(IEnumerable<(string Name, string Path)> Credentials, string? FetchDirectory, string Permit)
{
    /// <summary>The secrets are too large for <c>LoadCredential=</c>, so the unit sees them through mounts of its own.</summary>
    public bool MountsCredentials { get; init; }

    /// <summary>The file with the secrets that are variables, or null.</summary>
    public string? Environment { get; init; }

    /// <summary>The value of <c>$PORT</c>, or null.</summary>
    public int? Port { get; init; }

    /// <summary>The value of <c>$SIBLINGS_FILE</c>, or null.</summary>
    public string? SiblingsFile { get; init; }

    /// <summary>The machine can give the unit a read-only mount of <see cref="FetchDirectory"/>.</summary>
    public bool CanProtectDownloads { get; init; }

    /// <summary>Null unless the unit comes from a <c>.container</c> file.</summary>
    public ContainerSupplies? Container { get; init; }
}

/// <summary>
/// Translates <see cref="ApplicationSettings"/> into settings that systemd and unitd know. The file of the registry stands in a comment
/// at the top, because the next fleetd recognises a loaded unit by the hash of that text.
/// </summary>
public static partial class LoadedText
{
    private const string Heading = "# fleet has made this file from the following one.\n";

    private const string GuardHeading = "# No start may find this unit without its data.\n";

    // The bar at the end keeps a backslash from continuing the comment.
    private const string Opening = "# |";
    private const char Closing = '|';

    /// <summary>Returns the text for the unit manager. It is the same text if the unit needs no translation.</summary>
    public static string Of(string text, ApplicationSettings settings, UnitPaths paths)
    {
        if (!settings.HasSupplies && !settings.IsJob && settings.Schedule is null && paths.Port is null)
        {
            return text;
        }

        var options = UnitText.Read(text).Where(option => option.Section != XFleetRequirements.Section).ToList();
        if (paths.Container is { } container)
        {
            options = new ContainerCommands(new([.. options]), settings, paths, container).Apply();
        }
        else
        {
            options = options.ConvertAll(option => settings.Credentials.IsEmpty ? option : WithBraces(option));
            options = options.ConvertAll(option => ContainerHosts.AddTo(option, settings.Connections));
            options.AddRange(CredentialSettings(paths));
        }

        if (paths.Environment is { } environment)
        {
            options.Add(Service("EnvironmentFile", Escape(environment)));
        }

        if (paths.Port is { } port)
        {
            // The unit manager replaces no variable in Environment=, where a program with its own name for the port needs it.
            options = options.ConvertAll(option =>
                option.Name == "Environment" ? option with { Value = UnitPort.Fill(option.Value, port) } : option);
            options.Add(Service("Environment", $"PORT={port}"));
        }

        if (paths.SiblingsFile is { } siblings)
        {
            options.Add(Service("Environment", $"\"SIBLINGS_FILE={Escape(siblings)}\""));
        }

        if (paths.FetchDirectory is { } directory)
        {
            if (paths.CanProtectDownloads && DownloadProtection.AppliesTo(new([.. options])))
            {
                // The dash is for a unit whose own settings hide the directory.
                options.Add(Service("ReadOnlyPaths", $"-{directory}"));
            }

            options = options.ConvertAll(option => option with { Value = SettingPaths.WithFetchDirectory(option.Value, directory) });
            options.Add(Service("Environment", $"FETCH_DIRECTORY={directory}"));
        }

        if (settings.IsJob)
        {
            // The condition keeps another unit from starting the job. The type makes the result of the start that of the command.
            options.Add(new("Unit", "ConditionPathExists", Escape(paths.Permit)));
            KeepRuntimeLimit(options);
            options.Add(Service("Type", "oneshot"));
        }

        // The run itself uses up the permit, because the next start can come before the agent has seen the end. A job with Restart= keeps
        // it, because the unit manager checks the condition at each attempt.
        if (settings is { IsJob: true, HasAttempts: false })
        {
            int afterReset = options.FindLastIndex(option => option is { Section: "Service", Name: "ExecStartPre", Value: "" }) + 1;
            options.Insert(afterReset, Service("ExecStartPre", $"-+/bin/rm -f {Quote(paths.Permit)}"));
        }

        if (settings.Schedule is not null)
        {
            // The timer must be active, and must never fire by itself.
            options.RemoveAll(option => option.Section == "Timer" && option.Name != "Unit");
            options.Add(new("Timer", "OnActiveSec", "100y"));
        }

        return CommentOn(text) + new UnitFile([.. options]).Serialise();
    }

    /// <summary>Returns the command of <see cref="WithGuard"/>, or null.</summary>
    public static string? GuardOf(string loaded) =>
        GuardLines().Match(loaded) is { Success: true } guard ? guard.Groups["command"].Value : null;

    /// <summary>Makes a command the first of a service, in place of an earlier guard. <see cref="SourceOf"/> stays the same.</summary>
    public static string WithGuard(string loaded, string command)
    {
        string text = loaded.StartsWith(Heading, StringComparison.Ordinal) ? GuardLines().Replace(loaded, "") : CommentOn(loaded) + loaded;
        int afterComment = text.IndexOf("\n\n", StringComparison.Ordinal) + "\n\n".Length;
        int place = ResetLine().Match(text) is { Success: true } reset ? reset.Index + reset.Length : afterComment;
        return text.Insert(place, $"{GuardHeading}[Service]\nExecStartPre={command}\n");
    }

    /// <summary>Returns the text in the registry from which a loaded text was made.</summary>
    public static string SourceOf(string loaded)
    {
        if (!loaded.StartsWith(Heading, StringComparison.Ordinal))
        {
            return loaded;
        }

        var quoted = loaded[Heading.Length..].Split('\n')
            .TakeWhile(line => line.Length > Opening.Length && line.StartsWith(Opening, StringComparison.Ordinal));
        return string.Join('\n', quoted.Select(line => line[Opening.Length..^1]));
    }

    /// <summary>Returns the last <c>$PORT</c> of a loaded text, or null.</summary>
    public static int? PortOf(string loaded) =>
        int.TryParse(PortLine().Match(loaded).Groups["port"].Value, CultureInfo.InvariantCulture, out int port) ? port : null;

    /// <summary>Returns the address at which the loaded text of a container publishes its <c>$PORT</c>, or null.</summary>
    public static IPAddress? PublishedAddressOf(string loaded)
    {
        string port = $"{PortOf(loaded)}";
        var own = PublishFlag().Matches(loaded).LastOrDefault(flag => flag.Groups["port"].Value == port);
        return IPAddress.TryParse(own?.Groups["address"].Value, out var address) ? address : null;
    }

    private static string CommentOn(string text) =>
        $"{Heading}{string.Concat(text.Split('\n').Select(line => $"{Opening}{line}{Closing}\n"))}\n";

    /// <summary>The unit manager would drop the word <c>$CREDENTIALS_DIRECTORY/NAME</c> from a command.</summary>
    private static UnitOption WithBraces(UnitOption option) => option.Name.StartsWith("Exec", StringComparison.Ordinal)
        ? option with { Value = BareCredentialsVariable().Replace(option.Value, _ => "${CREDENTIALS_DIRECTORY}") }
        : option;

    /// <summary>The unit manager ignores <c>RuntimeMaxSec=</c> in a oneshot service, because its whole run is its start.</summary>
    private static void KeepRuntimeLimit(List<UnitOption> options)
    {
        if (FindLimit(options, "RuntimeMaxSec") is not { } runtime)
        {
            return;
        }

        // With another type, the author's timeout for the start was not meant for the run.
        bool isOneshot = options.FindLast(option => option is { Section: "Service", Name: "Type" })?.Value == "oneshot";
        bool hasShorterLimit = isOneshot && FindLimit(options, "TimeoutStartSec", "TimeoutSec")?.Span < runtime.Span;
        options.RemoveAll(option => option is { Section: "Service", Name: "RuntimeMaxSec" });
        if (!hasShorterLimit)
        {
            options.Add(Service("TimeoutStartSec", runtime.Text));
        }
    }

    /// <summary>Returns the last valid value of these settings, or null if that is no limit.</summary>
    private static (string Text, TimeSpan Span)? FindLimit(List<UnitOption> options, params string[] names)
    {
        foreach (var option in options.Where(option => option.Section == "Service" && names.Contains(option.Name)).Reverse())
        {
            if (TimeSpanText.TryParse(option.Value, out var span))
            {
                return span > TimeSpan.Zero ? (option.Value, span.Value) : null;
            }
        }

        return null;
    }

    private static IEnumerable<UnitOption> CredentialSettings(UnitPaths paths)
    {
        if (!paths.MountsCredentials)
        {
            return paths.Credentials.Select(secret => Service("LoadCredential", $"{secret.Name}:{Escape(secret.Path)}"));
        }

        const string Mounted = "/run/fleet-credentials";
        return
        [
            Service("TemporaryFileSystem", $"{Mounted}:ro"),
            .. paths.Credentials.Select(secret => Service("BindReadOnlyPaths", $"\"{Escape(secret.Path)}\":{Mounted}/{secret.Name}")),
            Service("Environment", $"CREDENTIALS_DIRECTORY={Mounted}"),
        ];
    }

    private static UnitOption Service(string name, string value) => new("Service", name, value);

    private static string Escape(string path) => path.Replace("%", "%%", StringComparison.Ordinal);

    internal static string Quote(string path)
    {
        string word = Escape(path).Replace("$", "$$", StringComparison.Ordinal);
        return $"\"{word.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal)}\"";
    }

    [GeneratedRegex("^Environment=PORT=(?<port>[0-9]+)$", RegexOptions.Multiline | RegexOptions.RightToLeft)]
    private static partial Regex PortLine();

    [GeneratedRegex(@"^  ""?--publish[ =]""?(?<address>[0-9.]+|\[[0-9a-f:.]+]):(?<port>[0-9]+):", RegexOptions.Multiline)]
    private static partial Regex PublishFlag();

    [GeneratedRegex($@"^{GuardHeading}\[Service]\nExecStartPre=(?<command>.*)\n", RegexOptions.Multiline)]
    private static partial Regex GuardLines();

    /// <summary>The last line that drops all earlier commands of its kind.</summary>
    [GeneratedRegex(@"^ExecStartPre=\n", RegexOptions.Multiline | RegexOptions.RightToLeft)]
    private static partial Regex ResetLine();

    [GeneratedRegex(@"(?<!\$)\$CREDENTIALS_DIRECTORY(?=/)")]
    private static partial Regex BareCredentialsVariable();
}
