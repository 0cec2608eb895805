namespace Coreutil.FunctionalTests;

/// <summary>The programs of one node work together on free ports, also without root.</summary>
[LoopbackTest]
public sealed class NodeOnLoopbackTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Fleet_runs_a_unit_whose_key_reaches_a_file_of_confd()
    {
        Directory.CreateDirectory(_directory["confd/conf.d"]);
        Directory.CreateDirectory(_directory["confd/templates"]);
        File.WriteAllText(_directory["confd/templates/state.tmpl"], """{{getv "/web/state" "absent"}}""");
        File.WriteAllText(_directory["confd/conf.d/state.toml"], $"""
            [template]
            src = "state.tmpl"
            dest = "{_directory["state"]}"
            keys = ["/"]
            """);
        int port = FreePorts.NextRow(4);
        string etcdctl = $"'{Published.Link("etcdctl")}' --endpoints http://127.0.0.1:{port} --timeout 1m --total-timeout 1m";
        File.WriteAllText(_directory["web.service"], $"""
            [Service]
            ExecStartPre={etcdctl} set /web/state started
            ExecStart=/bin/sleep 1000
            ExecStopPost={etcdctl} set /web/state stopped
            """);
        string[] places = ["--data-dir", _directory["node"], "--confdir", _directory["confd"]];
        await using var node = await Daemon.StartAsync(
            Published.Binary,
            ["node", .. places, "--address", "127.0.0.1", "--port", $"{port}"],
            () => Task.FromResult(File.Exists(_directory["node/fleet.sock"])));
        await UntilRenderedAsync(node, "absent");

        await FleetctlAsync("start", _directory["web.service"]);
        await UntilRenderedAsync(node, "started");
        await FleetctlAsync("destroy", "web.service");
        await UntilRenderedAsync(node, "stopped");

        Assert.Equal(0, await node.EndAsync("TERM"));
    }

    [Fact]
    public async Task No_umask_lets_all_users_write_to_a_socket_or_the_state_and_the_group_keeps_its_rights()
    {
        string[] options = ["--data-dir", _directory["node"], "--address", "127.0.0.1", "--port", $"{FreePorts.NextRow(4)}"];
        await using var node = await Daemon.StartAsync(
            "/bin/sh",
            ["-c", "umask 0; exec \"$@\"", "sh", Published.Binary, "node", .. options],
            () => Task.FromResult(File.Exists(_directory["node/fleet.sock"])));

        string find = $"find '{_directory["node"]}' -ignore_readdir_race ! -type l";
        string open = await Published.ShellAsync($"{find} -perm -o+w");
        string shared = await Published.ShellAsync($"{find} -perm -g+w");

        Assert.Equal("", open);
        Assert.NotEqual("", shared);
        Assert.Equal(0, await node.EndAsync("TERM"));
    }

    // The socket of fleet opens just before unitd is started, so the signal mostly arrives while unitd does not listen yet.
    [Fact]
    public async Task A_node_that_is_stopped_during_its_start_leaves_no_unitd_and_no_socket()
    {
        await using var node = await Daemon.StartAsync(
            Published.Binary,
            ["node", "--data-dir", _directory["node"], "--address", "127.0.0.1", "--port", $"{FreePorts.NextRow(4)}"],
            () => Task.FromResult(File.Exists(_directory["node/fleet.sock"])));

        Assert.Equal(0, await node.EndAsync("TERM"));

        // unitd and its guard have the state directory as an argument, and end just after their socket has closed.
        string unitdRuns = $"grep -qsz \"^{_directory["node/unitd"]}$\" /proc/[0-9]*/cmdline";
        await Published.ShellAsync($"timeout 30 sh -c 'while {unitdRuns}; do sleep 0.1; done'");
        Assert.False(File.Exists(_directory["node/fleet.sock"]));
    }

    private Task UntilRenderedAsync(Daemon node, string text) => node.UntilAsync(
        () => Task.FromResult(File.Exists(_directory["state"]) && File.ReadAllText(_directory["state"]) == text),
        TimeSpan.FromMinutes(1),
        $"confd does not write '{text}'");

    private async Task FleetctlAsync(string command, string unit)
    {
        string[] arguments = ["--endpoint", $"unix://{_directory["node/fleet.sock"]}", command, unit];
        (await Published.RunAsync(Published.Link("fleetctl"), arguments)).Of(command);
    }
}
