using System.Net;

namespace Coreutil.FunctionalTests.Etcd;

/// <summary>The daemon from the operator's view: crashes, ports in use, and unusable directories.</summary>
public sealed class EtcdTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    [LoopbackTest]
    public async Task Acknowledged_writes_survive_kill_9()
    {
        const int Rounds = 3;
        const int WritesARound = 50;
        for (int round = 0; round < Rounds; round++)
        {
            var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
            await using (daemon)
            {
                for (int write = 0; write < round * WritesARound; write++)
                {
                    string body = await Daemon.Http.GetStringAsync(new Uri($"{url}/v2/keys/k{write}"));
                    Assert.Contains($"\"value\":\"v{write}\"", body, StringComparison.Ordinal);
                }

                for (int write = round * WritesARound; write < (round + 1) * WritesARound; write++)
                {
                    using var reply = await PutAsync($"{url}/v2/keys/k{write}", $"v{write}");
                    Assert.Equal(HttpStatusCode.Created, reply.StatusCode);
                }

                Assert.Equal(137, await daemon.EndAsync("KILL"));
            }
        }
    }

    [Fact]
    public async Task A_second_member_on_a_port_or_directory_in_use_reports_it_in_one_line()
    {
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using (daemon)
        {
            string peer = $"http://127.0.0.1:{FreePorts.Next()}";
            var busyPort = await RunEtcdAsync(_directory["other"], url, peer);
            Assert.Equal(1, busyPort.ExitCode);
            Assert.Contains(url["http://".Length..], busyPort.Error, StringComparison.Ordinal);
            Assert.DoesNotContain("   at ", busyPort.Error, StringComparison.Ordinal);

            var busyDirectory = await RunEtcdAsync(_directory["m"], $"http://127.0.0.1:{FreePorts.Next()}", peer);
            Assert.Equal(1, busyDirectory.ExitCode);
            Assert.Contains(_directory["m"], busyDirectory.Error, StringComparison.Ordinal);
        }
    }

    [Fact]
    [LoopbackTest]
    public async Task An_unusable_data_directory_is_refused()
    {
        await File.WriteAllTextAsync(_directory["file"], "no directory");

        var outcome = await RunEtcdAsync(_directory["file"], $"http://127.0.0.1:{FreePorts.Next()}", $"http://127.0.0.1:{FreePorts.Next()}");

        Assert.Equal(1, outcome.ExitCode);
        Assert.Contains(_directory["file"], outcome.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("   at ", outcome.Error, StringComparison.Ordinal);
        Assert.Equal("no directory", await File.ReadAllTextAsync(_directory["file"]));
    }

    // Two checks protect the socket: the permissions of its file, and the user ID that the kernel reports for a connection.
    [Fact]
    public async Task Only_root_writes_protected_keys_over_its_socket()
    {
        const UnixFileMode Everybody = (UnixFileMode)0x1FF;
        int port = FreePorts.Next();
        string socket = Path.Combine(_directory["run"], "root.sock");
        var (daemon, url) = await Daemon.StartEtcdAsync(
            _directory["m"], port,
            ["--root-socket", socket, "--protected-keys", "/a", "--protected-keys=/b,/c"]);
        await using var owned = daemon;
        foreach (string key in (string[])["a", "b", "c"])
        {
            using var refused = await PutAsync($"{url}/v2/keys/{key}/k", "1");
            Assert.Equal(HttpStatusCode.Forbidden, refused.StatusCode);
            var written = await Published.RunAsync(Published.Link("etcdctl"), ["--timeout", "30s", "--total-timeout", "60s", "--endpoints", $"unix://{socket}", "set", $"/{key}/k", "1"]);
            Assert.Equal((0, "1\n", ""), (written.ExitCode, written.Output, written.Error));
        }

        Assert.SkipUnless(File.Exists("/usr/bin/curl"), "curl is not installed here");
        File.SetUnixFileMode(socket, Everybody);
        File.SetUnixFileMode(Path.GetDirectoryName(_directory["run"])!, Everybody);
        var other = await Published.RunAsync(
            "setpriv",
            [
                "--reuid=65534", "--regid=65534", "--clear-groups", "curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "--unix-socket", socket,
                "-X", "PUT", "-d", "value=2", "http://localhost/v2/keys/a/k",
            ]);
        Assert.Equal("403", other.Output);
    }

    [Fact]
    public async Task Etcdctl_works_against_Debians_etcd_too()
    {
        var (etcd, url) = await Daemon.StartAsync(new DebianEtcd { HasV2 = true }, _directory["real"]);
        await using var real = etcd;
        var environment = new Dictionary<string, string> { ["ETCDCTL_ENDPOINTS"] = url };

        foreach (var (arguments, output) in ((string Arguments, string Output)[])
        [
            ("mkdir /d", ""), ("mk /d/a 1", "1\n"), ("set /d/b 2 --ttl 60", "2\n"), ("get /d/b", "2\n"), ("ls /d --sort", "/d/a\n/d/b\n"), ("rm /d --recursive", ""),
        ])
        {
            var outcome = await Published.RunAsync(Published.Link("etcdctl"), arguments.Split(' '), environment: environment);
            Assert.Equal((0, output, ""), (outcome.ExitCode, outcome.Output, outcome.Error));
        }
    }

    private static async Task<HttpResponseMessage> PutAsync(string url, string value)
    {
        using var form = new FormUrlEncodedContent([KeyValuePair.Create("value", value)]);
        return await Daemon.Http.PutAsync(new Uri(url), form);
    }

    private static Task<Outcome> RunEtcdAsync(string dataDirectory, string url, string peer) => Published.RunAsync(
        Published.Link("etcd"),
        [
            "--name", "m", "--data-dir", dataDirectory, "--listen-client-urls", url, "--advertise-client-urls", url,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", $"m={peer}",
        ],
        TimeSpan.FromSeconds(30));
}
