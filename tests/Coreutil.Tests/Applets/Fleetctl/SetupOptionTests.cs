using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl.Setup.Options;
using static Coreutil.Tests.Applets.Fleetctl.SketchedHosts;

namespace Coreutil.Tests.Applets.Fleetctl;

// docs/reference/remote-setup.md, "What it checks": the options behind --, and the ports that other programs have.
public sealed class SetupOptionTests : IDisposable
{
    private const string Member = "cluster=a;has=ca-key;version=0.7.0;has=restic;machine=1... 10.0.0.1 n1 member up registered";

    private readonly SketchedHosts _hosts = new(ProgramVersion.Current);

    public void Dispose() => _hosts.Dispose();

    [Theory]
    [InlineData("--ingres", "no option --ingres, did you mean --ingress?")]
    [InlineData("--zzz=1", "no option --zzz: see")]
    [InlineData("--ingress n2", "n2 is no option of 'coreutil setup': hosts and")]
    [InlineData("--ingress --network 10.0.0.0/24", "go before --")]
    [InlineData("--fence=maybe", "--fence=maybe: give true or false")]
    [InlineData("--acme-email", "--acme-email")]
    [InlineData("--ingress-ports 80", "HTTP_PORT,HTTPS_PORT")]
    [InlineData("--metadata ssd", "is no KEY=VALUE")]
    [InlineData("--metrics 9100x", "--metrics")]
    [InlineData("--backup a/b", "--backup is not")]
    [InlineData("--etcd 10.0.0.9", "is no client URL")]
    [InlineData("--etcd-cert-file a", "go together")]
    public void A_wrong_option_is_found_on_the_laptop(string line, string reason)
    {
        _hosts.Options = line;

        Assert.Contains(reason, _hosts.Plan("").FindWrongOption(), StringComparison.Ordinal);
    }

    [Fact]
    public void The_laptop_knows_each_option_of_setup_that_is_for_all_hosts()
    {
        // fleetctl has its own --network, and passes it on.
        string[] ofOneHost = ["--address", "--join", "--token", "--force", "--wait", "--network"];
        var setup = AppletTable.All.Single(applet => applet.Name == "setup").CreateCommand(new Screen().Context);
        var errors = setup.Options.Select(option => option.Name).Except(ofOneHost).Select(name => new PassedOptions(name).FindError());

        Assert.DoesNotContain(errors, error => error?.Contains("no option", StringComparison.Ordinal) == true);
    }

    [Fact]
    public void A_later_release_may_know_more_options()
    {
        using var later = new SketchedHosts("99.0.0") { Options = "--new" };

        Assert.Null(later.Plan("").FindWrongOption());
    }

    [Theory]
    [InlineData("--etcd http://a:1 --etcd-ca-file /ca", "", "no file /ca")]
    [InlineData("--etcd http://a:1 --etcd-ca-file /ca", "file=/ca", null)]
    [InlineData("--backup vault", "has=restic", "no secret vault")]
    [InlineData("--backup vault", $"{Member};has=secrets;secret=other", "no secret vault")]
    [InlineData("--backup vault", $"{Member};has=secrets;secret=vault", null)]
    [InlineData("--backup vault", Member, null)]
    public void An_option_needs_its_file_and_its_secret(string options, string facts, string? fault) =>
        AssertFault(fault, options, facts);

    [Theory]
    [InlineData("--ingress", "0.0.0.0:80", "nginx", "nginx listens on port 80, which the ingress needs")]
    [InlineData("--ingress", "[::1]:443", "caddy", "caddy listens on port 443")]
    [InlineData("--ingress", "*:80", "coreutil", null)]
    [InlineData("--ingress", "0.0.0.0:8080", "nginx", null)]
    [InlineData("--ingress=false", "0.0.0.0:80", "nginx", null)]
    [InlineData("--ingress --ingress-ports 8080,8443", "0.0.0.0:80", "nginx", null)]
    [InlineData("", "127.0.0.1%lo:2379", "etcd", "etcd listens on port 2379, which the cluster needs")]
    [InlineData("", "10.0.0.1:4001", "ipfs", null)]
    [InlineData("", "10.0.0.1:2380", "etcd", "port 2380")]
    [InlineData("--etcd http://a:1", "10.0.0.1:2380", "etcd", null)]
    [InlineData("--metrics 0.0.0.0:9100", "*:9100", "node_exporter", "give --metrics another one")]
    public void A_taken_port_names_its_program(string options, string address, string program, string? fault) =>
        AssertFault(fault, options, $"""listener=LISTEN 0      511    {address}   *:*    users:(("{program}",pid=7,fd=5))""");

    [Fact]
    public void The_address_of_one_host_is_no_address_for_the_metrics_of_all()
    {
        _hosts.Options = "--metrics 10.0.0.1:9100";

        Assert.StartsWith("n2: --metrics has the address of n1", Assert.Single(FaultsOf(_hosts.Plan("", ""))), StringComparison.Ordinal);
    }

    [Fact]
    public void The_stored_ports_of_an_ingress_count() =>
        AssertFault(null, "--ingress", $"""{Member};FLEET_INGRESS_PORTS=81,444;listener=LISTEN 0 1 *:80 *:* users:(("nginx",pid=7""");

    private void AssertFault(string? fault, string options, string facts)
    {
        _hosts.Options = options;
        string[] faults = FaultsOf(_hosts.Plan(facts));
        Assert.Equal(fault is null ? 0 : 1, faults.Length);
        Assert.All(faults, text => Assert.Contains(fault!, text, StringComparison.Ordinal));
    }
}
