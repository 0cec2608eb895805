using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Confd;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;

namespace Coreutil.Applets.Confd;

/// <summary>The flags and variables that the fork abtreece/confd has added. They need the form <c>confd BACKEND</c>.</summary>
internal sealed class ForkFlags
{
    /// <summary>confd ends a running command by SIGTERM and then SIGKILL, and waits two seconds after each.</summary>
    private static readonly TimeSpan _longestShutdown = TimeSpan.FromSeconds(5);

    /// <summary>The flags that have a variable, which is their name in capitals behind CONFD_.</summary>
    private static readonly ImmutableArray<string> _withVariable =
    [
        "confdir", "config-file", "interval", "log-level", "log-format", "noop", "onetime", "prefix", "sync-only", "watch", "failure-mode",
        "keep-stage-file", "srv-domain", "srv-record", "debounce", "batch-interval", "template-cache", "stat-cache-ttl", "backend-timeout",
        "check-cmd-timeout", "reload-cmd-timeout", "dial-timeout", "read-timeout", "write-timeout", "retry-max-attempts",
        "retry-base-delay", "retry-max-delay", "watch-error-backoff", "preflight-timeout", "shutdown-timeout", "systemd-notify",
        "watchdog-interval", "metrics-addr", "client-cert", "client-key", "client-ca-keys",
    ];

    private readonly Option<string> _logFormat = Text("log-format", "the format of the log: text or json");
    private readonly Option<string> _failureMode = Text("failure-mode", "best-effort, or fail-fast to end a pass at its first failure");
    private readonly Option<bool> _checkConfig = Switch("check-config", "the same as --validate");
    private readonly Option<string> _resource = Text("resource", "the one resource that --validate checks");
    private readonly Option<int> _diffContext = new("--diff-context") { Description = Described("the lines around each change of --diff") };
    private readonly Option<bool> _color = Switch("color", "print --diff in colors");
    private readonly Option<string> _debounce = Text("debounce", "render when nothing has changed for this time");
    private readonly Option<string> _batchInterval = Text("batch-interval", "gather changes for this time");
    private readonly Option<string> _backendTimeout = Text("backend-timeout", "the time to read the keys of a resource (default 30s)");
    private readonly Option<string> _checkTimeout = Text("check-cmd-timeout", "kill check_cmd after this time (default 30s)");
    private readonly Option<string> _reloadTimeout = Text("reload-cmd-timeout", "kill reload_cmd after this time (default 60s)");
    private readonly Option<bool> _notify = Switch("systemd-notify", "let --watchdog-interval report to the service manager");
    private readonly Option<string> _watchdogInterval = Text("watchdog-interval", "the pause between two signs of life");
    private readonly Option<string> _shutdownTimeout = new("--shutdown-timeout");

    /// <summary>These only permit or forbid a delay before an edited template counts, and confd has no such delay.</summary>
    private readonly ImmutableArray<Option> _ofCache =
        [new Option<bool>("--template-cache"), new Option<bool>("--no-template-cache"), new Option<string>("--stat-cache-ttl")];

    public ForkFlags()
    {
        foreach (var option in All)
        {
            option.Hidden = true;
        }
    }

    public IEnumerable<Option> All =>
    [
        _logFormat, _failureMode, _checkConfig, _resource, _diffContext, _color, _debounce, _batchInterval, _backendTimeout, _checkTimeout,
        _reloadTimeout, _notify, _watchdogInterval, _shutdownTimeout, .. _ofCache,
    ];

    /// <summary>Returns an option for a flag that is read only to refuse it by name. Null for any other name.</summary>
    public static Option? FindRefused(string name) => name switch
    {
        "preflight" or "acm-export-private-key" or "secretsmanager-no-flatten" => new Option<bool>("--" + name),
        _ => ForkRules.IsRefused(name) ? new Option<string>("--" + name) : null,
    };

