using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>
/// A fleet of three hosts with a real systemd and three members of etcd. It tests failures that must not disturb a unit.
/// </summary>
public sealed class SystemdFleetTests
{
    /// <summary>Also writes <c>out/outages-MANAGER.tsv</c> with the number of units that each outage stopped or restarted.</summary>
    [Theory]
    [InlineData("systemd")]
    [InlineData("embedded")]
    [Repetitions]
    public async Task No_outage_disturbs_a_unit(string manager)
    {
        Repetition.LeaveToLongRun(when: manager == "embedded");
        NspawnHost.SkipUnlessPossible();
        await using var fleet = await SystemdFleet.StartAsync(
            Directory.CreateTempSubdirectory("coreutil-fleet-").FullName, $"unit_manager={manager}", "leave_running=true", "agent_ttl=\"12s\"");
        string[] units = ["s@1.service", "s@2.service", "s@3.service", "s@4.service", "all.service"];
        const string Start = "cd /root && fleetctl start s@1.service s@2.service s@3.service s@4.service all.service";
        var started = await fleet.RunAsync(0, $"""
            cd /root
            printf '[Service]\nExecStart=/bin/sleep 10000\n' >s@.service
            printf '[Service]\nExecStart=/bin/sleep 10000\n\n[X-Fleet]\nGlobal=true\n' >all.service
            {Start}
            """);
        Assert.True(started.ExitCode == 0, started.Output + started.Error);
        await fleet.UntilAsync(async () => (await fleet.MainPidsAsync(units)).Count == 7, 30, "not all units run");
        var before = await fleet.MainPidsAsync(units);
        var outages = new List<(string Kind, int Disturbed)>();
        var twoTtls = TimeSpan.FromSeconds(24);

        await CountAsync("etcd stopped for two TTLs", async () =>
        {
            await OnAllAsync(fleet, "systemctl stop etcd");
            await Task.Delay(twoTtls);
            await OnAllAsync(fleet, "systemctl start etcd");
        });
        await CountAsync("fleetd killed", () => OnAllAsync(fleet, "kill -KILL $(pidof fleetd)"));
        await CountAsync("fleetd restarted", () => OnAllAsync(fleet, "systemctl restart fleet"));
        await CountAsync("fleetd reloaded", () => OnAllAsync(fleet, "kill -HUP $(pidof fleetd)"));
        var reloads = await fleet.RunAsync(0, "journalctl _PID=$(pidof fleetd) --no-pager | grep -c 'Reloading configuration'; systemctl show -p Result --value fleet");
        Assert.Equal("1\nsuccess\n", reloads.Output);
        await CountAsync("fleetd of one host stopped for two TTLs", async () =>
        {
            await fleet.RunAsync(1, "systemctl stop fleet.socket fleet-tcp.socket fleet");
            await Task.Delay(twoTtls);
            await fleet.RunAsync(1, "systemctl start fleet.socket fleet-tcp.socket fleet");
        });

        // First one host is cut off for a time too short to be noticed. Then every host is isolated until all registrations have expired, and etcd has no
        // leader.
        await CountAsync("one host cut off for two seconds", () => CutOffAsync(TimeSpan.FromSeconds(2), 2));
        await CountAsync("every host cut off for two TTLs", () => CutOffAsync(twoTtls, 1, 2));
        await CountAsync("etcd empty", async () =>
        {
            await OnAllAsync(fleet, "systemctl stop etcd; rm -rf /var/lib/etcd");
            await OnAllAsync(fleet, "systemctl start etcd");
            await fleet.UntilAsync(async () => (await fleet.RunAsync(0, $"{Start} --no-block")).ExitCode == 0, 60, "the new registry takes no units");
            await Task.Delay(TimeSpan.FromSeconds(10));
            Assert.Equal(before, await fleet.MainPidsAsync(units));
            await fleet.RunAsync(0, "fleetctl adopt");
        });

        // An isolated host keeps its units running. After a TTL the other hosts start them too, as in upstream fleet, unless a grace period is configured.
        await fleet.PlugAsync(2, isIn: false);
        await Task.Delay(twoTtls, TestContext.Current.CancellationToken);
        outages.Add(("one host cut off for two TTLs", before.Except(await fleet.MainPidsAsync(units)).Count()));
        await fleet.PlugAsync(2, isIn: true);
        await UntilSettledAsync("one host was cut off");
        before = await fleet.MainPidsAsync(units);
        Assert.Equal(7, before.Count);
        await OnAllAsync(fleet, "echo 'engine_reschedule_grace=\"2m\"' >>/etc/fleet/fleet.conf; kill -HUP $(pidof fleetd)");
        await CountAsync("one host cut off for two TTLs, within engine_reschedule_grace", () => CutOffAsync(twoTtls, 2));

        await File.WriteAllLinesAsync(
            Path.Combine(Published.Root, "out", $"outages-{manager}.tsv"), outages.Select(outage => $"{outage.Kind}\t{outage.Disturbed}"), TestContext.Current.CancellationToken);
        Assert.All(outages, outage => Assert.Equal((outage.Kind, 0), outage));

        async Task CutOffAsync(TimeSpan time, params int[] hosts)
        {
            foreach (bool isIn in (bool[])[false, true])
            {
                foreach (int host in hosts)
                {
                    await fleet.PlugAsync(host, isIn);
                }

                await Task.Delay(isIn ? TimeSpan.Zero : time);
            }
        }

        async Task UntilSettledAsync(string kind)
        {
            await fleet.UntilAsync(
                async () => (await fleet.RunAsync(0, "fleetctl list-units --no-legend | grep -c '\tactive'")).Output == "7\n"
                    && (await fleet.RunAsync(0, "fleetctl list-machines --no-legend | wc -l")).Output == "3\n",
                90,
                $"after {kind} the cluster does not show its 7 units");
            await Task.Delay(TimeSpan.FromSeconds(4));
        }

        async Task CountAsync(string kind, Func<Task> disturb)
        {
            await disturb();
            await UntilSettledAsync(kind);
            var after = await fleet.MainPidsAsync(units);
            outages.Add((kind, before.Except(after).Union(after.Except(before)).Select(unit => unit.Key).Distinct().Count()));
            before = after;
        }
    }

