using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Settings;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Sessions;

/// <summary>The connection of a command: the API, and ssh for functions that upstream fleetd does not have.</summary>
internal sealed record FleetctlConnection(IFleetApi Api, SshClient Ssh)
{
    /// <exception cref="FleetApiException">The connection leads to etcd.</exception>
    public IInspectionApi DemandInspection() =>
        Api as IInspectionApi ?? throw new FleetApiException("only fleetd can look into units: leave out --driver=etcd");
}

/// <summary>The global options and the connection to the API. A flag has priority over its FLEETCTL_ variable.</summary>
internal sealed class FleetctlSession
{
    public const string DefaultEndpoint = "unix:///var/run/fleet.sock";
    private const string EtcdEndpoints = "http://127.0.0.1:2379,http://127.0.0.1:4001";
    private readonly Option<string> _endpoint;
    private readonly Option<string> _driver;
    private readonly Option<string> _etcdApi;
    private readonly Option<string> _tunnel;
    private readonly Option<string> _prefix;
    private readonly Option<string> _caFile;
    private readonly Option<string> _certFile;
    private readonly Option<string> _keyFile;
    private readonly Option<string> _knownHosts;
    private readonly Option<string> _username;
    private readonly Option<double> _requestTimeout;
    private readonly Option<double> _sshTimeout;
    private readonly Option<bool> _isStrict;
    private readonly Option<bool> _isApi;

    public FleetctlSession(AppletContext context)
    {
        Context = PlainWriter.Guard(context);
        Options =
        [
            _endpoint = Text("--endpoint", "Location of the fleet API if --driver=API. Alternatively, if --driver=etcd, location of the etcd API.", DefaultEndpoint),
            _driver = Text("--driver", "Adapter used to execute fleetctl commands. Options include \"API\" and \"etcd\".", "API"),
            _etcdApi = Text("--etcd-api", "The API of etcd that holds the registry if --driver=etcd: auto, v2 or v3", "auto"),
            _tunnel = Text("--tunnel", "Reach fleet and etcd by SSH through the first of [USER@]HOST[:PORT],... that answers.", ""),
            _prefix = Text("--etcd-key-prefix", "Keyspace for fleet data in etcd (development use only!)", "/_coreos.com/fleet/"),
            _caFile = Text("--ca-file", "Location of TLS CA file used to secure communication with the fleet API or etcd", ""),
            _certFile = Text("--cert-file", "Location of TLS cert file used to secure communication with the fleet API or etcd", ""),
            _keyFile = Text("--key-file", "Location of TLS key file used to secure communication with the fleet API or etcd", ""),
            _knownHosts = Text("--known-hosts-file", "File used to store remote machine fingerprints. Ignored if strict host key checking is disabled.", "~/.fleetctl/known_hosts"),
            _username = Text("--ssh-username", "Username to use when connecting to a machine.", SshSettings.DefaultUser),
            _requestTimeout = Number("--request-timeout", "Amount of time in seconds to allow a single request before considering it failed.", 3),
            _sshTimeout = Number("--ssh-timeout", "Amount of time in seconds to allow for SSH connection initialization before failing.", 10),
            _isStrict = Flag("--strict-host-key-checking", "Verify host keys presented by remote machines before initiating SSH connections.", true),
            _isApi = Flag("--experimental-api", description: null, true),
            Text("--etcd-cafile", description: null, ""),
            Text("--etcd-certfile", description: null, ""),
            Text("--etcd-keyfile", description: null, ""),
            Flag("--debug", "Print out more debug information to stderr", false),
        ];
        _driver.CompletionSources.Add("API", "etcd");
    }

    public AppletContext Context { get; }

    public IReadOnlyList<Option> Options { get; }

    /// <summary>The API of a simulated cluster. Null: connect as the options say.</summary>
    public IFleetApi? Api { get; init; }

    /// <summary>Runs a command that needs only the API.</summary>
    public Task<int> RunAsync(ParseResult parsed, Func<IFleetApi, Task<int>> run, Func<string, string> describe, CancellationToken cancel) =>
        RunConnectedAsync(parsed, connection => run(connection.Api), describe, cancel);

