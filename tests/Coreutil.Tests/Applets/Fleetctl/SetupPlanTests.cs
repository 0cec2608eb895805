using System.Text.RegularExpressions;
using Coreutil.Fleetctl;
using Coreutil.Fleetctl.Setup;

namespace Coreutil.Tests.Applets.Fleetctl;

// docs/reference/remote-setup.md. A host is written as the facts that differ from those of an empty server.
public sealed class SetupPlanTests : IDisposable
{
    private const string Down = "cluster=a;has=ca-key;version=0.5.0";
    private const string Member = $"{Down};machine=1... 10.0.0.1 n1 member up registered;machine=2... 10.0.0.2 n2 member lost registered";

    private readonly string _directory = Directory.CreateTempSubdirectory("release").FullName;

    public SetupPlanTests()
    {
        string[] archives = ["coreutil-0.9.0-linux-arm64.tar.gz", "coreutil-0.9.0-linux-x64.tar.gz", "coreutil-0.10.0-linux-x64.tar.gz"];
        foreach (string name in archives.SelectMany(one => (string[])[one, $"{one}.sha256", "install.sh"]))
        {
            File.WriteAllText($"{_directory}/{name}", "\uFEFFsum  name\r\n");
        }
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("n2: it has the machine ID of n1", "", "id=1")]
    [InlineData("would be a downgrade", "version=0.11.0")]
    [InlineData("lacks the archive for aarch64", "processor=aarch64")]
    [InlineData("Debian package", "has=package")]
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
        Assert.Contains(fault, Assert.Single(Plan(hosts).FindFaults()), StringComparison.Ordinal);

    [Theory]
    [InlineData("--private-ports --backup=vault", "'dnf install -y nftables restic'")]
    [InlineData("--private-ports=false --backup vault", "'dnf install -y restic'")]
    public void An_option_needs_its_package(string options, string command) =>
        Assert.Matches(command, Assert.Single((Plan("has=dnf") with { Options = options.Split(' ') }).FindFaults()));

    [Theory]
    [InlineData("1 install,1 begin,2 install,2 join", "", "Welcome!")]
    [InlineData("2 back,2 install,2 restart,1 install,1 join", "", Member)]
    [InlineData("1 back,2 install,2 restart,1 install,1 restart", Member, Down)]
    [InlineData("1 restart,2 join", $"archive=sum;{Member}", "archive=sum;cluster=a;stage=Joining")]
    [InlineData("1 restart,2 restart,3 join", $"archive=sum;{Member}", "archive=sum;worker;cluster=a", "archive=sum")]
    public async Task The_steps_follow_from_the_hosts(string steps, params string[] hosts)
    {
        var (plan, screen) = (Plan(hosts), new Screen());

        await new SetupRun(plan, screen.Context, CancellationToken.None).RunAsync(isDryRun: true);

        Assert.Empty(plan.FindFaults());
        Assert.Equal(steps, string.Join(',', Regex.Matches(screen.Output, @"n(\d): (\w+)").Select(step => step.Result("$1 $2"))));
    }

    [Theory]
    [InlineData("setup n1 -- --ingress --force", "--force is only for")]
    [InlineData("setup n1 --ingress", "go behind --")]
    [InlineData("setup -- --ingress", "Name at least one host")]
    [InlineData("setup --network lan n1", "is no network")]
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
        var plan = Plan(hosts) with { Options = ["--metadata=disk=ssd"] };

        Assert.Equal(count, plan.OptionsOf(plan.Hosts[^1]).Length);
    }

    [Theory]
    [InlineData("has=apt-get", "'apt-get install -y docker.io restic'")]
    [InlineData("has=pacman", "'pacman -S podman restic'")]
    [InlineData("has=dnf;has=rpm-ostree;has=podman", "'rpm-ostree install --apply-live restic'")]
    [InlineData("has=docker", "install restic there, in /opt/bin")]
    public void The_advice_fits_the_package_manager_of_the_host(string facts, string advice) =>
        Assert.Matches(advice, Assert.Single(Plan(facts).FindWarnings()));

    private SetupPlan Plan(params string[] hosts) => new([.. hosts.Select(SurveyOf)], Release.Read(_directory), Network: null, Options: []);

    private static HostSurvey SurveyOf(string facts, int index)
    {
        string[] lines = $"{facts};id={index + 1};address=10.0.0.{index + 1};processor=x86_64;has=systemd;has=tar;has=gzip".Split(';');
        return new(new(new() { Tunnel = $"n{index + 1}" }, new Screen().Context), lines.Contains("worker"), lines);
    }
}
