using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Tests.Applets.Fleetctl;

// Converts fleetctl's options to OpenSSH's.
public sealed class SshSettingsTests
{
    private static readonly SshSettings _settings = new() { KnownHostsFile = "/home/me/.fleetctl/known_hosts", TimeoutSeconds = 2.5 };

    [Theory]
    [InlineData("10.0.0.1", "10.0.0.1", 22)]
    [InlineData("10.0.0.1:2222", "10.0.0.1", 2222)]
    [InlineData("bastion:22", "bastion", 22)]
    [InlineData("[fe80::1]:2222", "fe80::1", 2222)]
    [InlineData("fe80::1", "fe80::1", 22)]
    public void An_address_may_contain_its_port(string address, string host, int port) => Assert.Equal((host, port), SshSettings.Split(address));

    [Fact]
    public void Strict_checking_prompts_and_saves_keys_in_fleetctls_own_file()
    {
        string words = string.Join(' ', _settings.CommandOn("10.0.0.1", 2222, isForwardingAgent: true, isTerminal: false, "uptime -p"));

        Assert.Equal(
            "-l core -o HostKeyAlgorithms=^ecdsa-sha2-nistp256,ecdsa-sha2-nistp384,ecdsa-sha2-nistp521 -o ConnectTimeout=3 -o ForwardAgent=yes -o GlobalKnownHostsFile=/dev/null -o UserKnownHostsFile=/home/me/.fleetctl/known_hosts"
            + " -o StrictHostKeyChecking=ask -o HashKnownHosts=no -o CheckHostIP=no -T -p 2222 -- 10.0.0.1 uptime -p",
            words);
    }

    // Upstream fleetctl's client requests an ECDSA key. ssh would request an Ed25519 key, and a change of the host's ECDSA key would go unnoticed.
    [Theory]
    [InlineData("", true)]
    [InlineData("10.0.0.1 ssh-ed25519 AAAA", false)]
    [InlineData("10.0.0.1 ecdsa-sha2-nistp256 AAAA", true)]
    [InlineData("10.0.0.2,10.0.0.1 ssh-rsa AAAA", false)]
    [InlineData("[10.0.0.1]:2222 ssh-ed25519 AAAA", true)]
    public void The_client_requests_the_key_type_that_it_knows_of_a_host(string known, bool isEcdsaAsked)
    {
        var words = (_settings with { KnownHosts = [known] }).CommandOn("10.0.0.1", 22, false, false, "true");

        Assert.Equal(isEcdsaAsked, words.Any(word => word.StartsWith("HostKeyAlgorithms=^ecdsa", StringComparison.Ordinal)));
    }

    [Fact]
    public void Without_strict_checking_no_key_is_checked_or_saved()
    {
        string words = string.Join(' ', (_settings with { IsStrict = false }).CommandOn("10.0.0.1", 22, isForwardingAgent: false, isTerminal: true, ""));

        Assert.Contains("-o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no", words, StringComparison.Ordinal);
        Assert.EndsWith("-t -p 22 -- 10.0.0.1", words, StringComparison.Ordinal);
    }

    [Fact]
    public void A_tunnel_is_a_proxy_with_the_same_options()
    {
        var words = (_settings with { IsStrict = false, Tunnel = "bastion:2200", Username = "me" }).CommandOn("10.0.0.1", 22, false, false, "true");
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
        Assert.EndsWith("-T -p 22 -- bastion fleetctl fd-forward /var/run/fleet.sock", string.Join(' ', settings.SocketThroughTunnel("/var/run/fleet.sock")), StringComparison.Ordinal);
    }
}