    /// <summary>Runs a command. Errors become the message of upstream fleetctl and exit code 1.</summary>
    /// <param name="parsed">The command line.</param>
    /// <param name="run">The command.</param>
    /// <param name="describe">Creates the message for an error of the API.</param>
    /// <param name="cancel">Cancels the command.</param>
    public async Task<int> RunConnectedAsync(ParseResult parsed, Func<FleetctlConnection, Task<int>> run, Func<string, string> describe, CancellationToken cancel)
    {
        cancel.ThrowIfCancellationRequested();
        string[] hosts = parsed.GetRequiredValue(_tunnel).Split(',', StringSplitOptions.TrimEntries);
        using var ssh = new SshClient(ReadSsh(parsed, hosts), Context);
        IFleetApi api;
        try
        {
            api = Api ?? await ConnectAsync(parsed, ssh, cancel);
        }
        catch (Exception refused) when (refused is FleetApiException or SshException)
        {
            await Context.Error.WriteLineAsync($"Unable to initialize client: {refused.Message}".AsMemory(), cancel);
            return ExitCode.Failure;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            return ExitCode.Interrupted;
        }

        if (api is IGuardedApi guarded)
        {
            guarded.BeforeChange = new ReleaseGuard(guarded).DemandAsync;
        }

        using (api as IDisposable)
        {
            try
            {
                await WarnOfAgeAsync(api, cancel);
                Context.Progress?.Reword = new HostNames(api, cancel).Insert;
                return await run(new(api, ssh));
            }
            catch (FleetApiException failure) when (SshException.FindIn(failure) is { } cause)
            {
                // The command's own text would blame etcd or fleetd.
                await Context.Error.WriteLineAsync($"Unable to initialize client: {cause.Message}".AsMemory(), cancel);
                return ExitCode.Failure;
            }
            catch (FleetApiException failure)
            {
                string advice = failure.Advice is null ? "" : $"\n{failure.Advice}";
                await Context.Error.WriteLineAsync($"{describe(failure.Message)}{advice}".AsMemory(), cancel);
                return ExitCode.Failure;
            }
            catch (SshException failure)
            {
                await Context.Error.WriteLineAsync($"Unable to SSH to remote host: {failure.Message}".AsMemory(), cancel);
                return ExitCode.Failure;
            }
            catch (OperationCanceledException) when (cancel.IsCancellationRequested)
            {
                // Do not report success. The shell would continue with the command after &&.
                return ExitCode.Interrupted;
            }
        }
    }

    private async Task<IFleetApi> ConnectAsync(ParseResult parsed, SshClient ssh, CancellationToken cancel)
    {
        string tunnel = parsed.GetRequiredValue(_tunnel);
        if (tunnel.Length > 0 && ssh.Choices.Any(choice => choice.Bastion.Host.Length == 0))
        {
            throw new FleetApiException($"--tunnel {tunnel} names no host: write [USER@]HOST[:PORT]");
        }

        await ssh.ReadConfigAsync(cancel);
        var hosts = new TunnelChoice(ssh, Context, parsed.GetRequiredValue(_requestTimeout));
        return await hosts.ConnectAsync(() => ConnectDriverAsync(parsed, ssh, cancel), cancel);
    }

    private async Task<IFleetApi> ConnectDriverAsync(ParseResult parsed, SshClient ssh, CancellationToken cancel)
    {
        string driver = parsed.GetRequiredValue(_driver);
        string endpoint = parsed.GetRequiredValue(_endpoint);
        if (!parsed.GetRequiredValue(_isApi) && endpoint == DefaultEndpoint)
        {
            (driver, endpoint) = ("etcd", EtcdEndpoints);
        }

        return driver switch
        {
            "API" => await ConnectApiAsync(parsed, endpoint.Split(','), ssh, cancel),
            "etcd" => await ConnectEtcdAsync(parsed, endpoint == DefaultEndpoint ? EtcdEndpoints : endpoint, ssh, cancel),
            _ => throw new FleetApiException($"unrecognized driver \"{driver}\""),
        };
    }

    private async Task<FleetApiClient> ConnectApiAsync(ParseResult parsed, string[] endpoints, SshClient ssh, CancellationToken cancel)
    {
        string endpoint = endpoints[0].Trim();
        if (endpoints.Length > 1)
        {
            await Context.Error.WriteLineAsync($"WARNING: multiple endpoints provided but only the first ({endpoint}) is used".AsMemory(), cancel);
        }

        if (!endpoint.Contains("://", StringComparison.Ordinal))
        {
            throw new FleetApiException($"URL scheme undefined: write unix:///path or http://host:port in place of {endpoint}");
        }

        if (!Uri.TryCreate(endpoint, UriKind.Absolute, out var address) || address.Scheme is not ("unix" or "file" or "http" or "https"))
        {
            throw new FleetApiException($"unable to connect to {endpoint}");
        }

        if (address.Scheme is "unix" or "file" && address.Host.Length > 0)
        {
            throw new FleetApiException($"unable to connect to host \"{address.Host}\" with scheme \"{address.Scheme}\"");
        }

        return new(address, new()
        {
            CaFile = FileOf(parsed, _caFile),
            CertFile = FileOf(parsed, _certFile),
            KeyFile = FileOf(parsed, _keyFile),
            Open = ssh.Settings.Tunnel.Length > 0 ? ssh.Open : null,
        });
    }

