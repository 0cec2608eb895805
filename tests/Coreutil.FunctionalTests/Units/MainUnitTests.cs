using System.Globalization;
using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Units;

/// <summary>unitd as the first process of a container that exists for one main unit.</summary>
public sealed class MainUnitTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    [LoopbackTest]
    public async Task It_prints_the_output_of_the_unit_and_exits_with_its_exit_code()
    {
        Write("job.service", "[Service]\nExecStart=/bin/sh -c 'echo done; exit 7'\n");
        Write("other.service", "[Service]\nExecStart=/bin/sleep 1000\n[Install]\nWantedBy=multi-user.target\n");
        Directory.CreateDirectory(_directory["units/multi-user.target.wants"]);
        File.CreateSymbolicLink(_directory["units/multi-user.target.wants/other.service"], "../other.service");

        for (int life = 0; life < 2; life++)
        {
            var outcome = await Published.RunAsync(Published.Binary, ["unitd", "--state-dir", _directory["state"], "--unit-path", _directory["units"], "job"]);

            Assert.Equal((7, "done\n"), (outcome.ExitCode, outcome.Output));
            Assert.DoesNotContain("other.service", outcome.Error, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Journals_of_several_units_are_merged()
    {
        Write("a.service", "[Service]\nType=oneshot\nExecStart=/bin/echo first\n");
        Write("b.service", "[Service]\nType=oneshot\nExecStart=/bin/echo second\n");
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "a")).ExitCode);
        Assert.Equal(0, (await UnitctlAsync("start", "b")).ExitCode);

        string all = (await UnitctlAsync("journal", "--since=-1h", "b", "a")).Output;
        Assert.True(all.IndexOf(": first\n", StringComparison.Ordinal) is var first and > 0 && all.IndexOf(": second\n", StringComparison.Ordinal) > first, all);
        Assert.Equal("", (await UnitctlAsync("journal", "--until", "yesterday", "a", "b")).Output);
        string json = (await UnitctlAsync("journal", "-o", "json", "-n", "all", "a")).Output;
        Assert.Contains("\"_SYSTEMD_UNIT\":\"a.service\",\"MESSAGE\":\"first\"}\n", json, StringComparison.Ordinal);
        Assert.Equal(1, (await UnitctlAsync("journal", "--since", "whenever", "a")).ExitCode);

        (await UnitctlAsync("poweroff")).Of("poweroff");
        Assert.False(File.Exists(_directory["state/unitd.sock"]));
    }

    // LXC sends SIGPWR. Container managers for systemd images send SIGRTMIN+3.
    [Theory]
    [InlineData("PWR")]
    [InlineData("RTMIN+3")]
    [InlineData("RTMIN+4")]
    public async Task A_container_can_also_be_stopped_by_other_signals_than_SIGTERM(string signal)
    {
        Write("long.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "long")).ExitCode);

        Assert.Equal(0, await unitd.EndAsync(signal));
        Assert.Contains("Stopped long.service", await File.ReadAllTextAsync(_directory["state/journal/long.service"], TestContext.Current.CancellationToken), StringComparison.Ordinal);
    }

    // The kernel delivers to the first process only signals that it handles.
    [Theory]
    [InlineData("TERM")]
    [InlineData("INT")]
    [InlineData("PWR")]
    [InlineData("RTMIN+3")]
    [InlineData("RTMIN+4")]
    public async Task The_first_process_of_a_container_ends_in_order(string signal)
    {
        Assert.SkipUnless(Environment.UserName == "root", "only root can create a container");
        Write("long.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        await using var container = await StartAsync("/usr/bin/unshare", "--pid", "--fork", "--mount-proc", "--kill-child", Published.Binary);
        Assert.Equal(0, (await UnitctlAsync("start", "long")).ExitCode);

        await Published.RunAsync("/usr/bin/pkill", [$"-{signal}", "-P", container.ProcessId.ToString(CultureInfo.InvariantCulture)]);

        Assert.Equal(0, await container.WaitAsync());
        Assert.Contains("Stopped long.service", await File.ReadAllTextAsync(_directory["state/journal/long.service"], TestContext.Current.CancellationToken), StringComparison.Ordinal);
    }

    // The unit file is that of Debian's package. The image contains little more than nginx.
    [Fact]
    public async Task Debians_nginx_runs_in_its_own_container()
    {
        Assert.SkipUnless(File.Exists("/usr/sbin/nginx") && File.Exists("/lib/systemd/system/nginx.service"), "Debian's nginx is missing: install nginx-light");
        await using var docker = await DockerEngine.StartAsync(_directory);
        string root = Directory.CreateDirectory(_directory["root"]).FullName;
        var made = await Published.RunAsync("bash", ["-ec", $$"""
            cp --parents -L /usr/sbin/nginx /lib/systemd/system/nginx.service $(ldd /usr/sbin/nginx | grep -o '/[^ ]*') '{{root}}'
            mkdir -p '{{root}}'/{etc/nginx,run,tmp,var/lib/nginx,var/log/nginx}
            echo 'www-data:x:33:33::/:/bin/sh' >'{{root}}/etc/passwd'
            echo 'www-data:x:33:' >'{{root}}/etc/group'
            echo 'user www-data; events {} http { server { listen 1337; location / { return 200 "nginx by unitd"; } } }' >'{{root}}/etc/nginx/nginx.conf'
            cp '{{Published.Binary}}' '{{root}}/coreutil'
            """]);
        Assert.True(made.ExitCode == 0, made.Error);
        await docker.ImportAsync("web", """["/coreutil", "unitd", "nginx.service"]""", root);

        string container = (await docker.RunAsync("run", "-d", "-P", "web")).Output.Trim();
        string port = (await docker.RunAsync("port", container, "1337/tcp")).Output.Split('\n')[0].Split(':')[^1];
        string answer = "";
        for (int attempt = 0; attempt < 100 && answer.Length == 0; attempt++)
        {
            await Task.Delay(100, TestContext.Current.CancellationToken);
            answer = (await docker.CurlAsync($"http://127.0.0.1:{port}/")).Output;
        }

        Assert.True(answer == "nginx by unitd", (await docker.RunAsync("logs", container)).Error);
        Assert.Equal(0, (await docker.RunAsync("stop", container)).ExitCode);
        Assert.Equal("0", (await docker.RunAsync("inspect", "-f", "{{.State.ExitCode}}", container)).Output.Trim());
    }

    private Task<Daemon> StartAsync() => StartAsync(Published.Binary);

    private Task<Daemon> StartAsync(string program, params string[] before) => Daemon.StartAsync(
        program, [.. before, "unitd", "--state-dir", _directory["state"], "--unit-path", _directory["units"]], async () => (await UnitctlAsync("list-units")).ExitCode == 0);

    private void Write(string name, string text)
    {
        Directory.CreateDirectory(_directory["units"]);
        File.WriteAllText(Path.Combine(_directory["units"], name), text);
    }

    private Task<Outcome> UnitctlAsync(params string[] arguments) => Published.RunAsync(Published.Binary, ["unitctl", "--state-dir", _directory["state"], .. arguments]);
}
