using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Confd;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Confd;

/// <summary>The flags of confd 0.6 to 0.16. It combines them with confd.toml and the environment.</summary>
internal sealed class ConfdFlags
{
    private const string UnreadPassword = "-password has no effect without -basic-auth or -username: add -basic-auth to log in to redis";

    private readonly Option<string> _backend = Text("backend", "backend to use", "etcd");
    private readonly Option<string[]> _node = List("node", "list of backend nodes", "-n");
    private readonly Option<string> _configDirectory = Text("confdir", "confd conf directory", "/etc/confd");
    private readonly Option<string> _configFile = Text("config-file", "the confd config file", "/etc/confd/confd.toml");
    private readonly Option<bool> _oneTime = Flag("onetime", "run once and exit");
    private readonly Option<int> _interval = new("--interval") { Description = "backend polling interval", DefaultValueFactory = _ => 600 };
    private readonly Option<bool> _watch = Flag("watch", "enable watch support");
    private readonly Option<bool> _dryRun = Flag("noop", "only show pending changes");
    private readonly Option<string> _prefix = Text("prefix", "key path prefix");
    private readonly Option<string> _logLevel = Text("log-level", "level which confd should log messages");
    private readonly Option<bool> _syncOnly = Flag("sync-only", "sync without check_cmd and reload_cmd");
    private readonly Option<bool> _keepStageFile = Flag("keep-stage-file", "keep staged files");
    private readonly Option<bool> _version = Flag("version", "print version and exit");
    private readonly Option<string> _certificate = Text("client-cert", "the client cert");
    private readonly Option<string> _key = Text("client-key", "the client key");
    private readonly Option<string> _authorities = Text("client-ca-keys", "client ca keys");
    private readonly Option<bool> _basicAuth = Flag("basic-auth", "Use Basic Auth to authenticate (switches -username and -password on)");
    private readonly Option<string> _username =
        Text("username", "the username to authenticate as (with -basic-auth, or for redis and vault)");
    private readonly Option<string> _password = Text("password", "the password (with -basic-auth, or with -username for redis)");
    private readonly Option<string> _authType =
        Text("auth-type", "the login for vault: app-role, app-id, cert, github, kubernetes, token or userpass");
    private readonly Option<string> _authPath = Text("path", "the path at which vault has mounted that login");
    private readonly Option<string> _authToken = Text("auth-token", "the token for -auth-type token or github");
    private readonly Option<string> _appId = Text("app-id", "the app-id for -auth-type app-id");
    private readonly Option<string> _userId = Text("user-id", "the user-id for -auth-type app-id");
    private readonly Option<string> _roleId = Text("role-id", "the role-id for -auth-type app-role, or the role for kubernetes");
    private readonly Option<string> _secretId = Text("secret-id", "the secret-id for -auth-type app-role");
    private readonly Option<bool> _allowUnlisted =
        Flag("allow-unlisted", "for vault and ssm: a key without a value is missing, also if it may not be listed");
    private readonly Option<string[]> _file = List("file", "the YAML file to watch for changes (only used with -backend=file)");
    private readonly Option<string> _filter = Text("filter", "files filter (only used with -backend=file)", "*");
    private readonly Option<string> _scheme = Text("scheme", "the backend URI scheme for nodes retrieved from DNS SRV records (http or https)", "http");
    private readonly Option<string> _serviceDomain = Text("srv-domain", "the name of the resource record");
    private readonly Option<string> _serviceRecord = Text("srv-record", "the SRV record to search for backends nodes. Example: _etcd-client._tcp.example.com");
    private readonly Option<string> _separator = Text("separator", "the separator to replace '/' with when looking up keys in the backend, prefixed '/' will also be removed (only used with -backend=redis)");
    private readonly Option<string> _etcdApi = Text("etcd-api", "the API of etcd: auto, v2 or v3 (only used with -backend=etcd)");
    private readonly Option<string> _wait = Text("wait", "gather changes until nothing has changed for min, at most for max: min:max, such as 200ms:2s");
    private readonly Option<string> _commandTimeout = Text("command-timeout", "kill check_cmd and reload_cmd after this time, such as 30s");
    private readonly Option<string> _waitForKeys = Text("wait-for-keys", "with -onetime: how long to wait for keys that are missing, such as 2m");
    private readonly Option<bool> _validate = Flag("validate", "check all resources and templates, report the errors and exit");
    private readonly Option<bool> _diff = Flag("diff", "like -noop, and print the changes; with -onetime exit with 3 if there are any");
    private readonly Option<string> _statusFile = Text("status-file", "write the results of each resource to this JSON file");
    private readonly Option<string> _metricsFile = Text("metrics-file", "write the metrics to this file, for fleetd or node_exporter");
    private readonly Option<string> _metricsAddress = Text("metrics-address", "serve /metrics and /status at this address:port");
    private readonly Option<bool> _debug = Hidden(Flag("debug", "0.6: log at level debug"));
    private readonly Option<bool> _quiet = Hidden(Flag("quiet", "0.6: log errors only"));
    private readonly Option<bool> _verbose = Hidden(Flag("verbose", "0.6: log at level info"));

