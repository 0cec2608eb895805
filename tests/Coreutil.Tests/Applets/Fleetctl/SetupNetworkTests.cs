using Coreutil.Fleetctl.Setup;
using static Coreutil.Tests.Applets.Fleetctl.SketchedHosts;

namespace Coreutil.Tests.Applets.Fleetctl;

// docs/reference/remote-setup.md, "Addresses" and "Firewalls". Each host has 10.0.0.N, and the first has begun its cluster at 203.0.113.1.
public sealed class SetupNetworkTests : IDisposable
{
    private const string Packages = "has=docker;has=restic;archive=sum";
    private const string Routes = "route=default via 203.0.113.254 dev eth0;route=10.0.0.0/24 dev eth1 scope link";
    private const string Listed = "cluster=a;has=ca-key;machine=1... 203.0.113.1 n1 member up registered";
    private const string First = $"{Packages};{Listed};own=203.0.113.1;address=203.0.113.1";
    private const string Ufw = "ufw=ENABLED=yes;ufw=### tuple ### allow any any 169.254.64.0/18 any 0.0.0.0/0 in_docker0";

    private readonly SketchedHosts _hosts = new() { Network = "10.0.0.0/24" };

    public void Dispose() => _hosts.Dispose();

    [Fact]
    public async Task A_member_outside_the_network_moves_before_the_others_join()
    {
        var plan = _hosts.Plan($"{First};allowed=", Packages);

        Assert.Empty(plan.Examine());
        Assert.Equal("1 move,2 join", await ListStepsAsync(plan));
    }

    [Fact]
    public async Task A_member_in_the_network_keeps_its_address_among_several()
    {
        var plan = _hosts.Plan($"{Packages};{Listed};own=10.0.0.9;address=10.0.0.1;address=10.0.0.9");

        Assert.Equal("1 restart", await ListStepsAsync(plan));
    }

    [Theory]
    [InlineData(";allowed=", "1 let,1 move,2 move,1 close")]
    [InlineData("", "1 move,2 move")]
    public async Task The_private_ports_admit_both_addresses_while_several_machines_move(string filter, string steps)
    {
        string both = $"{First};machine=2... 203.0.113.2 n2 member up registered{filter}";

        Assert.Equal(steps, await ListStepsAsync(_hosts.Plan(both, $"own=203.0.113.2;{both}")));
    }

