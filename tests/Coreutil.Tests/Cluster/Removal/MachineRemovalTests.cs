using Coreutil.Applets.Membership;
using Coreutil.Cluster.Removal;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Tests.Cluster.Removal;

public sealed class MachineRemovalTests : PreparedMember
{
    [Fact]
    public async Task A_removal_is_not_complete_while_a_member_has_registered_no_machine_key()
    {
        await Etcd.StartAsync();
        var worker = await ListWorkerAsync();
        Assert.Matches("its key still counts", await RefusalOfAsync(FinishAsync(worker)));

        await Store.RegisterAsync(Cancel);
        await FinishAsync(worker);

        Assert.True((await ReadRosterAsync()).IsClosed);
        Assert.Equal(["replaced the key for secrets"], Reports);
    }

    [Fact]
    public async Task A_removal_outlasts_a_short_outage_of_the_store_and_reports_a_long_one()
    {
        await StartAsync();
        var worker = await ListWorkerAsync();
        await Etcd.StopAsync();
        await Assert.ThrowsAsync<EtcdUnavailableException>(() => Time.PassUntilAsync(FinishAsync(worker), TimeSpan.FromSeconds(10)));

        var removal = FinishAsync(worker);
        await Time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(200));
        await Etcd.StartAsync();
        await Time.PassUntilAsync(removal, TimeSpan.FromMilliseconds(200));

        Assert.True((await ReadRosterAsync()).Hosts["w"].IsRemoved);
    }

    [Fact]
    public async Task A_user_who_does_not_agree_changes_nothing()
    {
        await StartAsync();
        var worker = await AddWorkerAsync();
        var command = new RemoveCommand(TestNodes.Context(TextWriter.Null, TextWriter.Null), Place, isForced: true, Cancel);

        Assert.Equal("nothing was changed", await RefusalOfAsync(command.RemoveAsync("w", drains: false, asks: true)));

        Assert.Equal(worker, (await ReadRosterAsync()).Hosts["w"]);
    }

    [Theory]
    [InlineData("leave", "\n", "nothing was changed")]
    [InlineData("leave", "no\n", "nothing was changed")]
    [InlineData("leave", "y\n", "the last one cannot leave")]
    [InlineData("leave", " Yes \n", "the last one cannot leave")]
    [InlineData("leave --yes", "", "the last one cannot leave")]
    public async Task On_a_terminal_a_machine_begins_to_leave_only_after_a_yes(string line, string answer, string result)
    {
        var error = new SharedText();
        var context = TestNodes.Context(TextWriter.Null, error) with { In = new StringReader(answer), IsInputTerminal = true };

        await Multicall.RunAsync(AppletTable.All, context, ["coreutil", "node", .. line.Split(' '), "--data-dir", Etcd.Root], Cancel);

        Assert.Matches(result, $"{error}");
    }

    [Fact]
    public async Task A_removal_without_a_drain_promises_no_move_of_data() =>
        Assert.Equal(2, (await ProgramRun.OfAsync($"node remove w --now --with-data --data-dir {Etcd.Root}")).Code);

    [Fact]
    public async Task A_machine_that_is_removed_without_a_drain_waits_for_no_further_step()
    {
        await StartAsync();
        await Store.Roster.WriteAsync(await AddWorkerAsync() with { State = HostState.Removed }, Cancel);

        var watch = new RosterWatch(FilesOf("w").Roster!).RunAsync(Store.Keys, Store.Http, Store.Paths, TimeProvider.System, Cancel);

        Assert.False((await Assert.ThrowsAsync<MachineRemovedException>(() => watch.Soon())).IsLeaving);
    }

    private async Task<ListedMachine> ListWorkerAsync()
    {
        await AddWorkerAsync();
        return (await ClusterFacts.ReadAsync(Store, Place.Applet, Cancel)).Machines.Single(machine => machine.Id == "w");
    }

    private async Task FinishAsync(ListedMachine machine)
    {
        using var fleet = Store.OpenRegistry();
        await new MachineRemoval(Place, Store, fleet, Reports.Add, progress: null, Time).FinishAsync(machine, Cancel).Soon();
    }
}
