using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Operation;
using Coreutil.FunctionalTests.Releases;
using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Backups.BackupSite;

namespace Coreutil.FunctionalTests.Backups;

/// <summary>
/// Crashes a real host at each step of a move and a restore. The data lies on two workers, so each host has only one role. A crash can
/// miss a step that takes only milliseconds, but InterruptedTransferTests hits those on simulated machines.
/// </summary>
public sealed class TransferCrashTests(ITestOutputHelper output)
{
    private const string HasOneCurrentCopy = "[ $(fleetctl data list --fields state | grep -c current) = 1 ]";

    public static MatrixTheoryData<string, string> Cases => new(["Move", "Restore"], ["engine", "source", "target"]);

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task On_the_built_in_etcd_one_copy_is_current_and_the_same_command_continues(string kind, string victim)
    {
        SkipUnlessSoaking();
        await using var network = await HostNetwork.StartAsync();
        await StartAsync(network, setupFlags: "", inviteFlags: "");
        await CrashAtEachStepAsync(network, kind, victim);
    }

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task On_an_external_etcd_one_copy_is_current_and_the_same_command_continues(string kind, string victim)
    {
        SkipUnlessSoaking();
        await using var network = await HostNetwork.StartAsync();
        await StartAsync(
            network,
            $"--etcd {ExternalEtcdTests.Url} {ExternalEtcdTests.Tls} --etcd-user fleet --etcd-password-file /tls/fleet.password",
            "--etcd-user edge --etcd-password-file /tls/edge.password",
            await ExternalEtcdTests.StartEtcdAsync(network));
        await CrashAtEachStepAsync(network, kind, victim);
    }

    /// <summary>The registrations and the units of the tasks outlast a fleetd, so the run has no reason to fail.</summary>
    [Fact]
    public async Task A_move_succeeds_although_the_fleetd_of_both_its_machines_is_killed_at_each_step()
    {
        SkipUnlessSoaking();
        await using var network = await HostNetwork.StartAsync();
        await StartAsync(network, setupFlags: "", inviteFlags: "");
        var (engine, source, target) = (network["n1"], network["n2"], network["n3"]);

        var move = engine.RunAsync("fleetctl data move db n3", TimeSpan.FromMinutes(6));
        for (var step = (Number: -1, Action: ""); step.Action != "Start";)
        {
            const string Kill = "systemctl reset-failed fleet; systemctl kill -s KILL fleet; systemctl restart fleet";
            step = await AwaitStepAsync(engine, "Move", step.Number + 1, move);
            await Task.WhenAll(source.ShellAsync(Kill), target.ShellAsync(Kill));
            output.WriteLine($"Each fleetd has crashed in step {step.Number}, {step.Action}");
        }

        Assert.Contains("Moved db.service", (await move).Of("the move"), StringComparison.Ordinal);
        await AssertContinuesAsync(source, Log, target, Log);
    }

    /// <summary>Leaves the engine on n1, and the counter on n2.</summary>
    private static async Task StartAsync(HostNetwork network, string setupFlags, string inviteFlags, params string[] binds)
    {
        await Task.WhenAll(BootAsync(network, 1, binds), BootAsync(network, 2), BootAsync(network, 3), StartStoreAsync(network));
        var engine = network["n1"];
        await engine.TypeAsync($"coreutil setup {setupFlags}; {SetVault}; {WriteCounter("db", "disk/db", "DynamicUser=yes")}");
        string[] joins = await SetupTests.InviteAsync(engine, 2, $"--worker {inviteFlags}");
        await network["n2"].ShellAsync(joins[0]);
        await engine.TypeAsync("fleetctl drain n1; fleetctl deploy --wait 0s db.service");
        await network["n3"].ShellAsync(joins[1]);
    }

    /// <summary>Returns the number and the action of the present step, as soon as the command's run has reached the given one.</summary>
    private static async Task<(int Number, string Action)> AwaitStepAsync(NspawnHost engine, string kind, int step, Task<Outcome> command)
    {
        string socket = engine.Inside("/run/fleet.sock");
        using var handler = new SocketsHttpHandler { UseProxy = false };
        handler.ConnectCallback = (_, cancel) => FleetTour.ConnectAsync(socket, cancel);
        using var client = new HttpClient(handler);
        while (!command.IsCompleted)
        {
            var run = JsonNode.Parse(await client.GetStringAsync(new Uri("http://localhost/fleet/v1/x-data/backups")))![0]!["runs"]![0]!;
            int done = (int)run["done"]!;
            if ((string?)run["request"]!["kind"] == kind && !(bool)run["isOver"]! && done >= step)
            {
                return (done, (string)run["steps"]![done]!["action"]!);
            }

            await Task.Delay(done + 1 == step ? 20 : 100);
        }

        throw new InvalidOperationException($"the command has ended before step {step}: {await command}");
    }

    private async Task CrashAtEachStepAsync(HostNetwork network, string kind, string victim)
    {
        var engine = network["n1"];
        var (source, target) = ("n2", "n3");
        bool isMove = kind == "Move";
        for (var step = (Number: -1, Action: ""); step.Action != "Start"; (source, target) = (target, source))
        {
            int round = step.Number + 1;
            await network[source].ShellAsync($"echo {round} >/var/lib/disk/db/round");
            if (!isMove)
            {
                await engine.TypeAsync("fleetctl data backup db");
            }

            string command = isMove ? $"fleetctl data move db {target}" : $"fleetctl data restore db --to {target}";
            var interrupted = engine.RunAsync(command, TimeSpan.FromMinutes(6));
            step = await AwaitStepAsync(engine, kind, round, interrupted);
            var crashed = network[victim switch { "source" => source, "target" => target, _ => "n1" }];
            await crashed.RestartAsync();
            output.WriteLine($"The {victim} has crashed in step {step.Number}, {step.Action}");

            // The registration from before the crash is listed until it expires, and only then can the machine register again.
            await crashed.TypeAsync("until journalctl -b -u fleet | grep 'registered with address'; do sleep 1; done");
            await engine.UntilAsync("[ $(fleetctl list-machines --no-legend | wc -l) = 3 ]");

            // The first command joins the interrupted run, and may share its failure.
            await engine.TypeAsync($"{HasOneCurrentCopy}; {command} || {command}; {HasOneCurrentCopy}");
            await interrupted;
            await network[target].UntilAsync($"grep -x {round} /var/lib/disk/db/round && {{ {Counts}; }}");
            await network[source].ShellAsync("! systemctl is-active db");
            if (isMove)
            {
                await AssertContinuesAsync(network[source], Log, network[target], Log);
            }
        }
    }
}
