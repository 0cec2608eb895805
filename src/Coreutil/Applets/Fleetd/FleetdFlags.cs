using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Fleet.Settings;

namespace Coreutil.Applets.Fleetd;

/// <summary>
/// The flags <c>-config</c> and <c>-version</c> of upstream fleetd. As an addition of coreutil, every option of fleet.conf is also a flag, with dashes instead
/// of underscores.
/// </summary>
internal sealed class FleetdFlags
{
    private readonly Option<string?> _config = new("--config") { Description = "Path to config file. Fleet will look for a config at /etc/fleet/fleet.conf by default." };
    private readonly Option<bool> _version = new("--version") { Description = "Print the version and exit" };

    private readonly ImmutableArray<(string Name, Option<string?> Flag)> _options =
    [
        .. FleetConfigReader.Options.Select(name => (
            name, new Option<string?>($"--{name.Replace('_', '-')}") { Description = Describe(name) is { } text ? $"{text} [FLEET_{name.ToUpperInvariant()}]" : null })),
    ];

    public void AddTo(Command root)
    {
        // Remove the framework's --version, which would print coreutil's version instead of fleet's.
        root.Options.Remove(root.Options.OfType<VersionOption>().Single());
        root.Options.Add(_config);
        root.Options.Add(_version);
        foreach (var (_, flag) in _options)
        {
            root.Options.Add(flag);
        }
    }

    public FleetdRequest Read(ParseResult parsed) => new(
        parsed.GetValue(_config),
        parsed.GetValue(_version),
        _options.Where(option => parsed.GetValue(option.Flag) is not null)
            .ToImmutableDictionary(option => option.Name, option => parsed.GetValue(option.Flag)!));

    /// <summary>The meaning of an option. Null if it has no effect.</summary>
    private static string? Describe(string name) => name switch
    {
        "verbosity" => "A number above 0 logs debug messages (default: 0)",
        "etcd_servers" => "The addresses of etcd (default: http://127.0.0.1:2379,http://127.0.0.1:4001)",
        "etcd_root_socket" => "The path of the socket for root of this machine's etcd",
        "etcd_peers" => "Use the other members at their peer URLs while this machine's etcd fails (default: false)",
        "etcd_username" => "The user for etcd",
        "etcd_password" => "The password for etcd. Other users can read a flag, so prefer the file",
        "etcd_keyfile" => "The private key of the certificate for etcd",
        "etcd_certfile" => "The certificate for etcd",
        "etcd_cafile" => "The CA of etcd's certificate (default: those of the system)",
        "etcd_api" => "The API of etcd that holds the registry: auto, v2 or v3 (default: auto)",
        "etcd_key_prefix" => "The place of the registry in etcd (default: /_coreos.com/fleet/)",
        "etcd_request_timeout" => "The timeout for a request to etcd, in seconds (default: 1)",
        "engine_reconcile_interval" => "The time between two regular passes of the engine, in seconds (default: 2)",
        "public_ip" => "The address of this machine for the cluster (default: that of the interface with the default route)",
        "metadata" => "Properties of this machine that units can ask for, such as region=us,disk=ssd",
        "agent_ttl" => "The time after which a silent machine counts as gone (default: 30s)",
        "departure_ttl" => "How long fleetctl logs finds the machines that a unit has left (default: 720h)",
        "units_directory" => "The directory for unit files (default: /run/fleet/units/, or the state directory of unitd)",
        "systemd_user" => "Use the systemd of the user's session (default: false)",
        "token_limit" => "The number of entries in one page of the API (default: 100)",
        "disable_engine" => "Never take the engine's lease (default: false)",
        "disable_watches" => "List the registry regularly, and do not watch it (default: false)",
        "listen" => "The addresses of the API, separated by commas (default: unix:///var/run/fleet.sock)",
        "socket_group" => "The group that may use the unix sockets of the API, and thereby is root on all machines",
        "advertise_api" => "The address of this API for other machines (default: the first TCP address of listen)",
        "tls_cert_file" => "The certificate of the API for https",
        "tls_key_file" => "The private key of the certificate for https",
        "tls_client_ca_file" => "The CA that the certificates of clients must come from",
        "metrics_listen" => "The ADDRESS:PORT that serves only /metrics, for all daemons of this machine",
        "confd_metrics_file" => "The -metrics-file of this machine's confd, which metrics_listen serves too",
        "unit_manager" => "The program that runs units: systemd, embedded or auto (default: auto)",
        "state_dir" => "The directory for files that must survive a restart (default: /var/lib/fleet)",
        "machine_id" => "The ID of this machine in the cluster (default: the text of /etc/machine-id)",
        "leave_running" => "Let the units continue when fleetd ends (default: false)",
        "engine_reschedule_grace" => "The additional time for which units wait for a vanished machine (default: 0s)",
        "fence" => "Stop all units that can move when this machine is cut off from etcd (default: false)",
        "memory" => "The memory that units can reserve with Memory=, such as 6G (default: all memory)",
        "fence_margin" => "The time between the stop of a fenced unit and its kill (default: 10s)",
        "container_engine" => "Runs .container units: docker, podman or none (default: Docker if it runs, else Podman)",
        "docker_endpoint" => "The socket of Docker (default: unix:///var/run/docker.sock)",
        "roster_file" => "The file of coreutil setup with which TLS accepts only the cluster's current machines",
        "secret_key_file" => "The encryption key for secrets, which all machines share (default: /etc/fleet/secret.key)",
        "credentials_dir" => "The directory in memory for the secrets of this machine's units (default: /run/fleet/credentials)",
        "fetch_dir" => "The directory for the downloads of Fetch= (default: /var/cache/fleet)",
        "fetch_limit" => "The size of all downloads together, packed and unpacked (default: 4G)",
        "upload_limit" => "The size of all uploads of Fetch=./PATH that a member keeps (default: 8G)",
        "enable_grpc" or "verify_units" or "authorized_keys_file" => null,
        _ when IngressConfig.Options.FirstOrDefault(option => option.Name == name).Help is [var first, .. var rest] =>
            char.ToUpperInvariant(first) + rest,
        _ => throw new InvalidOperationException($"the option {name} has no description"),
    };
}

internal sealed record FleetdRequest(string? ConfigFile, bool IsVersionAsked, ImmutableDictionary<string, string> Options);
