using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Core.Net;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Settings;

/// <summary>
/// Reads the configuration. Flags have priority over variables (<c>FLEET_OPTION</c>), variables over the file, and the file over the defaults. fleet's
/// globalconf uses the same order.
/// </summary>
public static class FleetConfigReader
{
    /// <summary>The names of all options, as in the file.</summary>
    public static ImmutableArray<string> Options { get; } =
    [
        "verbosity", "etcd_servers", "etcd_root_socket", "etcd_username", "etcd_password", "etcd_keyfile", "etcd_certfile", "etcd_cafile", "etcd_api", "etcd_key_prefix",
        "etcd_request_timeout", "engine_reconcile_interval", "public_ip", "metadata", "agent_ttl", "units_directory", "systemd_user",
        "token_limit", "disable_engine", "disable_watches", "enable_grpc", "verify_units", "authorized_keys_file",
        "listen", "socket_group", "advertise_api", "tls_cert_file", "tls_key_file", "tls_client_ca_file",
        "metrics_listen", "confd_metrics_file", .. IngressConfig.Options.Select(option => option.Name),
        "unit_manager", "state_dir", "machine_id", "leave_running", "engine_reschedule_grace", "fence", "fence_margin",
        "docker_endpoint", "memory", "etcd_peers", "secret_key_file", "credentials_dir", "fetch_dir", "fetch_limit", "roster_file",
        "upload_limit", "container_engine", "departure_ttl",
    ];

    /// <param name="fileText">The text of fleet.conf; null for none.</param>
    /// <param name="fileName">The file's name, for messages.</param>
    /// <param name="variable">Looks up an environment variable.</param>
    /// <param name="flags">Options from the command line, by their names in the file.</param>
    public static FleetConfig Read(
        string? fileText, string fileName, Func<string, string?> variable, IReadOnlyDictionary<string, string> flags)
    {
        var values = new Dictionary<string, Setting>(StringComparer.Ordinal);
        foreach (var setting in ReadFile(fileText ?? "", fileName))
        {
            values[setting.Option] = setting;
        }

        foreach (var setting in ReadOverrides(variable, flags))
        {
            values[setting.Option] = setting;
        }

        return values.Values.Aggregate(new FleetConfig(), Apply);
    }

    public static string VariableOf(string option) => $"FLEET_{option.ToUpperInvariant()}";

    /// <summary>Returns the flags, and the variables that no flag overrides.</summary>
    internal static IEnumerable<Setting> ReadOverrides(Func<string, string?> variable, IReadOnlyDictionary<string, string> flags)
    {
        foreach (string option in Options)
        {
            if (flags.TryGetValue(option, out string? flag))
            {
                yield return new(option, flag, $"--{option.Replace('_', '-')}");
            }
            else if (variable(VariableOf(option)) is { } text)
            {
                yield return new(option, text, VariableOf(option));
            }
        }
    }

    // The file has no sections. Values may be quoted. Like upstream fleet, fleetd ignores unknown keys.
    internal static IEnumerable<Setting> ReadFile(string text, string fileName)
    {
        int number = 0;
        foreach (string raw in text.Split('\n'))
        {
            number++;
            string line = raw.Trim();
            if (line.Length == 0 || line[0] is '#' or ';' or '[')
            {
                continue;
            }

            int equals = line.IndexOf('=', StringComparison.Ordinal);
            if (equals < 0)
            {
                throw new FleetStartException($"{fileName}:{number}: {GoQuote.Quote(line)} is no option: write name=value, or # before a comment");
            }

            string value = line[(equals + 1)..].Trim();
            bool isQuoted = value.Length >= 2 && value[0] is '"' or '\'' && value[^1] == value[0];
            string option = line[..equals].Trim();
            value = isQuoted ? value[1..^1] : value;
            yield return new(option, value, $"{fileName}:{number}: {option}") { Line = number, IsQuoted = isQuoted };
        }
    }