    /// <summary>Flags that are accepted without effect. They belong to backends that are not supported, or never had an effect.</summary>
    private readonly ImmutableArray<Option> _unused = [new Option<bool>("--client-insecure"), Text("table", description: null)];

    /// <summary>The keyring is checked like in upstream confd. Templates that call decrypting functions fail with an explanation.</summary>
    private readonly Option<string> _secretKeyring = Text("secret-keyring", description: null);

    public ForkFlags OfFork { get; } = new();

    public Argument<string[]> Words { get; } = new("BACKEND") { HelpName = "[BACKEND]", Arity = ArgumentArity.ZeroOrMore };

    public IEnumerable<Option> All =>
    [
        _backend, _node, _configDirectory, _configFile, _oneTime, _interval, _watch, _dryRun, _prefix, _logLevel, _syncOnly, _keepStageFile, _version,
        _certificate, _key, _authorities, _basicAuth, _username, _password, _file, _filter, _debug, _quiet, _verbose, _secretKeyring,
        _scheme, _serviceDomain, _serviceRecord, _separator, _etcdApi, _wait, _commandTimeout, _waitForKeys, _validate, _diff, _statusFile,
        _metricsFile, _metricsAddress, _authType, _authPath, _authToken, _appId, _userId, _roleId, _secretId, _allowUnlisted, .. _unused,
        .. OfFork.All,
    ];

    public bool AsksForVersion(ParseResult parsed) => parsed.GetValue(_version);

    public bool AsksForValidation(ParseResult parsed) => parsed.GetValue(_validate) || OfFork.AsksForValidation(parsed);

    public bool IsForkForm(ParseResult parsed) => CallWords.BackendOf(WordsOf(parsed)) is not null;

    /// <summary>Names the arguments and variables that have no effect in this call.</summary>
    public IEnumerable<string> Warnings(ParseResult parsed, ConfdToml toml, ConfdSettings settings, AppletContext context)
    {
        if (settings.IsForkForm)
        {
            return AsksForDiff(parsed) && !settings.IsDryRun ? ["--diff has no effect without --noop in this form of the call"] : [];
        }

        // Start scripts often pass such a variable on as a flag, and upstream confd reads those of the certificates too.
        var unread = ForkFlags.Variables(context).Where(set => !set.Flag.StartsWith("client-", StringComparison.Ordinal)
            && !(set.Flag is "username" or "password" && settings.Password is not null)
            && !All.Any(option => option.Name == "--" + set.Flag && IsGiven(parsed, option)));
        bool hasUnreadToken = settings.Backend == "consul" && IsGiven(parsed, _authToken);
        bool hasUnreadPassword = settings is { Backend: "redis", Password: null } && Pick(parsed, _password, toml.Text("password")) != "";
        return
        [
            .. hasUnreadToken ? [ForkRules.Refusal("auth-token", "-auth-token")] : Array.Empty<string>(),
            .. hasUnreadPassword ? [UnreadPassword] : Array.Empty<string>(),
            .. WordsOf(parsed).Select(word => $"{CallWords.Describe(word)}, so it has no effect"),
            .. unread.Select(set => ForkRules.NotRead($"the variable {set.Variable}")),
        ];
    }

    public bool AsksForDiff(ParseResult parsed) => parsed.GetValue(_diff);

    public string SecretKeyring(ParseResult parsed, ConfdToml toml) => Pick(parsed, _secretKeyring, toml.Text("secret_keyring"));

