using System.Collections.Immutable;
using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;

namespace Coreutil.Applets.Fleetctl.Ssh;

/// <summary>ssh cannot be started or cannot connect. The message is one line.</summary>
internal sealed class SshException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>Returns the failure of ssh among the causes of an exception, or null.</summary>
    public static SshException? FindIn(Exception? failure) =>
        failure is null ? null : failure as SshException ?? FindIn(failure.InnerException);
}

/// <summary>Runs the system's ssh. If stdin is not a terminal, questions about host keys are answered from stdin, as in upstream fleetctl.</summary>
internal sealed class SshClient(SshSettings settings, AppletContext context) : IDisposable
{
    /// <summary>The exit code of ssh itself. Commands have other codes.</summary>
    public const int OwnFailure = 255;

    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(50);
    private DirectoryInfo? _askDirectory;
    private TunnelProcess? _forward;

    public SshSettings Settings => settings;

    /// <summary>
    /// Runs a command with the streams of this process, and returns its exit code. An empty command opens a shell. Errors of ssh itself have the exit code 255.
    /// </summary>
    public async Task<int> RunAsync(string host, int port, bool isForwardingAgent, string command, CancellationToken cancel)
    {
        using var process = Start(Current.CommandOn(host, port, isForwardingAgent, context.IsInputTerminal, command), isPiped: false);
        await process.WaitForExitAsync(cancel);
        return process.ExitCode;
    }

    /// <summary>Opens a stream through the tunnel. The target is a TCP address (<c>host:port</c>) or the path of a unix socket on the bastion.</summary>
    public Stream Open(string target) => new ProcessStream(StartTunnel(
        target.StartsWith('/') ? Current.SocketThroughTunnel(target) : Current.StreamThroughTunnel(target), target));

    /// <summary>Forwards a local port to <paramref name="target"/> until this object is disposed of.</summary>
    /// <exception cref="SshException">ssh ended before the port was open.</exception>
    public async Task<int> ForwardAsync(string target, CancellationToken cancel)
    {
        using (var listener = new TcpListener(IPAddress.Loopback, 0))
        {
            listener.Start();
            int port = ((IPEndPoint)listener.LocalEndpoint).Port;
            listener.Stop();
            _forward = StartTunnel(Current.PortThroughTunnel(port, target), target);
            while (!await IsOpenAsync(port, cancel))
            {
                if (_forward.HasEnded)
                {
                    throw await _forward.ReadFailureAsync(cancel);
                }

                await Task.Delay(_poll, context.Time, cancel);
            }

            return port;
        }
    }

    public void Dispose()
    {
        _forward?.Dispose();
        _askDirectory?.Delete(recursive: true);
    }

    /// <summary>The settings with the present content of the known hosts file.</summary>
    private SshSettings Current => settings.IsStrict && File.Exists(settings.KnownHostsFile) ? settings with { KnownHosts = [.. File.ReadLines(settings.KnownHostsFile)] } : settings;

    private TunnelProcess StartTunnel(ImmutableArray<string> arguments, string target) =>
        new(Start(arguments, isPiped: true), settings, target, context);

    private Process Start(ImmutableArray<string> arguments, bool isPiped)
    {
        var start = new ProcessStartInfo("ssh", arguments)
        {
            RedirectStandardInput = isPiped,
            RedirectStandardOutput = isPiped,
            RedirectStandardError = isPiped,
        };
        if (settings.IsStrict)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(settings.KnownHostsFile))!);
        }

        if (!context.IsInputTerminal)
        {
            _askDirectory ??= CreateAskDirectory();
            start.Environment["SSH_ASKPASS"] = Path.Combine(_askDirectory.FullName, SshAskApplet.Name);
            start.Environment["SSH_ASKPASS_REQUIRE"] = "force";
            start.Environment[SshAskApplet.InputVariable] = string.Create(CultureInfo.InvariantCulture, $"/proc/{Environment.ProcessId}/fd/0");
        }

        try
        {
            start.FileName = ProgramPath.Find(start.FileName);
            return Process.Start(start) ?? throw new SshException("ssh did not start");
        }
        catch (Win32Exception missing)
        {
            throw new SshException($"cannot start ssh: install OpenSSH's client (openssh-client): {missing.Message}", missing);
        }
    }

    // ssh starts a program without arguments, so create a link whose name selects the applet.
    private DirectoryInfo CreateAskDirectory()
    {
        var directory = Directory.CreateTempSubdirectory("fleetctl-");
        File.CreateSymbolicLink(Path.Combine(directory.FullName, SshAskApplet.Name), context.ExecutablePath);
        return directory;
    }

    private static async Task<bool> IsOpenAsync(int port, CancellationToken cancel)
    {
        using var probe = new TcpClient();
        try
        {
            await probe.ConnectAsync(IPAddress.Loopback, port, cancel);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
