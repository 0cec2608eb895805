using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.CommandLine;

namespace Coreutil.Fleetctl.Ssh;

/// <summary>Converts fleetctl's ssh options to those of OpenSSH. Upstream fleetctl has its own ssh client, while coreutil uses that of the system.</summary>
internal sealed record SshSettings
{
    public const int DefaultPort = 22;

    public string Username { get; init; } = "core";

    public double TimeoutSeconds { get; init; } = 10;

    public string KnownHostsFile { get; init; } = "";

    /// <summary>The lines of the known hosts file.</summary>
    public ImmutableArray<string> KnownHosts { get; init; } = [];

    public bool IsStrict { get; init; } = true;

    /// <summary>A bastion as <c>[user@]host[:port]</c>, through which all connections go. Empty: none.</summary>
    public string Tunnel { get; init; } = "";

    /// <summary>True if another host can replace this one. ssh then gives up a connection that is silent for 15 seconds.</summary>
    public bool HasAlternative { get; init; }

    /// <summary>False if nobody can type a password, because stdin is no terminal.</summary>
    public bool CanAskPassword { get; init; }

    /// <summary>The user may contain an @ too, as with ssh.</summary>
    public (string User, string Host, int Port) Bastion
    {
        get
        {
            var (host, port) = Split(Tunnel[(Tunnel.LastIndexOf('@') + 1)..]);
            return (UserOf(Tunnel) ?? Username, host, port);
        }
    }

    /// <summary>Returns the user that a tunnel names, or null.</summary>
    public static string? UserOf(string tunnel) => tunnel.LastIndexOf('@') is > 0 and int end ? tunnel[..end] : null;

    /// <summary>Splits an address. The default port is <paramref name="port"/>. An IPv6 address with a port must be in brackets.</summary>
    public static (string Host, int Port) Split(string address, int port = DefaultPort)
    {
        int colon = address.LastIndexOf(':');
        bool hasPort = colon > 0 && (address[colon - 1] == ']' || address.IndexOf(':', StringComparison.Ordinal) == colon);
        return hasPort && int.TryParse(address[(colon + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out int own)
            ? (address[..colon].Trim('[', ']'), own)
            : (address.Trim('[', ']'), port);
    }

    /// <summary>Returns the ssh arguments for a command on a host, through the tunnel if there is one. An empty command opens a shell.</summary>
    public ImmutableArray<string> CommandOn(string host, int port, bool isForwardingAgent, bool isTerminal, string command)
    {
        var words = ImmutableArray.CreateBuilder<string>();
        words.AddRange(Options(Username, host, port, isForwardingAgent));
        if (Tunnel.Length > 0)
        {
            // ssh replaces the tokens such as %h in the proxy command, and then runs it in a shell.
            var options = BastionOptions().Select(WithoutTokens);
            string[] jump = ["ssh", .. options, .. To(WithoutTokens(Bastion.Host), Bastion.Port, ["-W", "[%h]:%p"])];
            words.AddRange("-o", $"ProxyCommand={string.Join(' ', jump.Select(ShellWord.Quote))}");
        }

        words.AddRange(To(host, port, [isTerminal ? "-t" : "-T"]));
        if (command.Length > 0)
        {
            words.Add(command);
        }

        return words.ToImmutable();
    }

    /// <summary>Returns the ssh arguments for a command in a login of its own, because a shared one keeps the user's old groups.</summary>
    public ImmutableArray<string> CommandOnBastion(string command) =>
        ToBastion(["-T", "-o", "ControlPath=none", "-o", "ServerAliveInterval=5"]).Add(command);

    /// <summary>Returns the ssh arguments for a stream from the bastion to a TCP address (<c>host:port</c>).</summary>
    public ImmutableArray<string> StreamThroughTunnel(string target) => ToBastion(["-W", target]);

    /// <summary>Returns the ssh arguments for a stream to a unix socket of the bastion. There, fleetctl connects the stream to the socket.</summary>
    public ImmutableArray<string> SocketThroughTunnel(string path) =>
        ToBastion(["-T"]).Add($"fleetctl fd-forward {ShellWord.QuoteIfNeeded(path)}");

    /// <summary>Returns the ssh arguments for a local port that the bastion forwards to a TCP address.</summary>
    public ImmutableArray<string> PortThroughTunnel(int localPort, string target)
    {
        string forward = string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{localPort}:{target}");
        return ToBastion(["-N", "-o", "ExitOnForwardFailure=yes", "-L", forward]);
    }

    private static string[] To(string host, int port, string[] options) => [.. options, "-p", port.ToString(CultureInfo.InvariantCulture), "--", host];

    private ImmutableArray<string> ToBastion(string[] options) => [.. BastionOptions(), .. To(Bastion.Host, Bastion.Port, options)];

    /// <summary>Without a terminal ssh would send empty passwords, and a server may lock out an address that fails repeatedly.</summary>
    private string[] BastionOptions() =>
    [
        .. Options(Bastion.User, Bastion.Host, Bastion.Port, isForwardingAgent: false),
        "-o", $"NumberOfPasswordPrompts={(CanAskPassword ? "1" : "0")}",
        .. HasAlternative ? (string[])["-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3"] : [],
    ];

    private string[] Options(string user, string host, int port, bool isForwardingAgent) =>
    [
        "-l", user,
        .. PrefersEcdsa(host, port) ? (string[])["-o", "HostKeyAlgorithms=^ecdsa-sha2-nistp256,ecdsa-sha2-nistp384,ecdsa-sha2-nistp521"] : [],
        "-o", string.Create(CultureInfo.InvariantCulture, $"ConnectTimeout={Math.Max(1, Math.Ceiling(TimeoutSeconds))}"),
        "-o", $"ForwardAgent={(isForwardingAgent ? "yes" : "no")}",
        "-o", "GlobalKnownHostsFile=/dev/null",
        .. IsStrict
            ? (string[])["-o", KnownHostsOption(), "-o", "StrictHostKeyChecking=ask", "-o", "HashKnownHosts=no", "-o", "CheckHostIP=no"]
            : ["-o", "UserKnownHostsFile=/dev/null", "-o", "StrictHostKeyChecking=no", "-o", "LogLevel=ERROR"],
    ];

    /// <summary>Upstream fleetctl asks for an ECDSA key first. If the known hosts file has only keys of other types for this host, accept these.</summary>
    private bool PrefersEcdsa(string host, int port)
    {
        string name = port == DefaultPort ? host : string.Create(CultureInfo.InvariantCulture, $"[{host}]:{port}");
        string[] types = [.. KnownHosts.Select(line => line.Split(' ')).Where(words => words.Length > 1 && words[0].Split(',').Contains(name)).Select(words => words[1])];
        return types.Length == 0 || types.Any(type => type.StartsWith("ecdsa", StringComparison.Ordinal));
    }

    /// <summary>ssh divides the value into several files at blanks, and reads quotes and backslashes (ssh_config(5)).</summary>
    private string KnownHostsOption()
    {
        string file = WithoutTokens(KnownHostsFile);
        string escaped = file.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal);
        return file.AsSpan().ContainsAny(" \t\"'\\#") ? $"UserKnownHostsFile=\"{escaped}\"" : $"UserKnownHostsFile={file}";
    }

    private static string WithoutTokens(string text) => text.Replace("%", "%%", StringComparison.Ordinal);
}