    public string ConfigFile(ParseResult parsed) => parsed.GetRequiredValue(_configFile);

    public bool NamesConfigFile(ParseResult parsed) => IsGiven(parsed, _configFile) && ConfigFile(parsed).Length > 0;

    /// <summary>
    /// Returns the settings. The order of priority is flags, confd.toml, environment, defaults (as documented, see
    /// docs/reference/differences.md).
    /// </summary>
    public ConfdSettings Settings(ParseResult parsed, ConfdToml toml, AppletContext context)
    {
        bool isForkForm = IsForkForm(parsed);
        string backend = CallWords.BackendOf(WordsOf(parsed)) ?? Pick(parsed, _backend, toml.Text("backend"));
        bool usesBasicAuth = Pick(parsed, _basicAuth, toml.Flag("basic_auth"));
        string? username = usesBasicAuth || backend == "redis" ? Login(_username, "username", "CONFD_USERNAME") : null;

        // Upstream confd ignores a password without -basic-auth, and a redis without a password would refuse it.
        bool logsInToRedis = backend == "redis" && (isForkForm || username is { Length: > 0 });
        var settings = new ConfdSettings
        {
            IsForkForm = isForkForm,
            RuntimeDirectory = Environment.IsPrivilegedProcess ? "/run/confd" : context.Variable("XDG_RUNTIME_DIR") is { Length: > 0 } own ? Path.Combine(own, "confd") : null,
            Backend = backend,
            EtcdApi = EtcdApi(parsed, toml, context),
            Nodes = IsGiven(parsed, _node) ? [.. parsed.GetRequiredValue(_node)] : toml.Texts("nodes") ?? [],
            ConfigDirectory = Pick(parsed, _configDirectory, toml.Text("confdir")),
            Prefix = Pick(parsed, _prefix, toml.Text("prefix")),
            IsOneTime = Pick(parsed, _oneTime, toml.Flag("onetime")),
            IsWatching = Pick(parsed, _watch, toml.Flag("watch")),
            Interval = TimeSpan.FromSeconds(IsGiven(parsed, _interval) ? parsed.GetValue(_interval) : toml.Number("interval") ?? parsed.GetValue(_interval)),
            IsDryRun = (AsksForDiff(parsed) && !isForkForm) || Pick(parsed, _dryRun, toml.Flag("noop")),
            IsSyncOnly = Pick(parsed, _syncOnly, toml.Flag("sync-only")),
            KeepsStagedFiles = Pick(parsed, _keepStageFile, toml.Flag("keepstagefile")),
            Username = username,
            Password = usesBasicAuth || logsInToRedis ? Login(_password, "password", "CONFD_PASSWORD") : null,
            ClientCertificate = Filled(Pick(parsed, _certificate, toml.Text("client_cert"))) ?? context.Variable("CONFD_CLIENT_CERT"),
            ClientKey = Filled(Pick(parsed, _key, toml.Text("client_key"))) ?? context.Variable("CONFD_CLIENT_KEY"),
            CertificateAuthorities = Filled(Pick(parsed, _authorities, toml.Text("client_cakeys"))) ?? context.Variable("CONFD_CLIENT_CAKEYS"),
            Vault = backend == "vault" ? VaultSettings(parsed, toml) : new(),
            AllowsUnlisted = Pick(parsed, _allowUnlisted, toml.Flag("allow_unlisted")),
            Files = IsGiven(parsed, _file) ? [.. parsed.GetRequiredValue(_file)] : toml.Texts("file") ?? [],
            Filter = Pick(parsed, _filter, toml.Text("filter")),
            Separator = Pick(parsed, _separator, toml.Text("separator")),
            Scheme = Pick(parsed, _scheme, toml.Text("scheme")),
            ServiceRecord = ServiceRecord(parsed, toml, backend),
            Wait = Filled(Pick(parsed, _wait, toml.Text("wait"))) is { } wait ? WaitTimes.Parse(wait) : null,
            CommandTimeout = Duration("command-timeout", Pick(parsed, _commandTimeout, toml.Text("command_timeout"))),
            WaitForKeys = Duration("wait-for-keys", Pick(parsed, _waitForKeys, toml.Text("wait_for_keys"))) ?? TimeSpan.Zero,
            StatusFile = Filled(Pick(parsed, _statusFile, toml.Text("status_file"))),
            MetricsFile = Filled(Pick(parsed, _metricsFile, toml.Text("metrics_file"))),
            MetricsAddress = Filled(Pick(parsed, _metricsAddress, toml.Text("metrics_address"))),
            Environment = context.Environment,
            CommandPath = ProgramLinks.PutFirst(LinkDirectory.Of(context), context.ExecutablePath, context.Variable("PATH")),
        };
        return isForkForm ? OfFork.Apply(settings, parsed, toml) : settings;

        string Login(Option<string> flag, string key, string variable)
        {
            string given = Pick(parsed, flag, toml.Text(key));
            return given.Length == 0 && usesBasicAuth ? context.Variable(variable) ?? "" : given;
        }
    }

