using System.Security.Cryptography;
using System.Text;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Tests.Applets.Fleetctl;

// fleetctl(1), "SSH". The configurations are written as `ssh -G` prints them. RentedServerTests has the real one.
public sealed class LoginChoiceTests : IDisposable
{
    private const string Web = "user admin\nport 2222\nhostname 192.0.2.7";
    private const string Ed25519 = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB";

    private readonly string _home = Directory.CreateTempSubdirectory("home of ann").FullName;
    private readonly Dictionary<string, string> _configs = new() { ["web1"] = Web };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private LoginChoice Choice => new((host, _, _) => Task.FromResult(new OpenSshConfig(_configs.GetValueOrDefault(host, ""))), _home);

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Theory]
    [InlineData("web1", null, "admin@web1:2222")]
    [InlineData("ann@web1", null, "ann@web1:2222")]
    [InlineData("web1", "ann", "ann@web1:2222")]
    [InlineData("web1:22", null, "admin@web1:22")]
    [InlineData("ann@web1:2200", "bob", "ann@web1:2200")]
    [InlineData("n1", null, "core@n1:22")]
    [InlineData("web1:22", "core", "core@web1:22")]
    public async Task What_is_typed_comes_before_the_configuration(string tunnel, string? user, string login)
    {
        var settings = await Choice.CompleteAsync(new() { Tunnel = tunnel, Username = user }, Cancel);

        Assert.Equal(login, TextOf(settings.Bastion));
    }

    [Theory]
    [InlineData("", "", null, "core@10.0.0.2:22")]
    [InlineData("", "user bob", null, "bob@10.0.0.2:22")]
    [InlineData("web1", "", null, "admin@10.0.0.2:2222")]
    [InlineData("web1", "", 22, "admin@10.0.0.2:22")]
    [InlineData("web1", "user bob", null, "bob@10.0.0.2:22")]
    [InlineData("n1:2200", "", null, "core@10.0.0.2:22")]
    public async Task A_machine_without_an_entry_is_a_twin_of_the_tunnel(string tunnel, string own, int? port, string login)
    {
        _configs["10.0.0.2"] = own;
        var settings = await Choice.CompleteAsync(new() { Tunnel = tunnel }, Cancel);

        var chosen = await Choice.ForMachineAsync(settings, [settings], "10.0.0.2", port, Cancel);

        Assert.Equal(login, TextOf(chosen));
    }

    [Fact]
    public async Task A_machine_that_is_another_host_of_the_tunnel_has_that_login()
    {
        _configs["web2"] = "user ubuntu\nport 2202\nhostname 10.0.0.2";
        var first = await Choice.CompleteAsync(new() { Tunnel = "web1" }, Cancel);
        var second = await Choice.CompleteAsync(new() { Tunnel = "web2" }, Cancel);

        var login = await Choice.ForMachineAsync(first, [first, second], "10.0.0.2", port: null, Cancel);

        Assert.Equal("ubuntu@10.0.0.2:2202", TextOf(login));
    }

    // A changed key is refused in each case.
    [Theory]
    [InlineData("ask", false, "ask")]
    [InlineData("accept-new", false, "accept-new")]
    [InlineData("false", false, "accept-new")]
    [InlineData("false", true, "ask")]
    public async Task The_configuration_may_accept_a_new_key(string configured, bool hasTypedFile, string passed)
    {
        _configs["web1"] += $"\nstricthostkeychecking {configured}";

        var settings = await Choice.CompleteAsync(new() { Tunnel = "web1", HasTypedKnownHosts = hasTypedFile }, Cancel);

        Assert.Contains($"StrictHostKeyChecking={passed}", settings.CommandOnBastion("true"));
    }

    [Theory]
    [InlineData("localforward 8080 [localhost]:80", true)]
    [InlineData("remoteforward 8080 [localhost]:80", true)]
    [InlineData("dynamicforward 1080", true)]
    [InlineData("", false)]
    public async Task The_ports_of_the_configuration_are_not_forwarded(string line, bool isCleared)
    {
        const string Clear = "ClearAllForwardings=yes";
        _configs["web1"] += $"\n{line}";

        var settings = await Choice.CompleteAsync(new() { Tunnel = "web1" }, Cancel);

        Assert.Equal(isCleared, settings.SocketThroughTunnel("/run/fleet.sock").Contains(Clear));
        Assert.DoesNotContain(Clear, settings.PortThroughTunnel(4001, "127.0.0.1:2379"));
    }

    [Fact]
    public async Task A_twin_gets_the_private_key_of_the_tunnel()
    {
        (_configs["web1"], _configs["10.0.0.2"]) = ("identityfile ~/.ssh/web", "identityfile ~/.ssh/id_rsa");
        var settings = await Choice.CompleteAsync(new() { Tunnel = "web1" }, Cancel);

        var login = await Choice.ForMachineAsync(settings, [settings], "10.0.0.2", port: null, Cancel);

        Assert.Equal(["~/.ssh/web"], login.IdentityFiles);
    }

    // Upstream fleetctl requests an ECDSA key. ssh would request an Ed25519 key, and a change of the host's ECDSA key would go unnoticed.
    [Theory]
    [SystemTest]
    [InlineData("", "", true, 1)]
    [InlineData("[192.0.2.7]:2222", "", false, 0)]
    [InlineData("hashed", "", false, 0)]
    [InlineData("web1", "", true, 1)]
    [InlineData("", "hashed", false, 1)]
    [InlineData("", "192.0.2.*", false, 1)]
    [InlineData("", "192.0.2.8", true, 1)]
    public async Task The_client_requests_a_type_of_key_that_it_knows(string inOwn, string inOthers, bool prefersEcdsa, int otherFiles)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/ssh-keygen"), "ssh-keygen is missing: install openssh-client");
        _configs["web1"] += $"\nuserknownhostsfile {Write("ssh", inOthers)} ~/missing";

        var login = (await Choice.CompleteAsync(new() { Tunnel = "web1", KnownHostsFile = Write("own", inOwn) }, Cancel)).Bastion;

        Assert.Equal((prefersEcdsa, otherFiles), (login.PrefersEcdsa, login.OtherKnownHosts.Length));
    }

    [Fact]
    public async Task A_file_that_the_user_names_decides_alone()
    {
        _configs["web1"] += $"\nuserknownhostsfile {Write("ssh", "hashed")}";

        var settings = await Choice.CompleteAsync(new() { Tunnel = "web1", HasTypedKnownHosts = true }, Cancel);

        Assert.Empty(settings.Bastion.OtherKnownHosts);
    }

    private string Write(string file, string name)
    {
        if (name == "hashed")
        {
            byte[] salt = new byte[20];
            byte[] hash = CryptographicOperations.HmacData(HashAlgorithmName.SHA1, salt, Encoding.ASCII.GetBytes("[192.0.2.7]:2222"));
            name = $"|1|{Convert.ToBase64String(salt)}|{Convert.ToBase64String(hash)}";
        }

        File.WriteAllText($"{_home}/{file}", name.Length == 0 ? "" : $"{name} {Ed25519}\n");
        return $"{_home}/{file}";
    }

    private static string TextOf(SshLogin login) => $"{login.User}@{login.Host}:{login.Port}";
}