    // systemd has forgotten both units by the time fleetd is back. Only its journal has their results.
    [Fact]
    public async Task A_command_that_ends_while_fleetd_is_away_runs_once_and_keeps_its_result_and_its_journal()
    {
        NspawnHost.SkipUnlessPossible();
        string directory = Directory.CreateTempSubdirectory("coreutil-fleet-").FullName;
        await using var fleet = await SystemdFleet.StartAsync(directory, "leave_running=true");
        await SucceedAsync($$"""
            cd /root
            here='[X-Fleet]\nMachineID={{fleet.Ids[0]}}\n'
            oneshot='[Service]\nType=oneshot\nExecStart=/bin/sh'
            echo 'until test -e /run/end; do sleep 0.1; done; echo "$1 has run" | tee -a /run/runs; test $1 = good' >command.sh
            printf "$oneshot /root/command.sh good\n$here" >good.service
            printf "$oneshot /root/command.sh db\n" >/run/systemd/system/db.service
            printf "[Unit]\nRequires=db.service\nAfter=db.service\n$oneshot /root/command.sh never\n$here" >never.service
            fleetctl start --no-block good.service never.service
            """);
        await UntilAsync("ls /run/fleet/units/.starts/{good,never}.service", "the commands do not begin");

        await SucceedAsync("systemctl stop fleet.socket fleet-tcp.socket fleet.service; touch /run/end");
        await UntilAsync("journalctl -q JOB_RESULT=done UNIT=good.service | grep .", "the command does not end");
        await UntilAsync("journalctl -q JOB_RESULT=dependency UNIT=never.service | grep .", "the dependency does not fail");
        await SucceedAsync("systemctl start fleet.service");

        foreach (var (unit, result) in ((string, string)[])[("good", "Done"), ("never", "Failed")])
        {
            string key = $"/_coreos.com/fleet/states/{unit}.service/{fleet.Ids[0]}";
            await UntilAsync($"etcdctl get {key} | grep '\"x-start\":\"{result}\"'", $"the start of {unit} is not {result}");
        }

        Assert.Equal("db has run\ngood has run\n", await SucceedAsync("sort /run/runs"));
        await SucceedAsync("fleetctl destroy good.service");
        await UntilAsync("! test -e /run/fleet/units/good.service", "the unit is not unloaded");
        await fleet.UntilAsync(
            async () => (await fleet.RunAsync(1, "fleetctl logs good")).Output.Contains("good has run", StringComparison.Ordinal),
            60,
            "another machine does not find the journal");

        async Task<string> SucceedAsync(string script)
        {
            var outcome = await fleet.RunAsync(0, script);
            Assert.True(outcome.ExitCode == 0, outcome.Output + outcome.Error);
            return outcome.Output;
        }

        Task UntilAsync(string test, string failure) =>
            fleet.UntilAsync(async () => (await fleet.RunAsync(0, test)).ExitCode == 0, 60, failure);
    }