    /// <summary>Returns the name of the log level. confd 0.6 had three switches instead.</summary>
    public string LogLevel(ParseResult parsed, ConfdToml toml) =>
        Filled(Pick(parsed, _logLevel, toml.Text("log-level")))
        ?? (Pick(parsed, _debug, toml.Flag("debug")) ? "debug" : Pick(parsed, _quiet, toml.Flag("quiet")) ? "error" : "info");

    private VaultSettings VaultSettings(ParseResult parsed, ConfdToml toml) => new()
    {
        AuthType = Pick(parsed, _authType, toml.Text("auth_type")),
        AuthPath = Pick(parsed, _authPath, toml.Text("path")),
        Token = Pick(parsed, _authToken, toml.Text("auth_token")),
        AppId = Pick(parsed, _appId, toml.Text("app_id")),
        UserId = Pick(parsed, _userId, toml.Text("user_id")),
        RoleId = Pick(parsed, _roleId, toml.Text("role_id")),
        SecretId = Pick(parsed, _secretId, toml.Text("secret_id")),
        Username = Pick(parsed, _username, toml.Text("username")),
        Password = Pick(parsed, _password, toml.Text("password")),
    };

    private string[] WordsOf(ParseResult parsed) => parsed.GetValue(Words) ?? [];

    private ApiVersion EtcdApi(ParseResult parsed, ConfdToml toml, AppletContext context)
    {
        string word = Filled(Pick(parsed, _etcdApi, toml.Text("etcd_api"))) ?? context.Variable("CONFD_ETCD_API") ?? "";
        return ApiVersions.Parse(word) ?? throw new ConfdException($"etcd-api: \"{word}\" is not {ApiVersions.Words}");
    }

    /// <summary>Returns the SRV record. For a domain, it is the record of the backend's service in this domain.</summary>
    private string ServiceRecord(ParseResult parsed, ConfdToml toml, string backend) =>
        Filled(Pick(parsed, _serviceRecord, toml.Text("srv_record")))
        ?? (Filled(Pick(parsed, _serviceDomain, toml.Text("srv_domain"))) is { } domain ? $"_{backend}._tcp.{domain}." : "");

    public static TimeSpan? Duration(string name, string text) => text.Length == 0 ? null
        : GoDuration.TryParse(text, out var duration) && duration >= TimeSpan.Zero ? duration
        : throw new ConfdException($"{name}: \"{text}\" is no duration such as \"30s\"");

    public static bool IsGiven(ParseResult parsed, Option option) => parsed.GetResult(option) is { Implicit: false };

    private static string Pick(ParseResult parsed, Option<string> option, string? fallback) =>
        IsGiven(parsed, option) || fallback is null ? parsed.GetRequiredValue(option) : fallback;

    private static bool Pick(ParseResult parsed, Option<bool> option, bool? fallback) =>
        IsGiven(parsed, option) || fallback is null ? parsed.GetValue(option) : fallback.Value;

    private static string? Filled(string text) => text.Length > 0 ? text : null;

    private static Option<string> Text(string name, string? description, string value = "") =>
        new("--" + name) { Description = description, DefaultValueFactory = _ => value };

    private static Option<bool> Flag(string name, string description) => new("--" + name) { Description = description };

    private static Option<string[]> List(string name, string description, params string[] aliases) =>
        new("--" + name, aliases) { Description = description, DefaultValueFactory = _ => [] };

    private static Option<bool> Hidden(Option<bool> option)
    {
        option.Hidden = true;
        return option;
    }
}