    /// <summary>The variables of the fork that are set.</summary>
    public static IEnumerable<(string Variable, string Flag, string Value)> Variables(AppletContext context) =>
        from flag in _withVariable
        let variable = flag == "client-ca-keys" ? "CONFD_CLIENT_CAKEYS" : "CONFD_" + flag.Replace('-', '_').ToUpperInvariant()
        let value = context.Variable(variable)
        where value is not null
        select (variable, flag, value);

    public bool AsksForValidation(ParseResult parsed) => parsed.GetValue(_checkConfig);

    public string? Resource(ParseResult parsed) => parsed.GetValue(_resource) is { Length: > 0 } path ? path : null;

    public bool LogsJson(ParseResult parsed, ConfdToml toml) => Chooses(parsed, toml, _logFormat, usual: "text", other: "json");

    /// <summary>Adds the fork's settings and defaults to those that both forms have.</summary>
    public ConfdSettings Apply(ConfdSettings settings, ParseResult parsed, ConfdToml toml)
    {
        TimeSpan? Duration(Option<string> option) => ConfdFlags.Duration(option.Name.TrimStart('-'), Pick(parsed, toml, option));
        if (Duration(_shutdownTimeout) < _longestShutdown)
        {
            string needed = GoDuration.Format(_longestShutdown);
            throw new ConfdException($"a shutdown-timeout below {needed} is not supported by this confd, which needs that to stop");
        }

        bool notifies = ConfdFlags.IsGiven(parsed, _notify) ? parsed.GetValue(_notify) : toml.Flag("systemd_notify") ?? false;
        bool isWatching = settings.IsWatching && !settings.IsOneTime;
        return settings with
        {
            // For the fork, an interval of 0 in confd.toml is the default.
            Interval = settings.Interval > TimeSpan.Zero ? settings.Interval : TimeSpan.FromMinutes(10),
            FailsFast = Chooses(parsed, toml, _failureMode, usual: "best-effort", other: "fail-fast") && !isWatching,
            DiffContext = ConfdFlags.IsGiven(parsed, _diffContext) ? Math.Max(0, parsed.GetValue(_diffContext)) : settings.DiffContext,
            ColorsDiff = parsed.GetValue(_color),
            Wait = WaitOf(Duration(_batchInterval), Duration(_debounce)) ?? settings.Wait,
            BackendTimeout = TimeLimit.Of(Duration(_backendTimeout) ?? TimeSpan.FromSeconds(30)),
            CheckTimeout = TimeLimit.Of(Duration(_checkTimeout) ?? settings.CommandTimeout ?? TimeSpan.FromSeconds(30)),
            ReloadTimeout = TimeLimit.Of(Duration(_reloadTimeout) ?? settings.CommandTimeout ?? TimeSpan.FromSeconds(60)),
            WatchdogInterval = Duration(_watchdogInterval) is { } interval && notifies ? interval : TimeSpan.Zero,
        };
    }

    private static WaitTimes? WaitOf(TimeSpan? batchInterval, TimeSpan? debounce)
    {
        if (batchInterval is { Ticks: > 0 } interval)
        {
            return new WaitTimes(interval, interval);
        }

        return debounce is { } quiet ? WaitTimes.AfterQuiet(quiet) : null;
    }

    /// <summary>True if a setting with two values has the other one.</summary>
    private static bool Chooses(ParseResult parsed, ConfdToml toml, Option<string> option, string usual, string other)
    {
        string word = Pick(parsed, toml, option);
        if (word.Length > 0 && word != usual && word != other)
        {
            throw new ConfdException($"{option.Name.TrimStart('-')}: \"{word}\" is not {usual} or {other}");
        }

        return word == other;
    }

    private static string Pick(ParseResult parsed, ConfdToml toml, Option<string> option) =>
        parsed.GetValue(option) ?? toml.Text(option.Name.TrimStart('-').Replace('-', '_')) ?? "";

    private static Option<string> Text(string name, string description) => new("--" + name) { Description = Described(description) };

    private static Option<bool> Switch(string name, string description) => new("--" + name) { Description = Described(description) };

    private static string Described(string description) => $"with BACKEND: {description}";
}
