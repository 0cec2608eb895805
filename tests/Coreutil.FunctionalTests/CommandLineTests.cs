namespace Coreutil.FunctionalTests;

/// <summary>The messages that a person sees: on a real terminal, without the rights of root, and after a mistake.</summary>
public sealed class CommandLineTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", true)]
    [InlineData("1", false)]
    public async Task Output_has_the_width_of_the_terminal_and_honours_NO_COLOR(string noColour, bool hasColour)
    {
        string shown = await Published.ShellAsync($"TERM=xterm NO_COLOR={noColour} script -qec 'stty cols 60; COLUMNS= {Published.Binary} fleetctl --help' /dev/null");

        Assert.InRange(shown.Split("\r\n").Max(line => line.Length), 50, 60);
        Assert.Equal(hasColour, shown.Contains('\e', StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("unitctl --state-dir closed status")]
    [InlineData("unitd --state-dir closed/unitd")]
    [InlineData("node invite --data-dir closed")]
    [InlineData("fleetctl --endpoint unix://$PWD/closed/fleet.sock list-units")]
    [InlineData("fleetd --config closed/fleet.conf")]
    [InlineData("etcdctl --ca-file closed/ca.pem --endpoints https://127.0.0.1:1 ls")]
    [InlineData("etcdctl import --snap closed/snapshot")]
    [InlineData("confd -onetime -backend env -confdir closed/confd")]
    [InlineData("confd -onetime -backend env -config-file closed/confd.toml")]
    [InlineData("--install closed/bin")]
    public async Task A_missing_right_is_reported_as_such(string arguments)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "a change of the user needs root");
        File.Copy(Published.Binary, _directory["coreutil"]);

        var outcome = await RunAsync($"chmod 755 .; mkdir -m 700 closed; setpriv --reuid 65534 --regid 65534 --clear-groups ./coreutil {arguments}");

        Assert.Contains("permission denied", outcome.Error, StringComparison.Ordinal);
        Assert.DoesNotMatch("start it|another unitd", outcome.Error);
        Assert.Equal(1, outcome.ExitCode);
    }

    [Theory]
    [InlineData("chekc_cmd = 'true'", "WARNING .*web.toml: unknown key chekc_cmd in line 5, did you mean check_cmd")]
    [InlineData("check_cmd = 'false'", "INFO Resource .*web.toml failed")]
    [InlineData("reload_cmd = 'false'", "INFO The reload_cmd of .*web.toml failed")]
    public async Task Confd_names_the_resource_with_the_mistake(string line, string pattern)
    {
        await File.WriteAllTextAsync(_directory["web.toml"], $"[template]\nsrc = 'web'\ndest = '{_directory["web"]}'\nkeys = ['/']\n{line}\n");

        var outcome = await RunAsync($"mkdir conf.d templates; mv web.toml conf.d; echo text >templates/web; {Published.Binary} confd -onetime -backend env -confdir .");

        Assert.Matches(pattern, outcome.Error);
    }

    [Fact]
    public async Task Confd_without_root_reloads_once_if_it_may_not_set_the_owner()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "a change of the user needs root");
        File.Copy(Published.Binary, _directory["coreutil"]);
        await File.WriteAllTextAsync(_directory["web.toml"], "[template]\nsrc = 'web'\ndest = 'web'\nuid = 0\nreload_cmd = 'echo r'\n");

        var outcome = await RunAsync(
            "chmod 777 .; mkdir conf.d templates; mv web.toml conf.d; echo text >templates/web; for pass in 1 2; do "
            + "setpriv --reuid 65534 --regid 65534 --clear-groups ./coreutil confd -onetime -backend env -confdir . -debug; done");

        Assert.Single(outcome.Error.Split('\n'), line => line.EndsWith("Running echo r", StringComparison.Ordinal));
        Assert.Contains("web belongs to 65534:65534, because confd may not give it to", outcome.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Unitd_runs_a_unit_in_a_root_directory_without_etc()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "chroot needs root");
        File.Copy(Published.Binary, _directory["coreutil"]);
        await File.WriteAllTextAsync(_directory["list.service"], "[Service]\nExecStart=/coreutil --list\n");

        var outcome = await RunAsync(
            "mkdir dev proc; unshare --net --pid --fork --mount sh -c 'mount -t proc proc proc && mount --bind /dev dev && chroot . /coreutil unitd --unit-path / list'");

        Assert.Contains("etcdctl", outcome.Of("unitd"), StringComparison.Ordinal);
    }

    private Task<Outcome> RunAsync(string script) => Published.RunAsync("/bin/bash", ["-ec", script], directory: _directory.Path);
}
