using Coreutil.CloudInit;
using Coreutil.Cluster.Setup;

namespace Coreutil.Tests.Cluster.Setup;

// setup(8): a second run restarts exactly the services whose program or settings have changed.
public sealed class ServiceChangesTests : IAsyncLifetime
{
    private readonly string _root = Directory.CreateTempSubdirectory("changes").FullName;
    private readonly FakeSystemd _systemd;

    public ServiceChangesTests() => _systemd = new(_root);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private ServiceChanges Changes => new(new(_root), $"{_root}/coreutil") { Systemd = _systemd.Host };

    public async ValueTask InitializeAsync()
    {
        _systemd.Write("/coreutil", "program");
        _systemd.Write("/proc/7/exe", "program");
        _systemd.Write("/etc/default/etcd", "old");
        foreach (string service in InstalledServices.Names)
        {
            _systemd.States[service] = "active";
            _systemd.Write($"/etc/systemd/system/{service}", "unit");
            _systemd.Write($"/etc/systemd/system/{service}.d/10.conf", "drop-in");
            await Changes.RecordAsync(service, Cancel);
        }
    }

    public ValueTask DisposeAsync()
    {
        Directory.Delete(_root, recursive: true);
        return ValueTask.CompletedTask;
    }

    [Theory]
    [InlineData("/etc/hosts", "")]
    [InlineData("/coreutil", "etcd fleet confd")]
    [InlineData("/etc/default/etcd", "etcd")]
    [InlineData("/etc/default/fleet", "fleet")]
    [InlineData("/etc/fleet/fleet.conf", "fleet")]
    [InlineData("/etc/confd/confd.toml", "confd")]
    [InlineData("/etc/confd/conf.d/web.toml", "confd")]
    [InlineData("/run/systemd/system/fleet.service.d/own.conf", "fleet")]
    [InlineData("/cluster/member.pem", "etcd fleet")]
    [InlineData("/cluster/trusted.pem", "etcd fleet")]
    [InlineData("/cluster/roster.json", "etcd fleet")]
    [InlineData("/cluster/etcd/password", "fleet confd")]
    public async Task A_changed_file_restarts_the_services_that_read_it(string path, string restarted)
    {
        _systemd.Write(path, "new");

        Assert.Equal(restarted, await FindRestartsAsync());
    }

    [Theory]
    [InlineData("ETCD_DEBUG=true", true)]
    [InlineData("FLEET_FENCE=true", true)]
    [InlineData("CONFD_PREFIX=/a", true)]
    [InlineData("ETCD_INITIAL_CLUSTER_STATE=existing", false)]
    [InlineData("INVOCATION_ID=2", false)]
    public async Task A_process_that_runs_with_an_undone_edit_is_restarted(string variable, bool restarts)
    {
        _systemd.Write("/proc/7/environ", $"{variable}\0");

        Assert.Equal(restarts, await FindRestartsAsync() != "");
    }

    [Fact]
    public async Task A_restart_stays_due_until_the_service_is_known_to_work()
    {
        _systemd.Write("/etc/default/etcd", "new");
        Assert.Equal("etcd", await FindRestartsAsync());
        Assert.Equal("etcd", await FindRestartsAsync());

        await Changes.RecordAsync(DaemonUnits.Etcd, Cancel);

        Assert.Equal("", await FindRestartsAsync());
    }

    [Theory]
    [InlineData("restart", "activating", true)]
    [InlineData("restart", "failed", true)]
    [InlineData("start", "failed", true)]
    [InlineData("start", "inactive", true)]
    [InlineData("start", "active", false)]
    [InlineData("stop", "activating", true)]
    [InlineData("disable", "inactive", true)]
    [InlineData("", "inactive", false)]
    public async Task The_state_of_a_unit_decides_whether_it_needs_its_command(string command, string state, bool isNeeded)
    {
        _systemd.States[DaemonUnits.Fleet] = state;

        var left = await Changes.ReduceAsync([new() { Name = DaemonUnits.Fleet, Command = command }], Cancel);

        Assert.Equal(isNeeded ? command : null, left.SingleOrDefault()?.Command);
    }

    [Theory]
    [InlineData("unit", "drop-in", 0)]
    [InlineData("new", "drop-in", 1)]
    [InlineData("", "new", 1)]
    public async Task A_unit_without_a_command_is_written_if_one_of_its_files_differs(string content, string dropIn, int writes)
    {
        var unit = new ConfigUnit { Name = InstalledServices.Confd, Content = content, DropIns = [("10.conf", dropIn)] };

        Assert.Equal(writes, (await Changes.ReduceAsync([unit], Cancel)).Length);
    }

    [Fact]
    public async Task A_unit_is_written_if_only_one_of_its_drop_ins_is_missing()
    {
        var unit = new ConfigUnit { Name = InstalledServices.Confd, DropIns = [("10.conf", "drop-in"), ("20.conf", "new")] };

        Assert.Single(await Changes.ReduceAsync([unit], Cancel));
    }

    private async Task<string> FindRestartsAsync()
    {
        var wanted = InstalledServices.Names.Select(name => new ConfigUnit { Name = name, Command = "restart", IsEnabled = true });
        var left = await Changes.ReduceAsync(wanted, Cancel);
        Assert.All(left, unit => Assert.Equal("restart", unit.Command));
        return string.Join(' ', left.Select(unit => Path.GetFileNameWithoutExtension(unit.Name)));
    }
}