    private async Task<RegistryApi> ConnectEtcdAsync(ParseResult parsed, string endpoints, SshClient ssh, CancellationToken cancel)
    {
        var servers = endpoints.Split(',').Select(text => Uri.TryCreate(text.Trim(), UriKind.Absolute, out var address) && address.Scheme is "http" or "https"
            ? address
            : throw new FleetApiException($"--endpoint {text} is no http://host:port of etcd")).ToList();
        // Like Go's HTTP client, accept http://user:password@host:port.
        string[] login = servers[0].UserInfo.Split(':', 2);
        servers = [.. servers.Select(server => server.UserInfo.Length > 0 ? new UriBuilder(server) { UserName = "", Password = "" }.Uri : server)];
        if (ssh.Settings.Tunnel.Length > 0)
        {
            if (servers[0].Scheme == "https")
            {
                throw new FleetApiException("--tunnel cannot be used with https of etcd: its certificate is not valid for this end of the tunnel; use the fleet API");
            }

            int port = await ssh.ForwardAsync(servers[0].Authority, cancel);
            servers = [new UriBuilder("http", "127.0.0.1", port).Uri];
        }

        return new(
            new()
            {
                Endpoints = [.. servers],
                EndpointTimeout = TimeSpan.FromSeconds(parsed.GetRequiredValue(_requestTimeout)),
                Username = login[0].Length > 0 ? Uri.UnescapeDataString(login[0]) : null,
                Password = Uri.UnescapeDataString(login.ElementAtOrDefault(1) ?? ""),
                CaFile = FileOf(parsed, _caFile),
                CertFile = FileOf(parsed, _certFile),
                KeyFile = FileOf(parsed, _keyFile),
            },
            ApiVersions.Parse(parsed.GetRequiredValue(_etcdApi)) ?? throw new FleetApiException($"--etcd-api must be {ApiVersions.Words}"),
            parsed.GetRequiredValue(_prefix));
    }

    /// <summary>Warns if fleetctl is older than fleetd. With --driver=etcd, no API checks its writes, and newer machines may need other data.</summary>
    private async Task WarnOfAgeAsync(IFleetApi api, CancellationToken cancel)
    {
        if (api is RegistryApi registry && await registry.FindNewestVersionAsync(cancel) is { } newest && newest > Version.Parse(FleetVersion.Current))
        {
            string line = new('#', 68);
            Context.Error.WriteLine(
                $"{line}\nWARNING: fleetctl ({FleetVersion.Current}) is older than the newest registered\nmachine's fleet ({newest}); what it writes directly to etcd may not fit there.\nUse the fleetctl of that version, or --driver=API.\n{line}");
        }
    }

    /// <summary>A host without a user has that of the first one.</summary>
    public ImmutableArray<SshSettings> ReadSsh(ParseResult parsed, string[] hosts)
    {
        var first = ReadSsh(parsed, hosts[0]) with { HasAlternative = hosts.Length > 1 };
        return [.. hosts.Select(host => first with { Tunnel = host })];
    }

    private SshSettings ReadSsh(ParseResult parsed, string tunnel)
    {
        string file = parsed.GetRequiredValue(_knownHosts);
        return new()
        {
            Username = IsTyped(parsed, _username) ? parsed.GetRequiredValue(_username) : SshSettings.UserOf(tunnel),
            CanAskPassword = Context.IsInputTerminal,
            TimeoutSeconds = parsed.GetRequiredValue(_sshTimeout),
            KnownHostsFile = file.StartsWith("~/", StringComparison.Ordinal) ? Path.Combine(Context.Variable("HOME") ?? "/root", file[2..]) : file,
            HasTypedKnownHosts = IsTyped(parsed, _knownHosts),
            IsStrict = parsed.GetRequiredValue(_isStrict),
            Tunnel = tunnel,
        };
    }

    private bool IsTyped(ParseResult parsed, Option option) =>
        parsed.GetResult(option) is { Implicit: false } || Variable(option.Name) is not null;

    private static string? FileOf(ParseResult parsed, Option<string> option) => parsed.GetRequiredValue(option) is { Length: > 0 } file ? file : null;

    private Option<string> Text(string name, string? description, string otherwise) =>
        new(name) { Description = description, DefaultValueFactory = _ => Variable(name) ?? otherwise };

    private Option<double> Number(string name, string? description, double otherwise) => new(name)
    {
        Description = description,
        DefaultValueFactory = _ => double.TryParse(Variable(name), CultureInfo.InvariantCulture, out double value) ? value : otherwise,
    };

    private Option<bool> Flag(string name, string? description, bool otherwise) => new(name)
    {
        Description = description,
        DefaultValueFactory = _ => Core.CommandLine.GoFlags.ParseBoolean(Variable(name) ?? "") ?? otherwise,
    };

    private string? Variable(string flag) => Context.Variable($"FLEETCTL_{flag.TrimStart('-').Replace('-', '_').ToUpperInvariant()}");
}
