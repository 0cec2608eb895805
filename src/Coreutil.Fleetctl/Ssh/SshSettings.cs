using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.CommandLine;

namespace Coreutil.Fleetctl.Ssh;

/// <summary>Converts fleetctl's ssh options to those of OpenSSH. Upstream fleetctl has its own ssh client, while coreutil uses that of the system.</summary>
internal sealed record SshSettings
{
    public const int DefaultPort = 22;
    public const string DefaultUser = "core";

    /// <summary>Upstream fleetctl records a host by its plain name alone.</summary>
    private static readonly string[] _plainNames = ["HashKnownHosts=no", "CheckHostIP=no"];

    /// <summary>The user that was typed for all hosts, or null.</summary>
    public string? Username { get; init; }

    public double TimeoutSeconds { get; init; } = 10;

    /// <summary>The file in which ssh records new host keys.</summary>
    public string KnownHostsFile { get; init; } = "";

    public bool HasTypedKnownHosts { get; init; }

    public bool IsStrict { get; init; } = true;

    /// <summary>A bastion as <c>[user@]host[:port]</c>, through which all connections go. Empty: none.</summary>
    public string Tunnel { get; init; } = "";

    /// <summary>True if another host can replace this one. ssh then gives up a connection that is silent for 15 seconds.</summary>
    public bool HasAlternative { get; init; }

    /// <summary>False if nobody can type a password, because stdin is no terminal.</summary>
    public bool CanAskPassword { get; init; }

    /// <summary>The login on the host of the tunnel. Until <see cref="LoginChoice"/> has set it, it has only what was typed.</summary>
    public SshLogin Bastion
    {
        get => field ?? new(TypedUser ?? DefaultUser, TypedAddress.Host, TypedPort ?? DefaultPort);
        init;
    }

    public string? TypedUser => UserOf(Tunnel) ?? Username;

    public int? TypedPort => TypedAddress.Port;

    /// <summary>The user may contain an @ too, as with ssh.</summary>
    private (string Host, int? Port) TypedAddress => Split(Tunnel[(Tunnel.LastIndexOf('@') + 1)..]);

    /// <summary>Returns the user that a tunnel names, or null.</summary>
    public static string? UserOf(string tunnel) => tunnel.LastIndexOf('@') is > 0 and int end ? tunnel[..end] : null;

