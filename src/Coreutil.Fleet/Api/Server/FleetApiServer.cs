using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Settings;
using Coreutil.Http;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Api.Server;

/// <summary>The listening sockets of the API. They are passed by the service manager, unix sockets, or TCP sockets with or without TLS.</summary>
internal sealed class FleetApiServer : IAsyncDisposable
{
    private const string OfListener = "this listener is read-only";
    private const string OfWorker = "a worker may not change the cluster: run the command on a member";

    private static readonly TimeSpan _rosterTimeout = TimeSpan.FromSeconds(5);
    private static readonly object _readOnly = new();
    private static readonly object _watch = new();
    private readonly HttpServer _server;
    private readonly FleetConfig _config;
    private bool _hasRights;

    private FleetApiServer(HttpServer server, FleetConfig config) => (_server, _config) = (server, config);

    /// <exception cref="FleetStartException">A socket is busy or cannot be created, or the TLS files cannot be used.</exception>
    public static async Task<FleetApiServer> StartAsync(
        FleetConfig config, RequestDelegate answer, ILogger log, CancellationToken cancel, RosterWatch? roster = null)
    {
        Uri[] addresses = AddressesOf(config);
        RefuseOpen(config, addresses, log);
        var tls = ReadTls(config, addresses, roster, log);
        var refused = new RefusedHandshakes((client, reason, untold) => log.TlsClientRefused(client, reason, untold), TimeProvider.System);
        foreach (var address in addresses.Where(address => address.Scheme == "unix"))
        {
            await SocketFile.ClearAsync(address, cancel);
        }

        try
        {
            var server = new FleetApiServer(await HttpServer.StartAsync(Configure, answer, cancel), config);
            server.TrySetRights();
            return server;
        }
        catch (Exception failure) when (failure is IOException or SocketException or UnauthorizedAccessException)
        {
            string where = string.Join(", ", addresses.Select(address => address.OriginalString));
            throw new FleetStartException($"cannot listen on {where}: {failure.Reason()}; choose another address with listen", failure);
        }

        void Configure(KestrelServerOptions kestrel)
        {
            kestrel.RequestHeaderEncodingSelector = name => name == "Host" ? HostHeaderEncoding.Instance : null;

            // With a limit, Kestrel would break the connection, and the client would not see the error response.
            kestrel.Limits.MaxRequestBodySize = null;
            foreach (var socket in PassedSocket.Of(config))
            {
                kestrel.ListenHandle(
                    (ulong)SocketFile.Duplicate(socket.Descriptor),
                    listen => Prepare(listen, socket.IsTls ? tls : null, refused, socket.IsReadOnly, roster));
            }

            foreach (var address in addresses)
            {
                ListenOptionsText.TryRead(address, out var options);
                var ownTls = address.Scheme == "https" ? tls : null;
                Listen(kestrel, address, listen => Prepare(listen, ownTls, refused, options.IsReadOnly, roster));
            }
        }
    }

    /// <summary>True if both configurations need the same sockets. A reload can then keep them.</summary>
    public static bool IsSame(FleetConfig one, FleetConfig other) =>
        AddressesOf(one).SequenceEqual(AddressesOf(other)) && one.ListenDescriptors.SequenceEqual(other.ListenDescriptors)
        && one.SocketGroup == other.SocketGroup
        && (one.TlsCertFile, one.TlsKeyFile, one.TlsClientCaFile) == (other.TlsCertFile, other.TlsKeyFile, other.TlsClientCaFile);

    /// <summary>True if the request arrived at a read-only listener, or comes from a worker.</summary>
    public static bool IsReadOnly(HttpContext http) => WhyReadOnly(http) is not null;

    public static bool IsReadOnlyListener(HttpContext http) => WhyReadOnly(http) == OfListener;

    public static string? WhyReadOnly(HttpContext http) =>
        http.Features.Get<IConnectionItemsFeature>()?.Items.TryGetValue(_readOnly, out object? reason) == true ? (string?)reason : null;

    /// <summary>True if the roster decides on the caller's certificate. For any other one, only this machine's CA file does.</summary>
    public static bool HasMachineKey(HttpContext http) =>
        http.Features.Get<Host>() is not null || http.Features.Get<ShownKey>() is { Authority: null or Roster.AuthorityName };

    /// <summary>Stops at once, even if clients still follow journals.</summary>
    public ValueTask DisposeAsync() => _server.DisposeAsync();

    /// <summary>Ends the connection after this answer, and not at the removal of its machine.</summary>
    public static void KeepForLastAnswer(HttpContext http)
    {
        http.Response.Headers.Connection = "close";
        (http.Features.GetRequiredFeature<IConnectionItemsFeature>().Items[_watch] as IDisposable)?.Dispose();
    }

    /// <summary>Gives the unix sockets their groups and modes, unless they have them. Returns the first failure, or null.</summary>
    public string? TrySetRights()
    {
        string[] failures = _hasRights ? [] : [.. SetRights(_config).OfType<string>()];
        _hasRights = failures.Length == 0;
        return failures.FirstOrDefault();
    }

    private static IEnumerable<string?> SetRights(FleetConfig config)
    {
        foreach (var address in AddressesOf(config).Where(address => address.Scheme == "unix"))
        {
            ListenOptionsText.TryRead(address, out var options);
            var mode = ModeOf(options, config);
            yield return SocketFile.TrySetRights(address.AbsolutePath, options.Group ?? config.SocketGroup, present => mode ?? present);
        }

        foreach (string path in config.SocketGroup is null ? [] : PassedSocket.Of(config).Select(one => one.Path).OfType<string>())
        {
            yield return SocketFile.TrySetRights(path, config.SocketGroup, present => present | SocketFile.ForGroup);
        }
    }