    private static FleetConfig Apply(FleetConfig config, Setting setting) => setting.Option switch
    {
        "verbosity" => config with { Verbosity = setting.Integer() },
        "etcd_servers" => config with { EtcdServers = [.. setting.List().Select(setting.EtcdAddress)] },
        "etcd_root_socket" => config with { EtcdRootSocket = setting.SocketPath() },
        "etcd_peers" => config with { EtcdPeers = setting.Boolean() },
        "etcd_username" => config with { EtcdUsername = setting.Optional() },
        "etcd_password" => config with { EtcdPassword = setting.Optional() },
        "etcd_keyfile" => config with { EtcdKeyFile = setting.Optional() },
        "etcd_certfile" => config with { EtcdCertFile = setting.Optional() },
        "etcd_cafile" => config with { EtcdCaFile = setting.Optional() },
        "etcd_api" => config with { EtcdApi = ApiVersions.Parse(setting.Value) ?? throw setting.Refuse(ApiVersions.Words) },
        "etcd_key_prefix" => config with { EtcdKeyPrefix = setting.Value },
        "etcd_request_timeout" => config with { EtcdRequestTimeout = setting.Seconds() },
        "engine_reconcile_interval" => config with { EngineReconcileInterval = setting.Seconds() },
        "public_ip" => config with { PublicIp = setting.Optional() },
        "metadata" => config with { Metadata = ParseMetadata(setting.Value) },
        "agent_ttl" => config with { AgentTtl = setting.Duration() },
        "departure_ttl" => setting.Duration() <= FleetConfig.DefaultDepartureTtl
            ? config with { DepartureTtl = setting.Duration() }
            : throw setting.Refuse("a duration of at most 720h"),
        "units_directory" => config with { UnitsDirectory = setting.Value },
        "systemd_user" => config with { SystemdUser = setting.Boolean() },
        "token_limit" => config with { TokenLimit = setting.Integer() is > 0 and <= ushort.MaxValue and int limit ? limit : throw setting.Refuse("a number from 1 to 65535") },
        "disable_engine" => config with { DisableEngine = setting.Boolean() },
        "disable_watches" => config with { DisableWatches = setting.Boolean() },
        "enable_grpc" or "verify_units" => setting.Boolean() ? config with { IgnoredOptions = config.IgnoredOptions.Add(setting.Option) } : config,
        "authorized_keys_file" => config with { IgnoredOptions = config.IgnoredOptions.Add(setting.Option) },
        "socket_group" => config with { SocketGroup = setting.Optional() },
        "advertise_api" => config with { AdvertiseApi = setting.Optional() is { } api ? setting.HttpAddress(api) : null },
        "tls_cert_file" => config with { TlsCertFile = setting.Optional() },
        "tls_key_file" => config with { TlsKeyFile = setting.Optional() },
        "tls_client_ca_file" => config with { TlsClientCaFile = setting.Optional() },
        "engine_reschedule_grace" => config with { EngineRescheduleGrace = setting.Pause() },
        "fence" => config with { Fence = setting.Boolean() },
        "fence_margin" => config with { FenceMargin = setting.Pause() },
        "listen" => config with { Listen = [.. setting.List().Select(setting.ListenAddress)] },
        "metrics_listen" => config with { MetricsListen = setting.MetricsEndpoint() },
        "confd_metrics_file" => config with { ConfdMetricsFile = setting.Optional() },
        "unit_manager" => config with
        {
            UnitManager = setting.Value switch
            {
                "auto" => UnitManagerKind.Auto,
                "systemd" => UnitManagerKind.Systemd,
                "embedded" => UnitManagerKind.Embedded,
                _ => throw setting.Refuse("auto, systemd or embedded"),
            },
        },
        "container_engine" => setting.Value is "" or "docker" or "podman" or "none"
            ? config with { ContainerEngine = setting.Optional() }
            : throw setting.Refuse("docker, podman or none"),
        "docker_endpoint" => config with { DockerEndpoint = setting.UnixSocket() },
        "memory" => config with { Memory = setting.Optional() is { } size ? SizeText.Parse(size) ?? throw setting.Refuse("a size such as 6G") : null },
        "roster_file" => config with { RosterFile = setting.Optional() },
        "secret_key_file" => config with { SecretKeyFile = setting.Optional() },
        "credentials_dir" => config with { CredentialsDirectory = setting.Optional() ?? throw setting.Refuse("a directory") },
        "fetch_dir" => config with { FetchDirectory = setting.Optional() ?? throw setting.Refuse("a directory") },
        "fetch_limit" => config with { FetchLimit = SizeText.Parse(setting.Value) ?? throw setting.Refuse("a size such as 4G") },
        "upload_limit" => config with { UploadLimit = SizeText.Parse(setting.Value) ?? throw setting.Refuse("a size such as 8G") },
        "state_dir" => config with { StateDirectory = setting.Value },
        "machine_id" => config with { MachineId = setting.Optional() },
        "leave_running" => config with { LeaveRunning = setting.Boolean() },
        _ => config with { Ingress = config.Ingress.With(setting) },
    };

