namespace Coreutil.FunctionalTests.Units;

/// <summary>The files of waiting units are changed or removed, and then read again.</summary>
public sealed class ReloadTests : IDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(30);

    private readonly TemporaryDirectory _directory = new();

    public ReloadTests()
    {
        Directory.CreateDirectory(_directory["units"]);
        Write("t.timer", "[Timer]\nOnActiveSec=3\n");
        Write("p.path", $"[Path]\nPathExists={_directory["flag"]}\n");
        Write("s.socket", $"[Socket]\nListenStream={_directory["socket"]}\n");
        foreach (string name in (string[])["t", "p", "s"])
        {
            Write($"{name}.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        }
    }

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_service_keeps_its_count_of_restarts_over_a_reload()
    {
        Write("t.service", "[Service]\nType=exec\nExecStart=/bin/sleep 1000\nRestart=always\n");
        await using var unitd = await StartAsync();
        (await UnitctlAsync("start", "t.service")).Of("start");
        (await UnitctlAsync("daemon-reload")).Of("daemon-reload");

        (await UnitctlAsync("kill", "t.service")).Of("kill");

        await unitd.UntilAsync(
            async () => (await UnitctlAsync("show", "t.service")).Output.Split('\n').Count(IsRestarted) == 2,
            _patience,
            "the count is lost");

        static bool IsRestarted(string line) => line is "NRestarts=1" or "SubState=running";
    }

    [Fact]
    public async Task A_waiting_unit_that_is_masked_keeps_working()
    {
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "t.timer", "p.path", "s.socket")).ExitCode);
        Assert.Equal(0, (await UnitctlAsync("mask", "t.timer", "p.path", "s.socket")).ExitCode);
        Assert.Equal(0, (await UnitctlAsync("daemon-reload")).ExitCode);

        await File.WriteAllTextAsync(_directory["flag"], "", TestContext.Current.CancellationToken);
        using var client = new System.Net.Sockets.Socket(System.Net.Sockets.AddressFamily.Unix, System.Net.Sockets.SocketType.Stream, System.Net.Sockets.ProtocolType.Unspecified);
        await client.ConnectAsync(new System.Net.Sockets.UnixDomainSocketEndPoint(_directory["socket"]));

        await UntilActiveAsync(unitd, "t", "p", "s");
        Assert.DoesNotContain("killed by", unitd.Log, StringComparison.Ordinal);
        Assert.Equal(0, (await UnitctlAsync("stop", "t.timer", "p.path", "s.socket", "t", "p", "s")).ExitCode);
    }

    // systemd's waiting units behave in the same way at a daemon-reload (timer_coldplug, path_coldplug).
    [Fact]
    public async Task A_waiting_unit_uses_its_changed_file_after_a_reload()
    {
        Write("t.timer", "[Timer]\nOnActiveSec=1h\n");
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "t.timer", "p.path")).ExitCode);
        Write("t.timer", "[Timer]\nOnActiveSec=100ms\n");
        Write("p.path", $"[Path]\nPathExists={_directory["other"]}\nPathChanged={_directory["flag"]}\n");
        Assert.Equal(0, (await UnitctlAsync("daemon-reload")).ExitCode);
        await File.WriteAllTextAsync(_directory["other"], "", TestContext.Current.CancellationToken);

        await UntilActiveAsync(unitd, "t", "p");
        Assert.Equal(0, (await UnitctlAsync("stop", "t.timer", "p.path", "t", "p")).ExitCode);
    }

    private void Write(string name, string text) => File.WriteAllText(Path.Combine(_directory["units"], name), text);

    private async Task<Daemon> StartAsync() => await Daemon.StartAsync(
        Published.Binary, ["unitd", "--state-dir", _directory["state"], "--unit-path", _directory["units"]], async () => (await UnitctlAsync("list-units")).ExitCode == 0);

    private Task UntilActiveAsync(Daemon unitd, params string[] services) => unitd.UntilAsync(
        async () => (await UnitctlAsync(["is-active", .. services])).Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).All(state => state == "active"), _patience, "not all were started");

    private Task<Outcome> UnitctlAsync(params string[] arguments) => Published.RunAsync(Published.Binary, ["unitctl", "--state-dir", _directory["state"], .. arguments]);
}