    // systemd has opened the sockets of the API. The hosts still publish the addresses to each other.
    [Fact]
    public async Task A_global_unit_is_restarted_on_every_host_without_ssh()
    {
        NspawnHost.SkipUnlessPossible();
        await using var fleet = await SystemdFleet.StartAsync(Directory.CreateTempSubdirectory("coreutil-fleet-").FullName);
        await OnAllAsync(fleet, "systemctl stop ssh");
        var started = await fleet.RunAsync(0, """
            printf '[Service]\nExecStart=/bin/sleep 1000\n\n[X-Fleet]\nGlobal=true\n' >/root/all.service
            fleetctl start /root/all.service
            """);
        Assert.True(started.ExitCode == 0, started.Output + started.Error);
        await fleet.UntilAsync(async () => (await fleet.MainPidsAsync("all.service")).Count == 3, 30, "the unit does not run on every host");
        var before = await fleet.MainPidsAsync("all.service");

        var restarted = await fleet.RunAsync(0, "fleetctl restart all.service");

        Assert.True(restarted.ExitCode == 0, restarted.Output + restarted.Error);
        var after = await fleet.MainPidsAsync("all.service");
        Assert.Equal(3, after.Count);
        Assert.Empty(before.Intersect(after));
    }

    [Fact]
    public async Task Units_of_a_host_that_is_lost_or_has_left_move_to_the_others()
    {
        NspawnHost.SkipUnlessPossible();
        await using var fleet = await SystemdFleet.StartAsync(Directory.CreateTempSubdirectory("coreutil-fleet-").FullName);
        var started = await fleet.RunAsync(0, """
            cd /root
            printf '[Service]\nExecStart=/bin/sleep 1000\n\n[X-Fleet]\nMachineMetadata=hostname=n3\nMachineMetadata=hostname=n2\n' >a.service
            fleetctl start a.service
            """);
        Assert.True(started.ExitCode == 0, started.Output + started.Error);
        Assert.Equal("a.service\t172.18.1.2\n", (await WhereAsync()).Replace($"{fleet.Ids[1]}/", "", StringComparison.Ordinal));

        // After an orderly stop of fleetd the unit stops there, and starts on another host at the next pass.
        await fleet.RunAsync(1, "systemctl stop fleet.socket fleet-tcp.socket fleet");
        await fleet.UntilAsync(async () => (await WhereAsync()).Contains("172.18.1.3", StringComparison.Ordinal), 20, "the unit does not move");
        Assert.Equal("inactive\n", (await fleet.RunAsync(1, "systemctl is-active a.service")).Output);
        Assert.Equal("success\n", (await fleet.RunAsync(1, "systemctl show -p Result --value fleet")).Output);
        await fleet.RunAsync(1, "systemctl start fleet.socket fleet-tcp.socket fleet");
        await fleet.UntilAsync(async () => (await fleet.RunAsync(0, "fleetctl list-machines --no-legend | wc -l")).Output == "3\n", 20, "the machine is not back");

        // The power of the other host fails. It has a member of etcd, and may have the leading engine.
        await fleet.CrashAsync(2);
        await fleet.UntilAsync(async () => (await WhereAsync()).Contains("172.18.1.2", StringComparison.Ordinal), 40, "the lost machine's unit does not move");
        await fleet.UntilAsync(async () => (await fleet.RunAsync(1, "systemctl is-active a.service")).Output == "active\n", 20, "the unit does not run");

        Task<string> WhereAsync() => ReadAsync("fleetctl list-units --no-legend --full --fields=unit,machine");

        async Task<string> ReadAsync(string command) => (await fleet.RunAsync(0, command)).Output;
    }

    [Fact]
    public async Task A_unit_that_stops_for_longer_than_the_TTL_moves_only_afterwards()
    {
        NspawnHost.SkipUnlessPossible();
        await using var fleet = await SystemdFleet.StartAsync(Directory.CreateTempSubdirectory("coreutil-fleet-").FullName, "agent_ttl=\"6s\"");
        const string Start = @"printf '[Service]\nExecStart=/bin/sleep 1000\nExecStop=/bin/sh -c ""until [ -f /done ]; do sleep 1; done""\n' >/a.service; fleetctl start /a.service";
        (await fleet.RunAsync(0, Start)).Of(Start);
        var before = await fleet.MainPidsAsync("a.service");
        Assert.Equal(["0/a.service"], before.Keys);

        await fleet.RunAsync(0, "systemctl stop --no-block fleet.socket fleet-tcp.socket fleet; sleep 30");

        Assert.Equal(before, await fleet.MainPidsAsync("a.service"));
        await fleet.RunAsync(0, "touch /done");
        await fleet.UntilAsync(async () => (await fleet.MainPidsAsync("a.service")).Keys.ToArray() is [not "0/a.service"], 30, "the unit does not move");
    }

    private static async Task OnAllAsync(SystemdFleet fleet, string command)
    {
        for (int host = 0; host < 3; host++)
        {
            await fleet.RunAsync(host, command);
        }
    }
}
