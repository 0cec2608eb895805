using System.Net.Sockets;
using System.Text.Json;
using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Settings;
using Coreutil.Http;

namespace Coreutil.Tests.Cluster.Join;

// A worker asks a member, whose fleetd is a stand-in with one answer.
public sealed class MemberCallsTests : PreparedMember
{
    [Theory]
    [InlineData(200, "eMoving\n", "the removal is not complete")]
    [InlineData(503, "no quorum", "no member has confirmed.*no quorum")]
    [InlineData(409, "never", "^node: 127.0.0.1 refuses: never")]
    [InlineData(200, "eNo room\nfailed\n", "^No room\n.*not complete")]
    public async Task A_machine_has_not_left_until_a_member_confirms_it(int status, string body, string reason)
    {
        await StartAsync();
        await AddWorkerAsync();
        await using var fleetd = await ServeAsync(status, body);

        var run = await ProgramRun.OfAsync($"node leave --data-dir {Etcd.Root}/w");

        Assert.Matches(reason, run.Error);
        Assert.Equal((1, Stage.Settled), (run.Code, FilesOf("w").Stage));
    }

    [Theory]
    [InlineData(503, true)]
    [InlineData(409, false)]
    public async Task A_machine_that_registers_itself_moves_despite_an_outage_but_not_despite_a_refusal(int status, bool moves)
    {
        await StartAsync();
        await AddWorkerAsync();
        await using var fleetd = await ServeAsync(status);

        var move = AddressMove.AskAsync(FilesOf("w"), MachineNamed("w"), daemonsRun: true, tellsItself: true, Cancel);

        Assert.Equal(moves ? null : typeof(JoinException), (await Record.ExceptionAsync(() => move))?.GetType());
    }

    [Fact]
    public async Task A_machine_is_no_copy_of_its_own_daemon_or_of_a_stranger_at_its_old_address()
    {
        FilesOf("b").Prepare(Member, "b", Prefix);
        await using var fleetd = await ServeAsync(200);

        Assert.Null(await Record.ExceptionAsync(() => MoveAsync(Files, daemonsRun: true)));
        Assert.Null(await Record.ExceptionAsync(() => MoveAsync(FilesOf("b"), daemonsRun: false)));

        Task MoveAsync(ClusterDirectory files, bool daemonsRun) =>
            AddressMove.AskAsync(files, MachineNamed("moved"), daemonsRun, tellsItself: true, Cancel);
    }

    [Fact]
    public async Task A_member_that_is_down_is_passed_over()
    {
        await StartAsync();
        await AddWorkerAsync();
        var (files, down) = (FilesOf("w"), MachineNamed("down").AsHost("down", MachineKey.Make()));
        await File.WriteAllTextAsync(files.RosterPath, (files.Roster! with { Members = [down, Store.Own] }).ToJson(), Cancel);
        await using var fleetd = await ServeAsync(200, "done\n");

        var run = await ProgramRun.OfAsync($"node leave --data-dir {Etcd.Root}/w");

        Assert.Equal((0, Stage.Left), (run.Code, files.Stage));
    }

    [Fact]
    public async Task A_certificate_of_the_CA_does_not_make_a_member()
    {
        await StartAsync();
        await AddWorkerAsync();
        File.Delete(Files.Tls.CertificateFile);
        Files.Prepare(Member, "removed", Prefix);
        await using var fleetd = await ServeAsync(200, "done\n");

        Assert.Matches("no member has confirmed", (await ProgramRun.OfAsync($"node leave --data-dir {Etcd.Root}/w")).Error);
    }

    [Theory]
    [InlineData(false, "Ok protection")]
    [InlineData(true, "Warning protection")]
    public async Task The_check_of_a_worker_takes_from_the_member_what_concerns_a_worker(bool hasFence, string protection)
    {
        await StartAsync();
        await AddWorkerAsync();
        var view = new MemberView(Store.Own, default, "", new(["/config"], hasFence ? TimeSpan.FromSeconds(7) : null), ["closed"]);
        await using var fleetd = await ServeAsync(200, JsonSerializer.Serialize(view, JoinJson.Default.MemberView));

        string[] results = await CheckWorkerAsync();

        Assert.All(["Warning ports", "Critical ports", "Warning clock", protection], result => Assert.Contains(result, results));
        Assert.DoesNotContain("Warning backup", results);
    }

    [Fact]
    public async Task The_check_warns_of_a_member_that_has_open_ports_and_fails()
    {
        await StartAsync();
        await AddWorkerAsync();
        using var peerPort = new TcpListener(Member.Address, Member.PeerPort);
        peerPort.Start();
        await using var fleetd = await ServeAsync(503);

        Assert.Contains("Warning ports", await CheckWorkerAsync());
    }

    [Fact]
    public async Task The_check_of_a_member_misses_the_protected_keys_of_another_one()
    {
        await StartAsync();
        await AddWorkerAsync();
        FilesOf("w").Begin(Member);
        var view = new MemberView(Store.Own, default, "", new(["/config"], null), []);
        await using var fleetd = await ServeAsync(200, JsonSerializer.Serialize(view, JoinJson.Default.MemberView));

        Assert.Contains("Warning protection", await CheckWorkerAsync());
    }

    private Task<HttpServer> ServeAsync(int status, string body = "") => StandInAsync(Files, Member.ApiPort, () => (status, body));

    private async Task<string[]> CheckWorkerAsync()
    {
        var fleet = new FleetConfig { MachineId = "w", StateDirectory = Etcd.Root, FetchDirectory = Etcd.Root, ContainerEngine = "none" };
        var results = await new MachineChecks(Place with { Files = FilesOf("w") }, Etcd.Data, fleet, Time).RunAsync(Cancel).Soon();
        return [.. results.Select(result => $"{result.Level} {result.Check}")];
    }
}
