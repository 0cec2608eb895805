using System.Collections.Immutable;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Core.Portable;

namespace Coreutil.Fleetctl.Ssh;

/// <summary>ssh cannot be started or cannot connect. The message is one line.</summary>
internal sealed class SshException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>The stderr of ssh.</summary>
    public string Said { private get; init; } = "";

    /// <summary>The host or its jump host has refused the connection, as <c>ufw limit</c> does.</summary>
    public bool IsRefused => Said.Contains("Connection refused", StringComparison.Ordinal) || FindIn(InnerException)?.IsRefused == true;

    /// <summary>Returns the failure of ssh among the causes of an exception, or null.</summary>
    public static SshException? FindIn(Exception? failure) =>
        failure is null ? null : failure as SshException ?? FindIn(failure.InnerException);
}

/// <summary>Runs the system's ssh. If stdin is not a terminal, questions about host keys are answered from stdin, as in upstream fleetctl.</summary>
/// <param name="choices">The settings for each host of the tunnel. Without a tunnel there is one entry too.</param>
internal sealed class SshClient(ImmutableArray<SshSettings> choices, AppletContext context) : IDisposable
{
    /// <summary>The exit code of ssh itself. Commands have other codes.</summary>
    public const int OwnFailure = 255;

    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _cancelTimeout = TimeSpan.FromSeconds(5);
    private DirectoryInfo? _askDirectory;
    private TunnelProcess? _forward;
    private ImmutableArray<string> _forwardArguments = [];
    private int _chosen;

    public ImmutableArray<SshSettings> Choices { get; private set; } = choices;

    /// <summary>The settings of the next connection.</summary>
    public SshSettings Settings => Choices[_chosen];

    private LoginChoice Logins => new(OpenSshConfig.ReadAsync, context.Variable("HOME") ?? "/root");

    public void Choose(int index) => _chosen = index;

    /// <summary>Adds what OpenSSH's configuration says about the hosts of the tunnel. Call it before the first connection.</summary>
    public async Task ReadConfigAsync(CancellationToken cancel) =>
        Choices = [.. await Task.WhenAll(Choices.Select(settings => Logins.CompleteAsync(settings, cancel)))];

    /// <summary>
    /// Runs a command with the streams of this process, and returns its exit code. An empty command opens a shell. Errors of ssh itself have the exit code 255.
    /// </summary>
    /// <param name="port">Null unless the user has typed one.</param>
    public async Task<int> RunAsync(string host, int? port, bool isForwardingAgent, string command, CancellationToken cancel)
    {
        var login = await Logins.ForMachineAsync(Settings, Choices, host, port, cancel);
        using var process = Start(Settings.CommandOn(login, isForwardingAgent, context.IsInputTerminal, command), isPiped: false);
        await process.WaitForExitAsync(cancel);
        return process.ExitCode;
    }

    /// <summary>Starts a command on the host of the tunnel, with pipes for its streams.</summary>
    public Process StartCommand(string command) => Start(Settings.CommandOnBastion(command), isPiped: true);

    /// <summary>Opens a stream through the tunnel. The target is a TCP address (<c>host:port</c>) or the path of a unix socket on the bastion.</summary>
    /// <remarks>If the host stays silent, this stream fails, and only later ones go to the next host. No byte is sent twice.</remarks>
    public Stream Open(string target)
    {
        int used = _chosen;
        var settings = Choices[used];
        bool isSocket = target.StartsWith('/');
        var arguments = isSocket ? settings.SocketThroughTunnel(target) : settings.StreamThroughTunnel(target);
        return new ProcessStream(StartTunnel(settings, arguments, target), PassOver) { SkipsGreeting = isSocket };

        // Several streams can fail on one host, and must not skip the next one.
        void PassOver() => Interlocked.CompareExchange(ref _chosen, (used + 1) % Choices.Length, used);
    }

    /// <summary>Forwards a local port to <paramref name="target"/> until this object is disposed of.</summary>
    /// <exception cref="SshException">ssh ended before the port was open.</exception>
    public async Task<int> ForwardAsync(string target, CancellationToken cancel)
    {
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        probe.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        int port = ((IPEndPoint)probe.LocalEndPoint!).Port;
        probe.Close();
        CloseForward();
        _forwardArguments = Settings.PortThroughTunnel(port, target);
        _forward = StartTunnel(Settings, _forwardArguments, target);
        while (!await LoopbackPort.IsOpenAsync(port, cancel))
        {
            // ssh may have handed the port to a master just now.
            if (_forward.HasEnded && !await LoopbackPort.IsOpenAsync(port, cancel))
            {
                throw await _forward.ReadFailureAsync(cancel);
            }

            await Task.Delay(_poll, context.Time, cancel);
        }

        return port;
    }

    /// <summary>Lets a shared login take no further connections, while its present ones go on. Returns false if there is none.</summary>
    public async Task<bool> RetireSharedLoginAsync(CancellationToken cancel)
    {
        using var request = Start(Settings.RequestToSharedLogin("stop"), isPiped: true);
        await request.WaitForExitAsync(cancel);
        return request.ExitCode == 0;
    }

    public void Dispose()
    {
        CloseForward();
        _askDirectory?.Delete(recursive: true);
    }

    /// <summary>
    /// With ControlMaster the port belongs to the master, which would keep etcd open to all local users after this command.
    /// Without a master, the request to it fails at once and without a login.
    /// </summary>
    private void CloseForward()
    {
        if (_forward is null)
        {
            return;
        }

        _forward.Dispose();
        _forward = null;
        using var request = Start(["-O", "cancel", .. _forwardArguments], isPiped: true);
        if (!request.WaitForExit(_cancelTimeout))
        {
            request.Kill();
        }
    }

    private TunnelProcess StartTunnel(SshSettings settings, ImmutableArray<string> arguments, string target) =>
        new(Start(arguments, isPiped: true), settings, target, context);

    private Process Start(ImmutableArray<string> arguments, bool isPiped)
    {
        var start = new ProcessStartInfo("ssh", arguments)
        {
            RedirectStandardInput = isPiped,
            RedirectStandardOutput = isPiped,
            RedirectStandardError = isPiped,
        };
        if (Settings.IsStrict)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(Settings.KnownHostsFile))!);
        }

        // macOS has no path to the input of another process, so there ssh asks on the terminal itself.
        if (!ClientBuild.IsOn && !context.IsInputTerminal)
        {
            _askDirectory ??= CreateAskDirectory();
            start.Environment["SSH_ASKPASS"] = Path.Combine(_askDirectory.FullName, SshAskApplet.Name);
            start.Environment["SSH_ASKPASS_REQUIRE"] = "force";
            start.Environment[SshAskApplet.InputVariable] = string.Create(CultureInfo.InvariantCulture, $"/proc/{Environment.ProcessId}/fd/0");
        }

        return start.Start(
            missing => new SshException($"cannot start ssh: install OpenSSH's client (openssh-client): {missing.Message}", missing));
    }

    // ssh starts a program without arguments, so create a link whose name selects the applet.
    private DirectoryInfo CreateAskDirectory()
    {
        try
        {
            var directory = Directory.CreateTempSubdirectory("fleetctl-");
            File.CreateSymbolicLink(Path.Combine(directory.FullName, SshAskApplet.Name), context.ExecutablePath);
            return directory;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new SshException($"cannot start ssh without a directory in {Path.GetTempPath()}: create it, or set TMPDIR", failure);
        }
    }
}
