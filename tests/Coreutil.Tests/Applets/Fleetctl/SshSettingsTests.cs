using Coreutil.Fleetctl.Setup;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Tests.Applets.Fleetctl;

// Converts fleetctl's options to OpenSSH's.
public sealed class SshSettingsTests
{
    private static readonly SshSettings _settings = new() { KnownHostsFile = "/home/me/.fleetctl/known_hosts", TimeoutSeconds = 2.5 };

    [Theory]
    [InlineData("10.0.0.1", "10.0.0.1", null)]
    [InlineData("10.0.0.1:2222", "10.0.0.1", 2222)]
    [InlineData("bastion:22", "bastion", 22)]
    [InlineData("[fe80::1]:2222", "fe80::1", 2222)]
    [InlineData("fe80::1", "fe80::1", null)]
    public void An_address_may_contain_its_port(string address, string host, int? port) =>
        Assert.Equal((host, port), SshSettings.Split(address));

    [Fact]
    public void Strict_checking_prompts_and_saves_keys_in_fleetctls_own_file()
    {
        var login = new SshLogin("core", "10.0.0.1", 2222);
        string words = string.Join(' ', _settings.CommandOn(login, isForwardingAgent: true, isTerminal: false, "uptime -p"));

        Assert.Equal(
            "-l core -o HostKeyAlgorithms=^ecdsa-sha2-nistp256,ecdsa-sha2-nistp384,ecdsa-sha2-nistp521 -o ConnectTimeout=3 -o ForwardAgent=yes -o GlobalKnownHostsFile=/dev/null -o UserKnownHostsFile=/home/me/.fleetctl/known_hosts"
            + " -o StrictHostKeyChecking=ask -o HashKnownHosts=no -o CheckHostIP=no -T -p 2222 -- 10.0.0.1 uptime -p",
            words);
    }

    [Fact]
    public void What_the_configuration_adds_reaches_ssh()
    {
        var login = new SshLogin("admin", "web1", 2222)
        {
            OtherKnownHosts = ["/a b/known"],
            PrefersEcdsa = false,
            IdentityFiles = ["~/.ssh/web"],
            HasRemoteCommand = true,
        };

        string words = string.Join(' ', _settings.CommandOn(login, isForwardingAgent: false, isTerminal: false, "true"));

        Assert.StartsWith("-l admin -i ~/.ssh/web -o RemoteCommand=none -o ConnectTimeout=3 ", words, StringComparison.Ordinal);
        Assert.Contains("UserKnownHostsFile=/home/me/.fleetctl/known_hosts \"/a b/known\" ", words, StringComparison.Ordinal);
    }

    [Fact]
    public void Without_strict_checking_no_key_is_checked_or_saved()
    {
        var settings = _settings with { IsStrict = false };
        string words = string.Join(' ', settings.CommandOn(new("core", "10.0.0.1", 22), isForwardingAgent: false, isTerminal: true, ""));

        Assert.Contains("-o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no", words, StringComparison.Ordinal);
        Assert.EndsWith("-t -p 22 -- 10.0.0.1", words, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("kex_exchange_identification: read: Connection reset by peer", true)]
    [InlineData("Connection closed by 192.0.2.7 port 22", true)]
    [InlineData("ssh: connect to host web1 port 22: Connection timed out", false)]
    public void A_dropped_connection_is_explained_with_the_penalties_of_sshd(string said, bool isNamed)
    {
        var settings = _settings with { Tunnel = "web1" };

        string[] errors = [RootShell.Explain(settings, 255, said), TunnelProcess.Explain(settings, "/run/fleet.sock", 255, said)];

        Assert.All(errors, error => Assert.Equal(isNamed, error.Contains("PerSourcePenalties", StringComparison.Ordinal)));
    }

    [Fact]
    public void A_tunnel_is_a_proxy_with_the_same_options()
    {
        var settings = _settings with { IsStrict = false, Tunnel = "bastion:2200", Username = "me" };
        var words = settings.CommandOn(new("core", "10.0.0.1", 22), false, false, "true");
        string proxy = Assert.Single(words, word => word.StartsWith("ProxyCommand=", StringComparison.Ordinal));

        Assert.StartsWith("ProxyCommand='ssh' '-l' 'me' ", proxy, StringComparison.Ordinal);
        Assert.EndsWith("'-W' '[%h]:%p' '-p' '2200' '--' 'bastion'", proxy, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("n1", "core", "n1", 22)]
    [InlineData("ann@n1:2200", "ann", "n1", 2200)]
    [InlineData("ann@example.org@[fe80::1]:2200", "ann@example.org", "fe80::1", 2200)]
    public void A_tunnel_may_name_its_user(string tunnel, string user, string host, int port)
    {
        string words = string.Join(' ', (_settings with { Tunnel = tunnel }).StreamThroughTunnel("a:1"));

        Assert.StartsWith($"-l {user} ", words, StringComparison.Ordinal);
        Assert.EndsWith($"NumberOfPasswordPrompts=0 -W a:1 -p {port} -- {host}", words, StringComparison.Ordinal);
    }

    [Fact]
    public void A_tunnel_to_the_API_uses_a_forwarded_stream_or_a_remote_fleetctl()
    {
        var settings = _settings with { Tunnel = "bastion" };

        Assert.EndsWith("-W 10.0.0.1:49153 -p 22 -- bastion", string.Join(' ', settings.StreamThroughTunnel("10.0.0.1:49153")), StringComparison.Ordinal);
        const string Forward = "PATH=\"$PATH:/opt/bin\" fleetctl fd-forward /var/run/fleet.sock";
        string arguments = string.Join(' ', settings.SocketThroughTunnel("/var/run/fleet.sock"));
        Assert.EndsWith($"-T -p 22 -- bastion {Forward}", arguments, StringComparison.Ordinal);
    }
}