    [Theory]
    [InlineData("", 1)]
    [InlineData("--private-ports-allow 203.0.113.0/24", 0)]
    [InlineData("--private-ports=false", 0)]
    public void A_machine_that_the_private_ports_would_drop_is_refused(string options, int faults)
    {
        (_hosts.Network, _hosts.Options) = ("192.168.0.0/24", options);
        string joining = $"{Packages};address=192.168.0.2;address=203.0.113.2;source=203.0.113.1 203.0.113.2";
        var plan = _hosts.Plan($"{First};allowed=", joining);

        Assert.Equal(["n1: it has no address in 192.168.0.0/24, so it stays at 203.0.113.1"], WarningsOf(plan));
        Assert.Equal(faults, FaultsOf(plan).Count(fault => fault.StartsWith("n2: it calls n1 from 203.0.113.2", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(null, "add --network 10.0.0.0/24 before --, or --network 203.0.113.0/30 if you mean it")]
    [InlineData("203.0.113.0/30", null)]
    [InlineData("0.0.0.0/0", null)]
    [InlineData("10.0.0.0/24", null)]
    public void A_join_over_a_public_address_needs_its_network(string? network, string? fault)
    {
        _hosts.Network = network;

        var plan = _hosts.Plan(First, $"{Packages};{Routes};address=172.17.0.1;address=203.0.113.2;source=203.0.113.1 203.0.113.2");

        Assert.Equal(fault, FaultsOf(plan).SingleOrDefault()?.Split("public address: ")[1]);
        Assert.Equal(network == "10.0.0.0/24" ? "10.0.0.2" : "203.0.113.2", plan.Addresses.Of(plan.Hosts[1]));
    }

    [Theory]
    [InlineData("0.7.0", "y\ny\n", "--private-ports", "203.0.113.0/30")]
    [InlineData("0.7.0", "n\nn\n", "--private-ports=false", null)]
    [InlineData("0.7.0", "", "", null)]
    [InlineData("0.7.0;allowed=", "y\n", "", "203.0.113.0/30")]
    [InlineData("0.8.0", "y\ny\n", "", null)]
    public async Task An_upgrade_asks_for_the_choices_that_the_cluster_lacks(string version, string typed, string options, string? network)
    {
        _hosts.Network = null;
        string both = $"{First};machine=2... 203.0.113.2 n2 member up registered;version={version}";
        var context = new Screen().Context with { In = new StringReader(typed), IsInputTerminal = true, ErrorTerminal = new(80, false) };
        var surveyed = _hosts.Plan(both, $"own=203.0.113.2;{both}");

        var plan = await UpgradeChoices.AskAsync(surveyed, context, TestContext.Current.CancellationToken);

        Assert.Equal((options, network), (string.Join(' ', plan.Options.Words), plan.Network?.ToString()));
        Assert.Equal("1 restart,2 restart", await ListStepsAsync(plan));
    }

    [Theory]
    [InlineData(Routes, "10.0.0.0/24")]
    [InlineData(
        "route=default via 203.0.113.254 dev eth0;route=10.0.0.0/16 via 10.0.0.254 dev eth1;route=10.0.0.254 dev eth1",
        "10.0.0.0/16")]
    [InlineData("route=default via 203.0.113.254 dev eth0;route=10.0.0.0/24 dev eth0", null)]
    [InlineData("route=default via 203.0.113.254 dev eth0;route=10.0.0.0/24 dev docker0", null)]
    public void A_private_network_is_suggested_to_a_host_on_its_public_address(string routes, string? network)
    {
        _hosts.Network = null;

        string[] warnings = WarningsOf(_hosts.Plan($"{Packages};source=192.0.2.1 203.0.113.1;{routes}"));

        Assert.Equal(network, warnings.SingleOrDefault()?.Split("--network ")[1].Split(' ')[0]);
    }

    [Fact]
    public void One_command_opens_all_hosts()
    {
        _hosts.Options = "--ingress";
        string blocked = "blocked=10.0.0.1 2381;blocked=10.0.0.1 20000;blocked=10.0.0.1 29999;source=10.0.0.1 10.0.0.2";

        var findings = _hosts.Plan($"{First};{Ufw}", $"{Packages};ufw=ENABLED=yes;{blocked}").Examine();

        var fault = Assert.Single(findings, one => one.IsFault);
        Assert.StartsWith("n1: n2 cannot reach its TCP ports 2380 to 2382", $"{fault}", StringComparison.Ordinal);
        Assert.Equal(
            "    ssh core@n1 'sudo ufw allow from 10.0.0.0/24 to any port 2380:2382 proto tcp"
            + " && sudo ufw allow from 10.0.0.0/24 to any port 20000:29999 proto tcp && sudo ufw allow 80,443/tcp' &&\n"
            + "    ssh core@n2 'sudo ufw allow 80,443/tcp && sudo ufw allow in on docker0 to 169.254.64.0/18'",
            Finding.FormatCommands(findings));
    }

    [Theory]
    [InlineData("--ingress", "unit-port=20500", "20000;blocked=10.0.0.1 29999", 1, 0)]
    [InlineData("--ingress", "unit-port=8080", "20000;blocked=10.0.0.1 29999", 0, 1)]
    [InlineData("", "unit-port=20500", "20000;blocked=10.0.0.1 29999", 0, 1)]
    [InlineData("--ingress", "unit-port=20000", "20000", 0, 0)]
    public void Closed_ports_of_units_are_a_fault_if_an_ingress_needs_them(
        string options, string port, string blocked, int faults, int warnings)
    {
        _hosts.Options = options;

        var plan = _hosts.Plan($"{First};{port}", $"{Packages};blocked=10.0.0.1 {blocked}");

        Assert.Equal((faults, warnings), (FaultsOf(plan).Length, WarningsOf(plan).Length));
    }

    [Theory]
    [InlineData("2380", 1, 0)]
    [InlineData("2382", 0, 1)]
    [InlineData("20000;blocked=10.0.0.1 29999", 0, 1)]
    [InlineData("20000;blocked=10.0.0.1 29999;unreachable=10.0.0.1:20500", 1, 0)]
    public void A_closed_way_between_present_members_is_a_fault_if_it_does_harm(string blocked, int faults, int warnings)
    {
        string member = $"{Packages};{Listed};machine=2... 10.0.0.2 n2 member up registered";

        var plan = _hosts.Plan($"{member};own=10.0.0.1;unit-port=20500", $"{member};own=10.0.0.2;blocked=10.0.0.1 {blocked}");

        Assert.Equal((faults, warnings), (FaultsOf(plan).Length, WarningsOf(plan).Length));
    }

    [Fact]
    public void A_host_that_denies_outgoing_connections_gets_its_rule_before_any_download()
    {
        string closed = $"{Packages};{Ufw};ufw=DEFAULT_OUTPUT_POLICY=\"DROP\";blocked=10.0.0.1 2380";

        string[] lines = Finding.FormatCommands(_hosts.Plan("has=apt-get", closed).Examine())!.Split('\n');

        Assert.Equal("    ssh core@n2 'sudo ufw allow out to 10.0.0.0/24 port 2380:2382,20000:29999 proto tcp' &&", lines[0]);
        Assert.Contains("apt-get", lines[1], StringComparison.Ordinal);
    }

    [Fact]
    public void A_wrong_network_gets_a_guess_and_no_rules()
    {
        _hosts.Network = "10.0.1.0/24";

        var findings = _hosts.Plan($"{First};{Ufw}", $"{Packages};{Routes};blocked=203.0.113.1 2380;source=203.0.113.1 10.0.0.2").Examine();

        Assert.EndsWith("correct --network, perhaps to 10.0.0.0/24", findings.Single(one => one.IsFault).Text, StringComparison.Ordinal);
        Assert.Null(Finding.FormatCommands(findings));
    }

    [Theory]
    [InlineData("firewalld=http;firewalld=400-500/tcp", null)]
    [InlineData("firewalld=http;firewalld=443/udp", "--permanent --add-port=443/tcp")]
    public void The_zone_of_firewalld_must_admit_visitors(string opened, string? command)
    {
        _hosts.Options = "--ingress";

        var findings = _hosts.Plan($"{Packages};has=firewalld;{opened}").Examine();

        Assert.Equal(command, findings.SingleOrDefault()?.Commands[^1].Replace("firewall-cmd ", "", StringComparison.Ordinal));
    }
}
