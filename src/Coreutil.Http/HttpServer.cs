using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Coreutil.Http;

/// <summary>
/// Kestrel with one handler for all requests. The host of ASP.NET Core only puts Kestrel together, and is never started. A started host
/// would catch the signals of the process, and would keep tables for reflection in memory.
/// </summary>
public sealed class HttpServer : IAsyncDisposable
{
    private readonly IHost _host;
    private readonly IServer _kestrel;

    private HttpServer(IHost host) => (_host, _kestrel) = (host, host.Services.GetRequiredService<IServer>());

    /// <param name="configure">Sets the addresses and the limits.</param>
    /// <param name="answer">Answers each request.</param>
    /// <param name="cancel">Cancels the start.</param>
    /// <param name="transport">Opens the sockets. Null: Kestrel does.</param>
    /// <exception cref="IOException">An address is in use.</exception>
    /// <exception cref="System.Net.Sockets.SocketException">An address cannot be used for another reason.</exception>
    public static async Task<HttpServer> StartAsync(
        Action<KestrelServerOptions> configure, RequestDelegate answer, CancellationToken cancel,
        IConnectionListenerFactory? transport = null)
    {
        var host = BuildHost(configure, transport);
        try
        {
            var server = new HttpServer(host);
            await server._kestrel.StartAsync(new HandlerApplication(answer), cancel);
            return server;
        }
        catch
        {
            host.Dispose();
            throw;
        }
    }

    /// <summary>Accepts no new requests, and waits for the open ones until <paramref name="patience"/> is cancelled.</summary>
    public Task StopAsync(CancellationToken patience) => _kestrel.StopAsync(patience);

    /// <summary>Stops at once, even if clients are connected.</summary>
    public async ValueTask DisposeAsync()
    {
        await StopAsync(new CancellationToken(canceled: true));
        _host.Dispose();
    }

    private static IHost BuildHost(Action<KestrelServerOptions> configure, IConnectionListenerFactory? transport)
    {
        // A host needs a directory that exists, although no file is read from it.
        var builder = new HostBuilder().UseContentRoot("/");
        builder.ConfigureSlimWebHost(
            web => web.UseKestrelCore().ConfigureKestrel(kestrel =>
            {
                kestrel.AddServerHeader = false;
                configure(kestrel);
            }),
            options => options.SuppressEnvironmentConfiguration = true);
        if (transport is not null)
        {
            builder.ConfigureServices(services => services.Replace(ServiceDescriptor.Singleton(transport)));
        }

        return builder.Build();
    }
}