    /// <summary>Splits an address, which need not have a port. An IPv6 address with a port must be in brackets.</summary>
    public static (string Host, int? Port) Split(string address)
    {
        int colon = address.LastIndexOf(':');
        bool hasPort = colon > 0 && (address[colon - 1] == ']' || address.IndexOf(':', StringComparison.Ordinal) == colon);
        return hasPort && int.TryParse(address[(colon + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out int port)
            ? (address[..colon].Trim('[', ']'), port)
            : (address.Trim('[', ']'), null);
    }

    /// <summary>Returns the ssh arguments for a command on a host, through the tunnel if there is one. An empty command opens a shell.</summary>
    public ImmutableArray<string> CommandOn(SshLogin login, bool isForwardingAgent, bool isTerminal, string command)
    {
        var words = ImmutableArray.CreateBuilder<string>();
        words.AddRange(Options(login, isForwardingAgent));
        if (Tunnel.Length > 0)
        {
            // ssh replaces the tokens such as %h in the proxy command, and then runs it in a shell.
            var options = BastionOptions().Select(WithoutTokens);
            string[] jump = ["ssh", .. options, .. To(WithoutTokens(Bastion.Host), Bastion.Port, ["-W", "[%h]:%p"])];
            words.AddRange("-o", $"ProxyCommand={string.Join(' ', jump.Select(ShellWord.Quote))}");
        }

        words.AddRange(To(login.Host, login.Port, [isTerminal ? "-t" : "-T"]));
        if (command.Length > 0)
        {
            words.Add(command);
        }

        return words.ToImmutable();
    }

    /// <summary>Returns the ssh arguments for a command that may change the user's groups, so it begins no shared login.</summary>
    public ImmutableArray<string> CommandOnBastion(string command) =>
        ToBastion(["-T", "-o", "ControlMaster=no", "-o", "ServerAliveInterval=5"]).Add(command);

    /// <summary>Returns the ssh arguments for a request to the master of the bastion's shared login.</summary>
    public ImmutableArray<string> RequestToSharedLogin(string request) => ToBastion(["-O", request]);

    /// <summary>Returns the ssh arguments for a stream from the bastion to a TCP address (<c>host:port</c>).</summary>
    public ImmutableArray<string> StreamThroughTunnel(string target) => ToBastion(["-W", target]);

    /// <summary>Returns the ssh arguments for a stream to a unix socket of the bastion. There, fleetctl connects the stream to the socket.</summary>
    /// <remarks>Beside a read-only /usr, fleetctl is in /opt/bin, which the PATH of such a login lacks.</remarks>
    public ImmutableArray<string> SocketThroughTunnel(string path) =>
        ToBastion(["-T"]).Add($"PATH=\"$PATH:/opt/bin\" fleetctl fd-forward {ShellWord.QuoteIfNeeded(path)}");

    /// <summary>Returns the ssh arguments for a local port that the bastion forwards to a TCP address.</summary>
    public ImmutableArray<string> PortThroughTunnel(int localPort, string target)
    {
        string forward = string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{localPort}:{target}");

        // ClearAllForwardings would clear this one too.
        var forwarding = this with { Bastion = Bastion with { HasForwardings = false } };
        return forwarding.ToBastion(["-N", "-o", "ExitOnForwardFailure=yes", "-L", forward]);
    }

    private static string[] To(string host, int port, string[] options) => [.. options, "-p", port.ToString(CultureInfo.InvariantCulture), "--", host];

    private ImmutableArray<string> ToBastion(string[] options) => [.. BastionOptions(), .. To(Bastion.Host, Bastion.Port, options)];

    /// <summary>Without a terminal ssh would send empty passwords, and a server may lock out an address that fails repeatedly.</summary>
    private string[] BastionOptions() =>
    [
        .. Options(Bastion, isForwardingAgent: false),
        "-o", $"NumberOfPasswordPrompts={(CanAskPassword ? "1" : "0")}",
        .. HasAlternative ? (string[])["-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3"] : [],
    ];

    private string[] Options(SshLogin login, bool isForwardingAgent) =>
    [
        "-l", login.User,
        .. login.IdentityFiles.SelectMany(file => (string[])["-i", file]),
        .. login.HasRemoteCommand ? (string[])["-o", "RemoteCommand=none"] : [],
        .. login.HasForwardings ? (string[])["-o", "ClearAllForwardings=yes"] : [],
        .. login.PrefersEcdsa ? (string[])["-o", "HostKeyAlgorithms=^ecdsa-sha2-nistp256,ecdsa-sha2-nistp384,ecdsa-sha2-nistp521"] : [],
        "-o", string.Create(CultureInfo.InvariantCulture, $"ConnectTimeout={Math.Max(1, Math.Ceiling(TimeoutSeconds))}"),
        "-o", $"ForwardAgent={(isForwardingAgent ? "yes" : "no")}",
        "-o", "GlobalKnownHostsFile=/dev/null",
        .. HostKeyOptions(login).SelectMany(option => (string[])["-o", option]),
    ];

    private string[] HostKeyOptions(SshLogin login) => IsStrict
        ? [KnownHostsOption(login), $"StrictHostKeyChecking={(login.AcceptsNewKey ? "accept-new" : "ask")}", .. _plainNames]
        : ["UserKnownHostsFile=/dev/null", "StrictHostKeyChecking=no", "LogLevel=ERROR"];

    /// <summary>ssh records a new key in the first file.</summary>
    private string KnownHostsOption(SshLogin login) =>
        $"UserKnownHostsFile={string.Join(' ', login.OtherKnownHosts.Prepend(KnownHostsFile).Select(QuoteFile))}";

    /// <summary>ssh divides the value into several files at blanks, and reads quotes and backslashes (ssh_config(5)).</summary>
    private static string QuoteFile(string path)
    {
        string file = WithoutTokens(path);
        string escaped = file.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal);
        return file.AsSpan().ContainsAny(" \t\"'\\#") ? $"\"{escaped}\"" : file;
    }

    private static string WithoutTokens(string text) => text.Replace("%", "%%", StringComparison.Ordinal);
}
