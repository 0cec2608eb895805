using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;
using Coreutil.Core.Tls;
using Coreutil.Proxy;
using Coreutil.Supervisor.Exec;

namespace Coreutil.Applets.Proxy;

/// <summary>The process that fleetd starts for an ingress, and for the ports of <c>Connect=</c>.</summary>
internal static class ProxyApplet
{
    /// <summary>The last ID below systemd's dynamic users. Any process of "nobody" could end a proxy that ran as that user.</summary>
    private const uint User = 61183;

    public static Applet Declaration { get; } = new()
    {
        Name = "proxy",
        Summary = "passes requests and connections to the healthy instances of fleet's services",
        ManSection = 8,
        IsHidden = true,
        CreateCommand = CreateCommand,
    };

    private static Command CreateCommand(AppletContext context)
    {
        var name = new Option<string>("--name") { Description = "name by which fleetd knows this process", Required = true };
        var control = new Option<string>("--control") { Description = "socket on which fleetd gives the routes", Required = true };
        var ports = new Option<ushort[]>("--ports")
        {
            Description = "ports for HTTP and for HTTPS",
            Arity = new(2, 2),
            AllowMultipleArgumentsPerToken = true,
        };
        var root = new Command(Declaration.Name, Declaration.Summary) { name, control, ports };
        root.SetAction((parsed, cancel) =>
        {
            WebHandshakes.Prefer();
            var everywhere = Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
            var options = new ProxyOptions(parsed.GetRequiredValue(name), parsed.GetRequiredValue(control))
            {
                Ingress = parsed.GetValue(ports) is [var http, var https] ? (new(everywhere, http), new(everywhere, https)) : null,
                Limits = new() { Descriptors = (long)OpenFiles.Raise().Hard },
                OnOpened = LeaveRoot,
            };
            return RunAsync(context, options, cancel);
        });
        return root;
    }

    private static async Task<int> RunAsync(AppletContext context, ProxyOptions options, CancellationToken cancel)
    {
        try
        {
            await ProxyServer.RunAsync(options, TextWriter.Synchronized(context.Error).WriteLine, context.Time, cancel);
            return ExitCode.Success;
        }
        catch (Exception failure) when (failure is IOException or TimeoutException or UnauthorizedAccessException)
        {
            context.Error.WriteLine($"{ProxyServer.ErrorMark}{failure.Message}");
            return ExitCode.Failure;
        }
    }

    private static void LeaveRoot()
    {
        // .NET looks for certificates in the user's home when it builds a chain, and fails if the user has none.
        Environment.SetEnvironmentVariable("HOME", "/nonexistent");
        if (LibC.GetUser() == 0 && !LibC.TryBecome(User))
        {
            throw new IOException($"cannot become the user {User}: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }
}
