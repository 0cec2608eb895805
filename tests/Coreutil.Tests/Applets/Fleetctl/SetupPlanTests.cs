using Coreutil.Fleetctl;
using Coreutil.Fleetctl.Setup;
using static Coreutil.Tests.Applets.Fleetctl.SketchedHosts;

namespace Coreutil.Tests.Applets.Fleetctl;

// docs/reference/remote-setup.md.
public sealed class SetupPlanTests : IDisposable
{
    private const string Down = "cluster=a;has=ca-key;version=0.5.0";
    private const string Member = $"{Down};machine=1... 10.0.0.1 n1 member up registered;machine=2... 10.0.0.2 n2 member lost registered";

    private readonly SketchedHosts _hosts = new();

    public void Dispose() => _hosts.Dispose();

    [Theory]
    [InlineData("n2: it has the machine ID of n1", "", "id=1")]
    [InlineData("would be a downgrade", "version=0.11.0")]
    [InlineData("lacks the archive for aarch64", "processor=aarch64")]
    [InlineData("n2: it has the data of an etcd", "", "has=etcd-data")]
    [InlineData("n2: it belongs to another cluster than n1", Down, $"cluster=b;{Down}")]
    [InlineData("n3: it belongs to another cluster than n1", Member, Member, Down)]
    [InlineData("n2: it was removed", Member, $"stage=Left;{Down}")]
    [InlineData("n2: it is a worker", Member, "cluster=a")]
    [InlineData("n2: it is a member", Member, $"worker;{Member}")]
    [InlineData("n1: a cluster exists", "", "worker;cluster=a")]
    [InlineData("n1: a cluster exists", "cluster=a;stage=Joining")]
    [InlineData("n1: a worker joins through a member", "worker")]
    [InlineData("'coreutil setup remove 1' on n2", "id=9", Member)]
    public void A_fault_is_named_before_any_change(string fault, params string[] hosts) =>
        Assert.Contains(fault, Assert.Single(FaultsOf(Plan(hosts))), StringComparison.Ordinal);

    [Theory]
    [InlineData("0.8.0", "0.8.0", "n1: coreutil 0.10.0 cannot work beside 0.8.0 on 10.0.0.2")]
    [InlineData("0.8.0", "0.9.0", null)]
    [InlineData("0.9.0", "0.10.0", null)]
    public void An_upgrade_skips_no_release_that_runs_on_another_machine(string first, string second, string? fault)
    {
        string running = $"running=10.0.0.1 {first};running=10.0.0.2 {second};{Member}";

        string[] faults = FaultsOf(Plan($"own=10.0.0.1;{running}", $"own=10.0.0.2;{running}"));

        Assert.Equal(fault is null ? [] : [fault], faults.Select(one => one.Split(',')[0]));
    }

    [Fact]
    public void A_release_before_the_last_one_needs_its_own_fleetctl()
    {
        using var old = new SketchedHosts("0.6.0");

        Assert.Contains("use the fleetctl of that release", Assert.Single(FaultsOf(old.Plan(""))), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--private-ports --backup=vault", "'dnf install -y nftables restic'")]
    [InlineData("--private-ports=false --backup vault", "'dnf install -y restic'")]
    public void An_option_needs_its_package(string options, string command) =>
        Assert.Matches(command, Assert.Single(FaultsOf(Plan($"has=dnf;no-nft;{Member}") with { Options = new(options.Split(' ')) })));

    [Theory]
    [InlineData("", "", 1)]
    [InlineData("", "--private-ports=false", 0)]
    [InlineData($"allowed=;{Down}", "", 0)]
    public void A_new_cluster_needs_nftables_unless_its_ports_are_opened(string facts, string options, int faults)
    {
        _hosts.Options = options;

        Assert.Equal(faults, FaultsOf(Plan($"has=dnf;no-nft;{facts}")).Count(one => one.Contains("-y nftables", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("1 install,1 begin,2 install,2 join", "", "Welcome!")]
    [InlineData("2 back,2 install,2 restart,1 install,1 join", "", Member)]
    [InlineData("1 back,2 install,2 restart,1 install,1 restart", Member, Down)]
    [InlineData("1 restart,2 join", $"archive=sum;{Member}", "archive=sum;cluster=a;stage=Joining")]
    [InlineData("1 restart,2 restart,3 join", $"archive=sum;{Member}", "archive=sum;worker;cluster=a", "archive=sum")]
    public async Task The_steps_follow_from_the_hosts(string steps, params string[] hosts)
    {
        Assert.Empty(FaultsOf(Plan(hosts)));
        Assert.Equal(steps, await ListStepsAsync(Plan(hosts)));
    }

    [Theory]
    [InlineData("setup n1 -- --ingress --force", "--force is only for")]
    [InlineData("setup n1 --ingress", "go behind --")]
    [InlineData("setup -- --ingress", "Name at least one host")]
    [InlineData("setup --network lan n1", "is no network")]
    [InlineData("setup --downgrade n1", "add --release")]
    [InlineData("se", "\"fleetctl secret\" needs")]
    public async Task A_wrong_line_calls_no_host(string line, string reason)
    {
        var screen = new Screen();

        Assert.Equal(2, await FleetctlApplet.Declaration.InvokeAsync(screen.Context, line.Split(' '), CancellationToken.None));
        Assert.Contains(reason, screen.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, Member, "worker")]
    [InlineData(1, "worker;cluster=a")]
    public void A_worker_gets_the_options_only_from_a_command_of_its_own(int count, params string[] hosts)
    {
        var plan = Plan(hosts) with { Options = new("--metadata=disk=ssd") };

        Assert.Equal(count, plan.OptionsOf(plan.Hosts[^1]).Words.Length);
    }

    [Theory]
    [InlineData("has=apt-get", "'apt-get install -y docker.io restic'")]
    [InlineData("has=pacman", "'pacman -S podman restic'")]
    [InlineData("has=dnf;has=rpm-ostree;has=podman", "'rpm-ostree install --apply-live restic'")]
    [InlineData("has=docker", "install restic there, in /opt/bin")]
    public void The_advice_fits_the_package_manager_of_the_host(string facts, string advice) =>
        Assert.Matches(advice, Assert.Single(WarningsOf(Plan(facts))));

    [Theory]
    [InlineData("--ingress --fence", "--fence")]
    [InlineData("--fence=false", "--fence=false")]
    public void Fencing_reaches_the_workers_too(string options, string ofWorker)
    {
        _hosts.Options = options;
        var plan = Plan(Member, "worker");

        Assert.Equal([ofWorker], plan.OptionsOf(plan.Hosts[1]).Words);
    }

    [Fact]
    public void The_way_back_names_the_obstacles_of_each_host()
    {
        string newer = $"version=0.11.0;{Member}";

        Assert.Empty(FaultsOf(Plan(newer) with { MayDowngrade = true }));
        Assert.Equal(["n1: db waits"], FaultsOf(Plan($"obstacle=db waits;{newer}") with { MayDowngrade = true }));
        Assert.Matches("the Debian package", Assert.Single(FaultsOf(Plan($"has=package;{newer}") with { MayDowngrade = true })));
    }

    private SetupPlan Plan(params string[] hosts) => _hosts.Plan(hosts);
}
