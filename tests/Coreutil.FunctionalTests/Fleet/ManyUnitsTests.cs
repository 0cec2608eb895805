using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>The commands of fleetctl that work on many units, on three hosts.</summary>
public sealed class ManyUnitsTests
{
    [Theory]
    [InlineData("systemd")]
    [InlineData("embedded")]
    [Repetitions]
    public async Task An_operator_scales_watches_reads_and_destroys_a_service(string manager)
    {
        Repetition.LeaveToLongRun(when: manager == "embedded");
        NspawnHost.SkipUnlessPossible();
        await using var fleet = await SystemdFleet.StartAsync(Directory.CreateTempSubdirectory("coreutil-fleet-").FullName, $"unit_manager={manager}", "agent_ttl=\"60s\"");
        await RunAsync("""
            printf '[Service]\nExecStart=/bin/sh -c "seq -f line%%%%g 15; exec sleep 10000"\n' >web@.service
            (cat web@.service; printf '[X-Fleet]\nGlobal=true\n') >all.service
            fleetctl submit web@.service
            fleetctl start all web@blue
            systemd-run -p StandardOutput=file:/root/followed fleetctl logs -f --since 1h 'web@*'
            systemd-run -p StandardOutput=file:/root/watched fleetctl list-units --watch -o json --fields=unit,active
            """);
        await UntilAsync("grep -c ': line' followed", "15\n");

        await RunAsync("fleetctl scale web 3");
        await UntilAsync("grep -c '^web@[123].service .*: line' followed", "45\n");
        await UntilAsync("tail -n 1 watched | grep -o ':\"active\"' | wc -l", "7\n");
        await UntilAsync("fleetctl logs --since 1h all | grep ': line1$' | cut -d'|' -f1", "all.service 1ccccccc... \nall.service 2ccccccc... \nall.service 3ccccccc... \n");
        Assert.Equal("6\n", await RunAsync("fleetctl logs -n 2 all | wc -l"));
        await UntilAsync("fleetctl logs --since now all 'web@*'", "");

        Assert.Equal("Destroyed web@3.service\nDestroyed web@2.service\n", await RunAsync("fleetctl scale web 1"));
        await RunAsync("fleetctl stop 'web@?'; fleetctl start 'web@?'; fleetctl restart 'web@b*'; fleetctl status 'w*'; fleetctl why 'w*'; fleetctl cat 'a*'");
        Assert.Equal(1, (await fleet.RunAsync(0, "fleetctl destroy all 'typo*'")).ExitCode);
        Assert.Equal(1, (await fleet.RunAsync(0, "fleetctl destroy '*.service'")).ExitCode);
        Assert.Equal("Destroyed web@1.service\nDestroyed web@blue.service\n", await RunAsync("fleetctl destroy 'web*'"));
        var left = JsonNode.Parse(await RunAsync("fleetctl list-unit-files -o json"))!.AsArray();
        Assert.Equal([("all.service", true), ("web@.service", false)], left.Select(unit => ((string)unit!["unit"]!, (bool)unit["global"]!)));

        async Task<string> RunAsync(string script) => (await fleet.RunAsync(0, $"set -e; cd /root\n{script}")).Of(script);

        Task UntilAsync(string script, string output) => fleet.UntilAsync(
            async () => await fleet.RunAsync(0, $"cd /root; {script}") is { ExitCode: 0 } outcome && outcome.Output == output, 90, $"{script} does not print {output}");
    }
}