    /// <summary>Parses pairs <c>k=v</c>, separated by commas. The last value of a key is used. Pairs without '=' are ignored.</summary>
    public static ImmutableSortedDictionary<string, string> ParseMetadata(string text)
    {
        var metadata = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        foreach (string pair in text.Split(','))
        {
            string[] halves = pair.Split('=', 2);
            if (halves.Length == 2)
            {
                metadata[halves[0].Trim()] = halves[1].Trim();
            }
        }

        return metadata.ToImmutable();
    }

    internal sealed record Setting(string Option, string Value, string Source)
    {
        /// <summary>The number of the line. Zero for a variable or a flag.</summary>
        public int Line { get; init; }

        /// <summary>True if the file has the value in quotes, which <see cref="Value"/> lacks.</summary>
        public bool IsQuoted { get; init; }

        public FleetStartException Refuse(string expected)
        {
            bool hasComment = Line > 0 && !IsQuoted && TypedValue.BeforeComment(Value) is not null;
            string hint = hasComment ? $": {TypedValue.CommentIsValue}" : "";
            return new($"{Source}: {GoQuote.Quote(Value)} is not {expected}{hint}");
        }

        public string? Optional() => Value.Length == 0 ? null : Value;

        public int Integer() => int.TryParse(Value, NumberStyles.Integer, CultureInfo.InvariantCulture, out int number) ? number : throw Refuse("a number");

        public bool Boolean() => GoFlags.ParseBoolean(Value) ?? throw Refuse("true or false");

        public TimeSpan Seconds() =>
            double.TryParse(Value, NumberStyles.Float, CultureInfo.InvariantCulture, out double seconds) && seconds is > 0 and < 1e6
                ? TimeSpan.FromSeconds(seconds)
                : throw Refuse("a number of seconds");

        public TimeSpan Duration() =>
            GoDuration.TryParse(Value, out var duration) && duration >= TimeSpan.FromSeconds(1)
                ? duration
                : throw Refuse("a duration of a second or more, such as 30s");

        public TimeSpan Pause() =>
            GoDuration.TryParse(Value, out var duration) && duration >= TimeSpan.Zero ? duration : throw Refuse("a duration, such as 30s");

        // Accepts ["a","b"] and a,b.
        public IEnumerable<string> List() => Value.Split(',').Select(item => item.Trim(' ', '[', '"', ']')).Where(item => item.Length > 0);

        public Uri HttpAddress(string text) =>
            Uri.TryCreate(text, UriKind.Absolute, out var address) && address.Scheme is "http" or "https"
                ? address
                : throw Refuse("a list of http://host:port");

        public Uri EtcdAddress(string text) => UnixUrl.Is(text) && UnixUrl.Refuse(text) is null ? new Uri(text) : HttpAddress(text);

        public string? SocketPath() =>
            Optional() is not { } path ? null
            : UnixUrl.RefusePath(path) is null ? path
            : throw Refuse("the path of a socket, such as /run/etcd-root/etcd.sock");

        public IPEndPoint? MetricsEndpoint()
        {
            if (Value.Length == 0)
            {
                return null;
            }

            return MetricsAddress.TryParse(Value, out var endpoint, out string? refusal)
                ? endpoint
                : throw new FleetStartException($"{Source}: {refusal}");
        }

        public Uri UnixSocket() =>
            Uri.TryCreate(Value, UriKind.Absolute, out var address) && address.Scheme == "unix" && address.AbsolutePath.Length > 1
                ? address
                : throw Refuse("a socket, such as unix:///var/run/docker.sock");

        public Uri ListenAddress(string text) =>
            Uri.TryCreate(text, UriKind.Absolute, out var address)
            && (address.Scheme is "http" or "https" || (address.Scheme == "unix" && address.AbsolutePath.Length > 1))
                ? ListenOptionsText.TryRead(address, out _) ? address : throw Refuse("a listener with ?readonly=true, for a unix socket mode=0660 and group=NAME, for others insecure=true")
                : throw Refuse("a list of unix:///path, http://host:port and https://host:port");
    }
}
