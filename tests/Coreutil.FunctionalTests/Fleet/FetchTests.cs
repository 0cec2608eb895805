using System.Net.Sockets;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary><c>Fetch=</c> with unitd, a real archive and a real web server (docs/reference/unit-settings.md).</summary>
public sealed class FetchTests : IDisposable
{
    private const string Busybox = "/bin/busybox";

    private readonly TemporaryDirectory _directory = new();
    private readonly int _port = FreePorts.Next();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_program_is_checked_before_the_old_one_stops_and_a_rollback_needs_no_server()
    {
        Assert.SkipUnless(File.Exists(Busybox), "the web server of busybox is not installed");
        await using var cluster = await FleetCluster.StartAsync(_directory, machines: 1, $"--fetch-dir={_directory["cache"]}");
        var (first, second) = (await PackAsync("v1"), await PackAsync("v2"));
        await using (await Daemon.StartAsync(Busybox, ["httpd", "-f", "-p", $"127.0.0.1:{_port}", "-h", _directory.Path], IsServedAsync))
        {
            (await DeployAsync(cluster, "v1", first)).Of("the first deployment");
            var before = await cluster.MainPidsAsync("app.service");

            var forged = await DeployAsync(cluster, "v2", sum: new string('0', 64));

            Assert.Equal(1, forged.ExitCode);
            Assert.Contains(second, forged.Error, StringComparison.Ordinal);
            Assert.Equal(Assert.Single(before), Assert.Single(await cluster.MainPidsAsync("app.service")));
            (await DeployAsync(cluster, "v2", second)).Of("the second deployment");
        }

        (await cluster[0].FleetctlAsync("rollback", "--wait=0s")).Of("the rollback");

        string[] lines = (await cluster[0].FleetctlAsync("logs", "-n", "100", "app")).Output.Split('\n');
        Assert.Equal(["v1", "v2", "v1"], lines.Where(line => line.Contains("I am ", StringComparison.Ordinal)).Select(line => line[^2..]));
    }

    [Fact]
    public async Task A_job_gets_private_archives_but_not_their_login_and_cannot_change_them()
    {
        Assert.SkipUnless(File.Exists(Busybox), "the web server of busybox is not installed");
        await using var cluster = await FleetCluster.StartAsync(
            _directory, machines: 1, $"--fetch-dir={_directory["cache"]}", "--secret-key-file=/etc/os-release");
        string fetches = await Published.ShellAsync($"""
            cd {_directory.Path} && echo me:hunter2 >login && echo /:me:hunter2 >httpd.conf
            for kind in xz zst bz2; do
              echo $kind >data && tar -caf a.tar.$kind data && sum=$(sha256sum a.tar.$kind | cut -c1-64)
              echo "Fetch=http://127.0.0.1:{_port}/a.tar.$kind sha256:$sum format=tar.$kind dir=$kind login=key"
            done
            """);
        string unit = await cluster.WriteUnitAsync("job.service", $"""
            [Service]
            WorkingDirectory=$FETCH_DIRECTORY
            ExecStart=/bin/sh -c '(echo changed >xz/data) 2>/dev/null; env | grep -e hunter2 -e CREDENTIALS; cat */data'
            [X-Fleet]
            {fetches}
            """);
        string[] serving = ["httpd", "-f", "-p", $"127.0.0.1:{_port}", "-h", _directory.Path, "-c", _directory["httpd.conf"]];
        await using var server = await Daemon.StartAsync(Busybox, serving, IsServedAsync);
        (await cluster[0].FleetctlAsync("secret", "set", "key", _directory["login"])).Of("the secret");

        var run = await cluster[0].FleetctlAsync("run", unit);

        Assert.Equal("bz2\nxz\nzst", run.Of("the run").TrimEnd());
    }

    /// <summary>Returns the checksum of the archive.</summary>
    private async Task<string> PackAsync(string version) => (await Published.ShellAsync($"""
        cd {_directory.Path} && mkdir -p {version}/bin
        printf '#!/bin/sh\necho "I am $(cat $FETCH_DIRECTORY/version)"\nexec sleep 1000\n' >{version}/bin/app
        chmod +x {version}/bin/app && echo {version} >{version}/version
        tar -czf {version}.tar.gz -C {version} . && sha256sum {version}.tar.gz
        """))[..64];

    private async Task<Outcome> DeployAsync(FleetCluster cluster, string version, string sum)
    {
        string fetch = $"Fetch=http://127.0.0.1:{_port}/{version}.tar.gz sha256:{sum}";
        string unit =
            await cluster.WriteUnitAsync("app.service", $"[Service]\nExecStart=${{FETCH_DIRECTORY}}/bin/app\n[X-Fleet]\n{fetch}\n");
        var outcome = await cluster[0].FleetctlAsync("deploy", "--wait=0s", unit);
        Assert.DoesNotContain("app.service:", outcome.Error, StringComparison.Ordinal);
        return outcome;
    }

    private async Task<bool> IsServedAsync()
    {
        try
        {
            using var client = new TcpClient();
            await client.ConnectAsync("127.0.0.1", _port);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
