using System.Globalization;

namespace Coreutil.FunctionalTests;

/// <summary>Properties of the published binary: its format, its requirements, and its behaviour when it is called.</summary>
public sealed class BinaryTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task It_runs_in_a_root_directory_without_other_files()
    {
        Assert.SkipUnless(Environment.UserName == "root", "chroot needs root");
        File.Copy(Published.Binary, _directory["coreutil"]);

        var outcome = await Published.RunAsync("/usr/sbin/chroot", [_directory.Path, "/coreutil", "--list"]);

        Assert.Equal((0, ""), (outcome.ExitCode, outcome.Error));
        Assert.Contains("etcdctl", outcome.Output.Split('\n'));
    }

    // The switch UseStrictValidation must reach the native compiler. The data ends with zeros, which our own check takes for padding.
    [Fact]
    public async Task Its_runtime_refuses_cut_gzip_data()
    {
        // A header, a stored block that announces 16 bytes, and four of these (RFC 1951 §3.2.4).
        byte[] cut = Convert.FromHexString("1f8b0800000000000003" + "011000efff" + "00000000");
        await File.WriteAllBytesAsync(_directory["cut"], cut, TestContext.Current.CancellationToken);

        var outcome = await Published.RunAsync(Published.Binary, ["coreos-cloudinit", "--validate", "--from-file", _directory["cut"]]);

        Assert.Equal(1, outcome.ExitCode);
        Assert.Contains("the gzip data is cut off or damaged", outcome.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "/proc and /dev/null: mount proc on /proc, and a devtmpfs on /dev")]
    [InlineData("mkdir proc; mount -t proc proc proc", "/dev/null: mount a devtmpfs on /dev")]
    [InlineData("mkdir dev; mknod dev/null c 1 3", "/proc: mount proc on /proc")]
    public async Task A_program_that_fails_in_a_bare_root_directory_names_what_it_lacks(string preparation, string missing)
    {
        Assert.SkipUnless(Environment.UserName == "root", "chroot needs root");
        string[] needingProc = missing.Contains("/proc", StringComparison.Ordinal)
            ? ["etcd", "node", "coreos-cloudinit --from-file /user-data"]
            : [];
        string[] calls = [.. needingProc, "unitd", "fleetctl list-units"];

        foreach (string call in calls)
        {
            var outcome = await Published.RunAsync("unshare", ["--mount", "--net", "sh", "-ec", $"""
                mount -t tmpfs none {_directory.Path}; cd {_directory.Path}; ip link set lo up; cp {Published.Binary} coreutil
                printf '%s\n' '#cloud-config' 'write_files: [path: /file]' >user-data
                {preparation}
                exec env -i /usr/sbin/chroot . /coreutil {call}
                """]);

            string[] lines = (outcome.Output + outcome.Error).TrimEnd().Split('\n');
            Assert.True(outcome.ExitCode == 1 && lines.Length > 1, $"{call}: {outcome}");
            Assert.Equal($"coreutil: the cause may be that this system lacks {missing}", lines[^1]);
        }
    }

    [Fact]
    public async Task An_HTTP_server_does_not_swallow_SIGQUIT()
    {
        const int Quit = 3;
        var (etcd, _) = await Daemon.StartEtcdAsync(_directory["data"]);
        await using var running = etcd;
        await Published.ShellAsync($"prlimit --core=0 --pid {etcd.ProcessId}");

        Assert.Equal(128 + Quit, await etcd.EndAsync("QUIT"));
    }

    [Fact]
    public async Task It_needs_no_dynamic_loader_and_no_library()
    {
        // An ELF file that needs the dynamic loader names it in a program header of type PT_INTERP (3).
        byte[] header = new byte[64 * 1024];
        await using (var file = File.OpenRead(Published.Binary))
        {
            await file.ReadExactlyAsync(header);
        }

        long tableOffset = BitConverter.ToInt64(header, 32);
        int entrySize = BitConverter.ToUInt16(header, 54);
        int entries = BitConverter.ToUInt16(header, 56);
        int[] types = [.. Enumerable.Range(0, entries).Select(entry => BitConverter.ToInt32(header, (int)tableOffset + (entry * entrySize)))];

        Assert.Contains(1, types); // PT_LOAD: shows that the table was parsed correctly
        Assert.DoesNotContain(3, types);
        Assert.Equal(3, BitConverter.ToUInt16(header, 16)); // ET_DYN: position independent
    }

    [Theory]
    [InlineData("etcdctl", "--version", "etcdctl version 2.3.8")]
    [InlineData("fleetctl", "--version", "fleetctl version 1.0.0")]
    [InlineData("fleetd", "-version", "fleetd version 1.0.0")]
    [InlineData("confd", "-version", "confd 0.16.0")]
    [InlineData("etcd", "--version", "etcd Version: 2.3.8")]
    [LoopbackTest]
    public async Task A_historic_program_reports_the_release_with_which_it_is_compatible(string applet, string flag, string version)
    {
        var outcome = await Published.RunAsync(Published.Link(applet), [flag]);

        Assert.Equal(0, outcome.ExitCode);
        Assert.StartsWith(version, outcome.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("etcd", 2)]
    [InlineData("confd", 2)]
    [InlineData("fleetctl", 2)]
    [InlineData("fleetd", 1)]
    [InlineData("unitd", 2)]
    [InlineData("unitctl", 1)]
    [InlineData("node", 2)]
    [InlineData("paas-monitor", 2)]
    [LoopbackTest]
    public async Task An_unknown_flag_is_refused(string applet, int exitCode)
    {
        var outcome = await Published.RunAsync(Published.Binary, [applet, "--no-such-flag"]);

        Assert.Equal(exitCode, outcome.ExitCode);
        Assert.Contains("no-such-flag", outcome.Output + outcome.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("   at ", outcome.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unknown_applet_exits_127()
    {
        Assert.Equal(127, (await Published.RunAsync(Published.Binary, ["nope"])).ExitCode);
    }

    [Fact]
    public async Task It_installs_links_that_work()
    {
        var installed = await Published.RunAsync(Published.Binary, ["--install", _directory["opt/bin"]]);
        Assert.Equal((0, ""), (installed.ExitCode, installed.Error));

        var called = await Published.RunAsync(_directory["opt/bin/etcdctl"], ["--version"]);
        Assert.Equal("etcdctl version 2.3.8\n", called.Output);
        Assert.False(File.Exists(_directory["opt/bin/node"]));
    }

    [Fact]
    [LoopbackTest]
    public async Task Paas_monitor_serves_requests_and_exits_with_code_two_on_SIGTERM()
    {
        string port = FreePorts.Next().ToString(CultureInfo.InvariantCulture);
        await using var daemon = await Daemon.StartAsync(
            Published.Binary,
            ["paas-monitor", "--port", port, "--name", "paas-monitor@1"],
            () => Daemon.SucceedsAsync($"http://127.0.0.1:{port}/"));

        string status = await Daemon.Http.GetStringAsync(new Uri($"http://127.0.0.1:{port}/status"));
        Assert.StartsWith("{\"name\":\"paas-monitor@1\",\"host\":", status, StringComparison.Ordinal);
        Assert.Contains("\"requests\":1,", status, StringComparison.Ordinal);

        var second = await Published.RunAsync(Published.Binary, ["paas-monitor", "--port", port]);
        Assert.Equal(1, second.ExitCode);
        Assert.Contains($"cannot listen on port {port}", second.Error, StringComparison.Ordinal);

        Assert.Equal(2, await daemon.EndAsync("TERM"));
    }
}
