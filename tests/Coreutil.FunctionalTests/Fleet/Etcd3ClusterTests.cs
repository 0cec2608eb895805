using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Cluster;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>A fleet on an existing cluster of etcd 3 with three members, which has only the v3 API.</summary>
public sealed class Etcd3ClusterTests : IDisposable
{
    private static readonly string[] _units = ["s@1.service", "s@2.service", "s@3.service"];
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Repetitions]
    public async Task No_failure_of_a_member_disturbs_a_unit()
    {
        Repetition.LeaveToLongRun();
        string program = DebianEtcd.Find();
        await using var network = await ClusterNetwork.CreateAsync(3);
        ClusterMember[] members =
        [
            .. Enumerable.Range(0, 3).Select(number => new ClusterMember(
                string.Create(CultureInfo.InvariantCulture, $"e{number}"), network.Address(number), network.Namespace(number), _directory[$"e{number}"]) { Program = program }),
        ];
        string cluster = string.Join(',', members.Select(member => $"{member.Name}={member.PeerUrl}"));
        string etcd = string.Join(',', members.Select(member => member.ClientUrl));
        var machines = new List<FleetMachine>();
        try
        {
            foreach (var member in members)
            {
                member.Arguments = ["--initial-cluster", cluster];
                member.Start();
            }

            for (int number = 1; number <= 3; number++)
            {
                var machine = new FleetMachine(_directory[$"m{number}"], string.Create(CultureInfo.InvariantCulture, $"{number}{new string('a', 31)}"), etcd);
                machines.Add(machine);
                await machine.StartAsync();
                await machine.UntilRegisteredAsync();
            }

            await File.WriteAllTextAsync(_directory["s@.service"], "[Service]\nExecStart=/bin/sleep 1000\n\n[X-Fleet]\nConflicts=s@*.service\n");
            var started = await machines[0].FleetctlAsync(["start", .. _units.Select(unit => _directory[unit])]);
            Assert.True(started.ExitCode == 0, started.Error);
            var before = await MainPidsAsync(machines);
            Assert.Equal(3, before.Count);
            await UntilStatusAsync(machines[0], "Machines: 3 up, 0 lost\n(.*\n)+etcd: 3 of 3 members healthy\n");

            foreach (var member in members)
            {
                // Four times the TTL of the machines.
                await member.SignalAsync("STOP");
                await Task.WhenAll(
                    Task.Delay(TimeSpan.FromSeconds(12)),
                    UntilStatusAsync(machines[0], $@"etcd: 2 of 3 members healthy\n\n.*\n\w+\s+{member.Name}\s.*unhealthy"));
                await member.SignalAsync("CONT");
                await UntilUndisturbedAsync(machines, before, $"the pause of {member.Name}");

                await member.EndAsync("KILL");
                await Task.Delay(TimeSpan.FromSeconds(12));
                member.Start();
                await UntilUndisturbedAsync(machines, before, $"the end of {member.Name}");
            }

            // The machines still reach this member, but it has no leader.
            await network.IsolateAsync(0);
            await UntilUndisturbedAsync(machines, before, "a partition of etcd");
            await Task.Delay(TimeSpan.FromSeconds(12));
            await UntilUndisturbedAsync(machines, before, "a long partition of etcd");
            await network.HealAsync();
            await UntilUndisturbedAsync(machines, before, "the end of the partition");
        }
        finally
        {
            foreach (var machine in machines)
            {
                await machine.DisposeAsync();
            }

            foreach (var member in members)
            {
                await member.DisposeAsync();
            }
        }
    }

    private static async Task<SortedDictionary<string, string>> MainPidsAsync(IEnumerable<FleetMachine> machines)
    {
        var all = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (var machine in machines)
        {
            foreach (var (unit, pid) in await machine.MainPidsAsync(_units))
            {
                all[unit] = pid;
            }
        }

        return all;
    }

    private static Task UntilStatusAsync(FleetMachine machine, string pattern) => machine.Process.UntilAsync(
        async () => Regex.IsMatch((await machine.FleetctlAsync("status")).Output, pattern),
        TimeSpan.FromMinutes(2),
        $"status lacks {pattern}");

    private static async Task UntilUndisturbedAsync(List<FleetMachine> machines, SortedDictionary<string, string> before, string after)
    {
        await machines[0].Process.UntilAsync(
            async () => (await machines[0].FleetctlAsync("list-machines", "--no-legend")).Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length == 3,
            TimeSpan.FromSeconds(60),
            $"after {after} not all machines are registered");
        Assert.Equal(before, await MainPidsAsync(machines));
    }
}