    private static UnixFileMode? ModeOf(ListenOptionsText options, FleetConfig config)
    {
        bool isShared = options.Group is null && config.SocketGroup is not null;
        return options.Mode ?? (isShared ? SocketFile.ForGroup : null);
    }

    private static Uri[] AddressesOf(FleetConfig config) => config.Listen.IsEmpty && config.ListenDescriptors.IsEmpty
        ? [new(FleetConfig.DefaultListen)]
        : [.. config.Listen.Where(address => !PassedSocket.Of(config).Any(socket => socket.Serves(address)))];

    /// <summary>Refuses network addresses without client certificates, because the API can run commands as root on every machine.</summary>
    private static void RefuseOpen(FleetConfig config, Uri[] addresses, ILogger log)
    {
        bool hasCertificates = config.TlsClientCaFile is not null;
        foreach (var address in addresses.Where(address => address.Scheme != "unix" && !(address.Scheme == "https" && hasCertificates)))
        {
            ListenOptionsText.TryRead(address, out var options);
            if (!options.IsReadOnly && !options.IsInsecure)
            {
                throw new FleetStartException(
                    $"listen: everybody who reaches {address.OriginalString} could run commands as root on all machines. Add ?readonly=true, use https with " +
                    "tls_client_ca_file, or add ?insecure=true where only trusted users and machines reach it");
            }
        }

        foreach (var socket in PassedSocket.Of(config).Where(socket => !socket.IsReadOnly && !(socket.IsTls && hasCertificates) && socket.Address is not null))
        {
            log.SocketIsOpen(socket.Name);
        }
    }

    private static TlsFiles? ReadTls(FleetConfig config, Uri[] addresses, RosterWatch? roster, ILogger log)
    {
        bool isWanted = addresses.Any(address => address.Scheme == "https") || PassedSocket.Of(config).Any(socket => socket.IsTls);
        if (!isWanted)
        {
            return null;
        }

        if (config is not { TlsCertFile: { } certificate, TlsKeyFile: { } key })
        {
            throw new FleetStartException("listen: https needs tls_cert_file and tls_key_file");
        }

        try
        {
            var settings = new TlsSettings(certificate, key, config.TlsClientCaFile ?? "", config.TlsClientCaFile is not null);
            return new(settings with { Clients = roster?.Clients }, failure => log.TlsFilesUnusable(failure));
        }
        catch (TlsFilesException failure)
        {
            throw new FleetStartException(failure.Message, failure);
        }
    }

    private static void Prepare(ListenOptions listen, TlsFiles? tls, RefusedHandshakes refused, bool isReadOnly, RosterWatch? roster)
    {
        listen.Protocols = HttpProtocols.Http1;
        if (isReadOnly)
        {
            listen.Use(next => connection =>
            {
                connection.Items[_readOnly] = OfListener;
                return next(connection);
            });
        }

        if (tls is not null)
        {
            listen.UseHttps(new TlsHandshakeCallbackOptions
            {
                OnConnection = async client =>
                {
                    await WaitForRosterAsync(roster, client.CancellationToken);
                    return tls.ForServer(reason => refused.Add(client.Connection.RemoteEndPoint, reason), client.Connection.Features.Set);
                },
            });
        }

        if (roster is not null)
        {
            listen.Use(next => connection => ServeMachineAsync(connection, roster, next));
        }

        listen.Use(next => connection =>
        {
            KeepAlive.EnableForServer(connection.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket);
            connection.Transport = new HttpTransport(connection.Transport);
            return next(connection);
        });
    }

    /// <summary>Holds a handshake back while a fleetd that has just started reads the roster, because it admits nobody before.</summary>
    private static async Task WaitForRosterAsync(RosterWatch? roster, CancellationToken cancel)
    {
        if (roster is { FirstReading.IsCompleted: false })
        {
            await Waiting.AnyAsync(TimeProvider.System, _rosterTimeout, cancel, roster.FirstReading);
        }
    }

    /// <summary>A worker may only read. The connection ends when its machine is removed.</summary>
    private static async Task ServeMachineAsync(ConnectionContext connection, RosterWatch roster, ConnectionDelegate next)
    {
        if (connection.Features.Get<ShownKey>() is not { } key)
        {
            // The store would refuse each change of a worker's own users. An external etcd gives it the rights of its user.
            if (roster.Own is { IsWorker: true, EtcdCredentials: null })
            {
                connection.Items.TryAdd(_readOnly, OfWorker);
            }

            await next(connection);
            return;
        }

        using var watch = roster.Clients.Watch(key, connection.Abort);
        connection.Items[_watch] = watch;
        var present = roster.Current;
        connection.Features.Set(present.Find(key));
        if (present.StandingOf(key) != Standing.Member)
        {
            connection.Items.TryAdd(_readOnly, OfWorker);
        }

        await next(connection);
    }

    private static void Listen(KestrelServerOptions kestrel, Uri address, Action<ListenOptions> prepare)
    {
        if (address.Scheme == "unix")
        {
            kestrel.ListenUnixSocket(address.AbsolutePath, prepare);
        }
        else if (address.Host == "localhost")
        {
            kestrel.ListenLocalhost(address.Port, prepare);
        }
        else if (IPAddress.TryParse(address.Host.Trim('[', ']'), out var ip))
        {
            kestrel.Listen(ip, address.Port, prepare);
        }
        else
        {
            throw new FleetStartException($"cannot listen on {address.OriginalString}: write the host as an IP address, 0.0.0.0 for every one");
        }
    }
}
