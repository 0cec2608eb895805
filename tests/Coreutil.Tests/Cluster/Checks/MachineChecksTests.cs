using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Settings;

namespace Coreutil.Tests.Cluster.Checks;

// setup(8), "Check a machine".
public sealed class MachineChecksTests : PreparedMember
{
    private static readonly MachineState _own = new() { Id = "a" };

    [Fact]
    public async Task The_cluster_is_critical_without_etcd_without_fleetd_and_after_half_a_move()
    {
        Assert.Matches("^Critical etcd is down", await CheckAsync("cluster"));

        await StartAsync();
        Assert.Matches("^Critical .*does not list this machine", await CheckAsync("cluster"));

        await PublishAsync(_own);
        await Store.Roster.WriteAsync(Store.Own with { Address = "127.0.0.2" }, Cancel);
        Assert.Matches("^Critical a move was interrupted.*--address 127.0.0.2", await CheckAsync("cluster"));
    }

    [Theory]
    [InlineData(null, "^Ok")]
    [InlineData("port 80 is in use", "^Critical .*port 80 is in use")]
    public async Task An_ingress_that_does_not_run_is_critical(string? error, string result)
    {
        await StartAsync();

        await PublishAsync(_own with { Ingress = new(80, 443, HasAcme: false, error) });

        Assert.Matches(result, await CheckAsync("ingress"));
    }

    [Fact]
    public async Task The_port_of_a_worker_counts_only_while_the_worker_is_listed()
    {
        await StartAsync();
        var worker = await AddWorkerAsync();
        Assert.Equal("", await CheckAsync("ports"));

        await PublishAsync(new() { Id = worker.Id });

        Assert.Matches($"^Warning .*cannot connect to {new Uri(worker.ApiUrl).Authority}", await CheckAsync("ports"));
    }

    [Theory]
    [InlineData("127.0.0.1:9100", 0)]
    [InlineData("0.0.0.0:9100", 0)]
    [InlineData("198.51.100.7:9100", 1)]
    public void Metrics_at_an_address_that_the_machine_lacks_are_a_warning(string address, int warnings)
    {
        var settings = new HostSettings("", $"FLEET_METRICS_LISTEN={address}", "");

        Assert.Equal(warnings, MachineChecks.OfSideFeatures(settings.Fleet).Count(result => result.Level == Level.Warning));
    }

    [Fact]
    public void Programs_are_judged_by_the_directory_behind_a_link()
    {
        Directory.CreateSymbolicLink($"{Etcd.Root}/link", Files.Location);

        var results = MachineChecks.OfDirectories(Etcd.Root, Config() with { FetchDirectory = $"{Etcd.Root}/link/cache" });

        Assert.Matches("/cluster/cache", results.Single(result => result.Check == "noexec").Text);
    }

    [Theory]
    [InlineData("identity", "^Critical .*from a to copy")]
    [InlineData("address", "^Ok")]
    [InlineData("group", "^Warning .*no-such-group is gone")]
    [InlineData("disk", "MiB free")]
    [InlineData("engine", "^Ok .*no container engine")]
    public async Task The_machine_itself_is_checked_also_without_etcd(string check, string result) =>
        Assert.Matches(result, await CheckAsync(check, Config() with { MachineId = "copy", SocketGroup = "no-such-group" }));

    [Theory]
    [InlineData(47, "^Ok")]
    [InlineData(49, "^Warning")]
    public async Task A_backup_may_be_two_days_old(int hours, string result)
    {
        await File.WriteAllTextAsync($"{Etcd.Root}/last-backup", $"{Time.GetUtcNow().AddHours(-hours).ToUnixTimeSeconds()}\n", Cancel);

        Assert.Matches(result, await CheckAsync("backup"));
    }

    [Fact]
    public async Task A_filter_that_is_not_applied_is_a_warning()
    {
        await StartAsync();
        await PublishAsync(_own with { PortFilter = new() });
        await Store.Roster.WriteAsync(new PrivatePorts(IsOn: true, ""), Cancel);

        Assert.Matches("^Warning .*has not applied", await CheckAsync("filter"));
    }

    [Fact]
    public void The_disks_of_the_store_the_state_and_the_downloads_are_checked()
    {
        Directory.CreateDirectory(Etcd.Data);

        var results = MachineChecks.OfDirectories(Etcd.Data, Config() with { FetchDirectory = $"{Files.Location}/not/yet" });

        Assert.Equal([Etcd.Data, Etcd.Root, Files.Location], results.SkipLast(1).Select(result => result.Text.Split(' ')[0]));
    }

    [Theory]
    [InlineData("docker", null, Level.Warning)]
    [InlineData("docker", "false", Level.Critical)]
    [InlineData("docker", "test $0 = version", Level.Ok)]
    [InlineData("podman", "test $0 = --version", Level.Ok)]
    public async Task The_chosen_engine_must_exist_and_answer(string engine, string? script, Level level)
    {
        var choice = new MachineEngine(Config() with { ContainerEngine = engine, DockerEndpoint = new($"unix://{Etcd.Root}/none") })
        {
            LocateProgram = client => script is null ? null : client with { Command = ["/bin/sh", "-c", script] },
        };

        Assert.Equal(level, (await MachineChecks.CheckEngineAsync(choice, Cancel)).Level);
    }

    [Fact]
    public async Task An_external_etcd_that_is_down_is_critical()
    {
        ExternalEtcd.Save(new($"{Etcd.Url}"), Files.EtcdDirectory);

        Assert.Matches("(?s)^Critical .*see the log of etcd", await CheckAsync("cluster"));
    }

    private FleetConfig Config() =>
        new() { MachineId = "a", StateDirectory = Etcd.Root, FetchDirectory = Etcd.Root, ContainerEngine = "none" };

    private async Task<string> CheckAsync(string check, FleetConfig? fleet = null)
    {
        var results = await new MachineChecks(Place, Etcd.Data, fleet ?? Config(), Time).RunAsync(Cancel).Soon();
        return string.Join('\n', results.Where(result => result.Check == check).Select(result => $"{result.Level} {result.Text}"));
    }
}
