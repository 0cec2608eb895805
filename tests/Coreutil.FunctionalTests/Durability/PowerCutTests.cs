using System.Diagnostics;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Faults;
using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Durability;

/// <summary>docs/reference/faults.md, "A power cut". Each cut drops the writes that were not synced.</summary>
public sealed class PowerCutTests
{
    private const int Seed = 97;

    private readonly Random _random = new(Seed);
    private int _round = 770_000;

    [Fact]
    public Task A_job_and_the_files_of_cloud_config_outlast_a_cut_after_their_success() =>
        RunAsync("ext4", cutsWithin: 0, command => command.Name is "cloud-config" or "job");

    [Theory]
    [InlineData("ext4")]
    [InlineData("xfs")]
    public Task Each_success_outlasts_a_cut_and_each_interrupted_command_can_be_repeated(string fileSystem)
    {
        SkipUnlessSoaking("power");
        int cuts = int.Parse(Environment.GetEnvironmentVariable("COREUTIL_CUTS") ?? "2", provider: null);
        return RunAsync(fileSystem, cuts, command => Cells.Selects($"{command.Name}/{fileSystem}"));
    }

    private async Task RunAsync(string fileSystem, int cutsWithin, Func<ChangingCommand, bool> isChosen)
    {
        await using var faults = await FaultyNetwork.StartAsync();
        faults.FileSystem = fileSystem;
        var host = await faults.BootAsync(1, $"{await Published.Release}:/root/release", BackupSite.ResticOf(1));

        // This host boots so quickly that its fleetd would wait for the end of its old registration.
        await host.ShellAsync("systemctl mask --now docker.socket docker containerd; echo FLEET_AGENT_TTL=6s >>/etc/default/fleet");
        foreach (var command in ChangingCommand.OfBareHost.Where(isChosen))
        {
            await JudgeAsync(command);
        }

        await host.TypeAsync($"[ -e /usr/bin/coreutil ] || {ChangingCommand.Install}; coreutil setup");
        foreach (var command in ChangingCommand.OfCluster.Where(isChosen))
        {
            await JudgeAsync(command with { Check = $"{command.Check} && fleetctl status | grep '1 up'" });
        }

        async Task JudgeAsync(ChangingCommand command)
        {
            var duration = await CutAfterAsync(host, faults[1], command);
            for (int cut = 0; cut < cutsWithin; cut++)
            {
                await CutWithinAsync(host, faults[1], command, duration * _random.NextDouble());
            }

            Report($"| {command.Name} | {fileSystem} | is there after the boot | succeeds again after {cutsWithin} cuts within it |");
        }
    }

    /// <summary>Returns how long the command has taken.</summary>
    private async Task<TimeSpan> CutAfterAsync(NspawnHost host, FaultyHost faults, ChangingCommand command)
    {
        await PrepareAsync(host, command);
        var watch = Stopwatch.StartNew();
        await host.TypeAsync(InRound(command.Command));
        var duration = watch.Elapsed;
        var boot = await faults.CutPowerAsync();
        await boot();
        await host.UntilAsync(InRound(command.Check));
        return duration;
    }

    private async Task CutWithinAsync(NspawnHost host, FaultyHost faults, ChangingCommand command, TimeSpan delay)
    {
        await PrepareAsync(host, command);
        var interrupted = host.RunAsync(InRound(command.Command));
        await Task.Delay(delay);
        var boot = await faults.CutPowerAsync();
        await interrupted;
        await boot();
        if (!ChangingCommand.OfBareHost.Any(bare => bare.Name == command.Name))
        {
            await host.UntilAsync("fleetctl status | grep '1 up'");
        }

        await host.TypeAsync($"echo 'after a cut at {delay.TotalSeconds:0.00} s'; {InRound(command.Command)}");
        await host.UntilAsync(InRound(command.Check));
    }

    private Task<string> PrepareAsync(NspawnHost host, ChangingCommand command)
    {
        _round++;
        return host.TypeAsync($"{InRound(command.Prepare)}\nsync --file-system /root");
    }

    private string InRound(string script) => $"cd /root; n={_round}; {script}";
}
