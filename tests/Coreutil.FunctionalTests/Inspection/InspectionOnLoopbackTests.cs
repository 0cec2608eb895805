using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Inspection;

/// <summary>fleetctl exec, top and logs --since with unitd.</summary>
public sealed class InspectionOnLoopbackTests : IDisposable
{
    private const string Busy = $"[Service]\nExecStart=/bin/sh -c '{InspectionChecks.Load}'\n";
    private const string OnSecond = "[X-Fleet]\nMachineMetadata=number=2\n";
    private readonly TemporaryDirectory _directory = new();
    private readonly InspectionChecks _checks;

    public InspectionOnLoopbackTests() => _checks = new(RunAsync);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Exec_and_top_reach_the_units_of_another_machine()
    {
        await using var cluster = await FleetCluster.StartAsync(_directory, 2, "--agent-ttl=2m", "--etcd-request-timeout=10");
        await cluster.WriteUnitAsync("web.service", InspectionChecks.RetitledService + OnSecond);
        await cluster.WriteUnitAsync("busy.service", Busy + OnSecond);
        await _checks.ShellAsync("fleetctl start web.service busy.service");

        await _checks.CheckStreamsAsync("web");
        await _checks.CheckSurroundingsAsync("web");
        await _checks.CheckLoadAsync("busy");
        Assert.Equal(new(127, "", "nothing: command not found\n"), await RunAsync("fleetctl exec web nothing"));
        Assert.Equal(137, (await RunAsync("fleetctl exec web sh -c 'kill -9 $$'")).ExitCode);
        Assert.EndsWith("\r\n50000\r\n", await _checks.ShellAsync("fleetctl exec -t web seq 50000"), StringComparison.Ordinal);

        // A command ends with its client, and with its unit, even if it ignores the polite signals.
        string pid = await _checks.ShellAsync("""fleetctl exec web sh -c 'trap "" HUP; exec yes $$' | head -n 1""");
        await _checks.UntilAsync($"! test -e /proc/{pid.Trim()}");
        var stopped = await RunAsync("""fleetctl exec web sh -c 'trap "" TERM; echo; sleep 1000' | { read; fleetctl stop web; }""");
        Assert.Contains("the unit has ended", stopped.Error, StringComparison.Ordinal);
        await _checks.UntilAsync("fleetctl exec web true 2>&1 | grep 'it has no running process'");

        await cluster[1].EndAsync("KILL");
        var partial = await RunAsync("fleetctl top");
        Assert.Equal(1, partial.ExitCode);
        Assert.Matches(@"1aaaaaaa.*\d%.*\n2aaaaaaa\S+\s+\S+(\s+-){4}\n", partial.Output);
        Assert.StartsWith("Unable to measure machine 2aaaaaaa.../127.0.0.1: does not answer", partial.Error, StringComparison.Ordinal);
        Assert.Contains("does not answer", (await RunAsync("fleetctl exec busy true")).Error, StringComparison.Ordinal);
        await cluster[1].StartAsync();
        await _checks.UntilAsync("fleetctl exec busy true");
    }

    [Fact]
    public async Task A_node_without_root_and_cgroups_runs_commands_and_measures()
    {
        string[] asUser = Environment.IsPrivilegedProcess ? ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] : [];
        File.WriteAllText(_directory["web.service"], InspectionChecks.RetitledService);
        File.WriteAllText(_directory["busy.service"], Busy);

        // That user may be unable to read the build's directory. The managed build needs the files beside its program.
        await _checks.ShellAsync($$"""
            program=$(readlink -f '{{Published.Binary}}'); mkdir bin; cp "$program" bin
            [ ! -e "$program.dll" ] || cp "${program%/*}"/*.{dll,json} bin
            [ $(id -u) != 0 ] || chown -R 65534 .
            """);
        string[] options = ["--data-dir", _directory["m1"], "--address", "127.0.0.1", "--port", $"{FreePorts.NextRow(4)}"];
        await using var node = await Daemon.StartAsync(
            "env",
            ["-C", _directory.Path, $"HOME={_directory.Path}", .. asUser, _directory["bin/coreutil"], "node", .. options],
            () => Task.FromResult(File.Exists(_directory["m1/fleet.sock"])));
        try
        {
            await _checks.UntilAsync("fleetctl start web.service busy.service");

            await _checks.CheckSurroundingsAsync("web");
            await _checks.CheckLoadAsync("busy");
            Assert.StartsWith("/dev/pts/", await _checks.ShellAsync("fleetctl exec -t web tty"), StringComparison.Ordinal);
        }
        finally
        {
            await node.EndAsync("TERM");
        }
    }

    [Theory]
    [InlineData(StoreKind.BuiltIn)]
    [InlineData(StoreKind.Etcd3)]
    [Repetitions]
    public async Task Logs_since_a_time_has_the_lines_from_before_a_crash_and_a_move(StoreKind store)
    {
        Repetition.LeaveToLongRun(when: store == StoreKind.Etcd3);
        await using var cluster = await FleetCluster.StartAsync(_directory, store, 3, "--agent-ttl=8s");
        await cluster.WriteUnitAsync("web.service", "[Service]\nExecStart=/bin/sh -c 'echo hello; exec sleep 1000'\n");
        const string Machines = "fleetctl logs --since 1h web | tee /dev/stderr | grep ': hello' | cut -c13 | uniq | tr -d '\\n'";
        await _checks.ShellAsync("fleetctl drain 1a 2a && fleetctl start web.service && fleetctl undrain 2a");
        await _checks.UntilAsync($"{Machines} | grep -x 3");

        await cluster[2].EndAsync("KILL");
        await FleetMachine.EndSupervisorAsync(_directory["m3"]);
        await _checks.UntilAsync($"{Machines} | grep -x 2");
        await _checks.UntilAsync("fleetctl logs --since 1h web 2>&1 | grep 'web.service 3aaaaaaa...: .* does not answer, so the lines'");
        await _checks.ShellAsync("fleetctl undrain 1a && fleetctl drain 2a");
        await cluster[2].StartAsync();

        // The third machine gives the unit up only now, and so after the second.
        await _checks.UntilAsync($"{Machines} | grep -x 231");
        await _checks.ShellAsync("fleetctl logs --machine 3a web | grep hello && fleetctl journal --machine 3a web | grep hello");
        await _checks.ShellAsync("fleetctl destroy web");
        await _checks.UntilAsync($"{Machines} | grep -x 231");
    }

    private Task<Outcome> RunAsync(string script)
    {
        var environment = new Dictionary<string, string>
        {
            ["FLEETCTL_ENDPOINT"] = $"unix://{_directory["m1/fleet.sock"]}",
            ["PATH"] = $"{Published.Links}:{Environment.GetEnvironmentVariable("PATH")}",
        };
        return Published.RunAsync("bash", ["-c", script], TimeSpan.FromMinutes(2), environment, _directory.Path);
    }
}
