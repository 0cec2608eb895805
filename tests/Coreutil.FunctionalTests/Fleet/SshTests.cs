using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>fleetctl over OpenSSH, with an sshd that the test starts on the loopback interface.</summary>
public sealed class SshTests : IDisposable
{
    private const string Sshd = "/usr/sbin/sshd";
    private readonly TemporaryDirectory _directory = new();
    private readonly int _port = FreePorts.Next();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Commands_scripts_and_tunnels_reach_the_machine()
    {
        Assert.SkipUnless(File.Exists(Sshd) && File.Exists("/usr/bin/ssh"), "openssh-server and openssh-client are not installed here");
        Assert.SkipUnless(Environment.UserName == "root", "sshd of a test needs root");
        await using var sshd = await StartSshdAsync();
        await using var cluster = await FleetCluster.StartAsync(_directory, machines: 1);
        string unit = await cluster.WriteUnitAsync("paas.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        Assert.Equal(0, (await cluster[0].FleetctlAsync("start", unit)).ExitCode);

        // Without an answer the host key is refused and not saved. Then the answer is "yes" without a line end, which upstream fleetctl accepts.
        var refused = await SshAsync(cluster, "", "no", "ssh", Port, "1aaa", "true");
        Assert.NotEqual(0, refused.ExitCode);
        Assert.Contains("Host key verification failed.", refused.Error, StringComparison.Ordinal);
        var asked = await SshAsync(cluster, "", "yes", "ssh", Port, "1aaa", "echo", "a", "-p");
        Assert.True(asked.ExitCode == 0, asked.Error);
        Assert.Equal("a -p\n", asked.Output);
        Assert.Contains("Permanently added", asked.Error, StringComparison.Ordinal);

        // The host key is known now, so fleetctl does not ask. The command or the shell receives stdin.
        Assert.Equal("hello\n", (await SshAsync(cluster, "", "hello\n", "ssh", Port, "paas", "cat")).Output);
        Assert.Equal("7\n", (await SshAsync(cluster, "", "echo $((3 + 4))\n", "ssh", Port, "paas")).Output);
        Assert.Equal(5, (await SshAsync(cluster, "", "", "ssh", Port, "--machine=1aaa", "--", "exit", "5")).ExitCode);
        Assert.Equal("Unable to proceed: could not find matching unit or machine\n", (await SshAsync(cluster, "", "", "ssh", Port, "nobody", "true")).Error);

        // The API through the tunnel: the remote socket through "fleetctl fd-forward", and a TCP address.
        string tunnel = string.Create(CultureInfo.InvariantCulture, $"--tunnel=127.0.0.1:{_port}");
        var socket = await SshAsync(cluster, "", "", tunnel, "list-units", "--no-legend", "--fields=unit,active");
        Assert.True(socket.ExitCode == 0, socket.Error);
        Assert.Equal("paas.service\tactive\n", socket.Output);
        string api = string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{cluster[0].Port}");
        Assert.Equal("paas.service\n", (await SshAsync(cluster, api, "", tunnel, "list-units", "--no-legend", "--fields=unit")).Output);
        Assert.Equal("paas.service\n", (await SshAsync(cluster, cluster.Etcd, "", tunnel, "--driver=etcd", "list-units", "--no-legend", "--fields=unit")).Output);
        Assert.Equal("through\n", (await SshAsync(cluster, api, "", tunnel, "ssh", Port, "paas", "echo", "through")).Output);

        // The host now has another key under the same name.
        await File.WriteAllTextAsync(_directory["known"], (await File.ReadAllTextAsync(_directory["other"])).Trim());
        var changed = await SshAsync(cluster, "", "yes", "ssh", Port, "1aaa", "true");
        Assert.NotEqual(0, changed.ExitCode);
        Assert.Contains("REMOTE HOST IDENTIFICATION HAS CHANGED", changed.Error, StringComparison.Ordinal);
        Assert.Equal(0, (await SshAsync(cluster, "", "", "--strict-host-key-checking=false", "ssh", Port, "1aaa", "true")).ExitCode);
    }

    [Fact]
    public async Task A_tunnel_logs_in_once_as_its_user_and_the_cluster_records_that_user()
    {
        Assert.SkipUnless(File.Exists(Sshd) && File.Exists("/usr/bin/ssh"), "openssh-server and openssh-client are not installed here");
        Assert.SkipUnless(Environment.UserName == "root", "sshd of a test needs root");
        await using var sshd = await StartSshdAsync(await WriteLoginsAsync());
        await using var cluster = await FleetCluster.StartAsync(_directory, machines: 1, "--socket-group=daemon");
        string unit = await cluster.WriteUnitAsync("a.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        string host = Dns.GetHostName();

        (await TunnelAsync("daemon", "", "submit", unit)).Of("submit");
        Assert.Equal("daemon\n", (await TunnelAsync("daemon", "", "ssh", Port, host, "id", "-un")).Of("ssh"));

        // pam_loginuid sets the login user, and sudo keeps it. A container may forbid that.
        string login = await Published.ShellAsync($"""
            if echo 2 >/proc/self/loginuid; then echo bin; else id -nu "$(cat /proc/self/loginuid)" || echo root; fi
            {Published.Link("fleetctl")} --endpoint unix://{cluster[0].Socket} destroy a >/dev/null
            """);
        string expected = $"daemon@{host}\n{login.TrimEnd()}@{host}\n";
        await cluster[0].Process.UntilAsync(
            async () => (await cluster[0].FleetctlAsync("history", "--changes", "--no-legend", "--fields=by")).Output == expected,
            TimeSpan.FromSeconds(30),
            $"the history is not {expected}");

        const string Refused = "ssh could not log in to 127.0.0.1 as stranger: ";
        await AssertFailsAsync(Refused, "stranger", "");
        await AssertFailsAsync(Refused, "stranger", cluster.Etcd, "--driver=etcd");
        Assert.Equal(2, Regex.Count(sshd.Log, "Invalid user stranger "));
        Assert.DoesNotContain("Failed password", sshd.Log, StringComparison.Ordinal);
        await AssertFailsAsync($"bin may not use {cluster[0].Socket} on 127.0.0.1: add the user to the socket's group", "bin", "");
        string unused = string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{FreePorts.Next()}");
        await AssertFailsAsync("ssh has logged in to 127.0.0.1, but cannot reach ", "daemon", $"http://{unused}");
        await AssertFailsAsync("ssh has logged in to 127.0.0.1, but cannot reach ", "daemon", $"unix://{_directory["none.sock"]}");
        await AssertFailsAsync("ssh could not connect to 127.0.0.1: ", "daemon", "", $"--tunnel={unused}");

        Task<Outcome> TunnelAsync(string user, string endpoint, params string[] arguments) => RunWithAgentAsync(
            endpoint.Length > 0 ? endpoint : $"unix://{cluster[0].Socket}",
            input: "",
            username: null,
            ["--strict-host-key-checking=false", $"--tunnel={user}@127.0.0.1:{_port}", .. arguments]);

        async Task AssertFailsAsync(string cause, string user, string endpoint, params string[] options)
        {
            var outcome = await TunnelAsync(user, endpoint, [.. options, "list-machines"]);
            Assert.Equal(1, outcome.ExitCode);
            Assert.StartsWith($"Unable to initialize client: {cause}", outcome.Error.TrimEnd().Split('\n')[^1], StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Without_ssh_one_line_reports_it()
    {
        await using var cluster = await FleetCluster.StartAsync(_directory, machines: 1);

        var outcome = await Published.RunAsync(
            Published.Link("fleetctl"),
            ["ssh", "1aaa", "true"],
            environment: new Dictionary<string, string> { ["FLEETCTL_ENDPOINT"] = $"unix://{cluster[0].Socket}", ["PATH"] = "/nonexistent" });
        Assert.Equal(1, outcome.ExitCode);
        Assert.StartsWith("Unable to SSH to remote host: cannot start ssh: install OpenSSH's client", outcome.Error, StringComparison.Ordinal);
        Assert.Equal(1, outcome.Error.Count(c => c == '\n'));
    }

    [Fact]
    public async Task A_directory_is_shipped_through_a_tunnel()
    {
        Assert.SkipUnless(File.Exists(Sshd) && File.Exists("/usr/bin/ssh"), "openssh-server and openssh-client are not installed here");
        Assert.SkipUnless(Environment.UserName == "root", "sshd of a test needs root");
        await using var sshd = await StartSshdAsync();
        await using var site = new Shipping.ShippingSite();
        await site.StartAsync("a");
        await site.WriteProjectAsync("v1");
        await site.ShellAsync("head -c 20M /dev/urandom >project/app/data");

        string[] arguments = [$"--tunnel=127.0.0.1:{_port}", "--strict-host-key-checking=false", "deploy", "--wait=0s", site["project"]];
        (await RunWithAgentAsync($"unix://{site["a/fleet.sock"]}", "", "root", arguments)).Of("deploy");

        await site.UntilAsync("grep v1 version");
    }

    private string Port => string.Create(CultureInfo.InvariantCulture, $"--ssh-port={_port}");

    /// <summary>
    /// Returns the commands that give the users daemon and bin a shell and a fleetctl. They change only the mount namespace of sshd.
    /// </summary>
    private async Task<string> WriteLoginsAsync()
    {
        await Published.ShellAsync($"""
            cd {_directory.Path}; chmod 755 .; mkdir bin; touch bin/fleetctl
            sed -E '/^(daemon|bin):/s|[^:]*$|/bin/sh|' /etc/passwd >passwd
            """);
        return $"mount --bind {_directory["passwd"]} /etc/passwd; mount --bind {Published.Binary} {_directory["bin/fleetctl"]}";
    }

    /// <param name="mounts">Commands for a mount namespace of its own. Null: sshd needs none.</param>
    private async Task<Daemon> StartSshdAsync(string? mounts = null)
    {
        foreach (string key in (string[])["host", "other-host", "client"])
        {
            var made = await Published.RunAsync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", _directory[key]]);
            Assert.True(made.ExitCode == 0, made.Error);
        }

        string other = string.Join(' ', (await File.ReadAllTextAsync(_directory["other-host.pub"])).Split(' ')[..2]);
        await File.WriteAllTextAsync(_directory["other"], string.Create(CultureInfo.InvariantCulture, $"[127.0.0.1]:{_port} {other}\n"));
        Directory.CreateDirectory("/run/sshd");
        await File.WriteAllTextAsync(
            _directory["sshd_config"],
            string.Create(CultureInfo.InvariantCulture, $"""
                Port {_port}
                ListenAddress 127.0.0.1
                HostKey {_directory["host"]}
                AuthorizedKeysFile {_directory["client.pub"]}
                PidFile none
                StrictModes no
                UsePAM no
                SetEnv PATH={_directory["bin"]}:{Published.Links}:/usr/bin:/bin

                """));
        string start = $"exec {Sshd} -D -e -f {_directory["sshd_config"]}";
        string[] command = mounts is null ? ["sh", "-c", start] : ["unshare", "--mount", "sh", "-ec", $"{mounts}; {start}"];
        return await Daemon.StartAsync(command[0], command[1..], async () =>
        {
            using var client = new System.Net.Sockets.TcpClient();
            try
            {
                await client.ConnectAsync("127.0.0.1", _port);
                return true;
            }
            catch (System.Net.Sockets.SocketException)
            {
                return false;
            }
        });
    }

    /// <summary>Runs fleetctl with a separate ssh agent and the given text on stdin. The default endpoint is the socket of the machine.</summary>
    private Task<Outcome> SshAsync(FleetCluster cluster, string endpoint, string input, params string[] arguments) =>
        RunWithAgentAsync(endpoint.Length > 0 ? endpoint : $"unix://{cluster[0].Socket}", input, "root", arguments);

    private async Task<Outcome> RunWithAgentAsync(string endpoint, string input, string? username, string[] arguments)
    {
        string fleetctl = string.Join(' ', arguments.Prepend(Published.Link("fleetctl")).Select(word => $"'{word}'"));
        await File.WriteAllTextAsync(_directory["input"], input);
        string script = $"eval $(ssh-agent) >/dev/null; trap 'kill $SSH_AGENT_PID' EXIT; ssh-add -q {_directory["client"]}; cat {_directory["input"]} | {fleetctl}";
        var environment = new Dictionary<string, string>
        {
            ["FLEETCTL_ENDPOINT"] = endpoint,
            ["FLEETCTL_KNOWN_HOSTS_FILE"] = _directory["known"],
        };
        if (username is not null)
        {
            environment["FLEETCTL_SSH_USERNAME"] = username;
        }

        return await Published.RunAsync("/bin/bash", ["-o", "pipefail", "-c", script], environment: environment);
    }
}
