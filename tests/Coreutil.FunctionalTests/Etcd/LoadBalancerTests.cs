namespace Coreutil.FunctionalTests.Etcd;

/// <summary>curl, socat and Node's http module use a member directly, and behind Debian's nginx and HAProxy with their defaults.</summary>
public sealed class LoadBalancerTests : IDisposable
{
    private const string Nginx = "/usr/sbin/nginx";
    private const string HAProxy = "/usr/sbin/haproxy";
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("none")]
    [InlineData("nginx")]
    [InlineData("haproxy http")]
    [InlineData("haproxy tcp")]
    public async Task Ordinary_clients_get_their_answers(string front)
    {
        string[] programs = ["/usr/bin/node", "/usr/bin/curl", "/usr/bin/socat", Nginx, HAProxy];
        Assert.SkipUnless(programs.All(File.Exists), $"one of {string.Join(", ", programs)} is not installed here");
        var (member, memberUrl) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using var owned = member;
        var url = new Uri(front == "none" ? memberUrl : $"http://127.0.0.1:{FreePorts.Next()}");
        await using var balancer = front switch
        {
            "none" => null,
            "nginx" => await StartNginxAsync(url, new(memberUrl)),
            _ => await StartHAProxyAsync(url, new(memberUrl), mode: front.Split(' ')[1]),
        };

        string script = Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Etcd", "node-http.js");
        var node = await Published.RunAsync("node", [script, url.OriginalString]);
        Assert.Equal((0, "done\n"), (node.ExitCode, node.Output + node.Error));

        // curl announces no body here, and nginx passes that on in HTTP/1.0.
        Assert.Contains("\"dir\":true", await Published.ShellAsync($"curl -sS -XPUT '{url}v2/keys/d?dir=true'"), StringComparison.Ordinal);
        Assert.Contains("\"create\"", await Published.ShellAsync($"curl -sS -XPOST '{url}v2/keys/d?value=1'"), StringComparison.Ordinal);

        // socat closes its sending side after the request. nginx itself takes that for a lost client.
        if (front != "nginx")
        {
            string post = @"printf 'POST /v2/keys/d?value=1 HTTP/1.0\r\n\r\n'";
            string answers = await Published.ShellAsync($"for n in $(seq 10); do {post} | socat -t 30 - TCP:{url.Authority}; done");
            Assert.Equal(10, answers.Split('\n').Count(line => line.Contains(" 201 Created", StringComparison.Ordinal)));
        }
    }

    /// <summary>Only the paths and the user differ from the defaults, so that the test stays in its directory.</summary>
    private async Task<Daemon> StartNginxAsync(Uri url, Uri member)
    {
        string[] kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        await File.WriteAllTextAsync(_directory["nginx.conf"], $$"""
            daemon off;
            user {{Environment.UserName}};
            pid {{_directory["nginx.pid"]}};
            events {}
            http {
                access_log off;
                {{string.Concat(kinds.Select(kind => $"{kind}_temp_path {_directory[kind]}; "))}}
                server {
                    listen {{url.Authority}};
                    location / { proxy_pass http://{{member.Authority}}; }
                }
            }
            """);
        return await Daemon.StartAsync(Nginx, ["-e", "stderr", "-c", _directory["nginx.conf"]], () => Daemon.SucceedsAsync($"{url}health"));
    }

    /// <summary>The timeouts are those of Debian's haproxy.cfg.</summary>
    private async Task<Daemon> StartHAProxyAsync(Uri url, Uri member, string mode)
    {
        await File.WriteAllTextAsync(_directory["haproxy.cfg"], $"""
            defaults
                mode {mode}
                timeout connect 5000
                timeout client 50000
                timeout server 50000
            listen etcd
                bind {url.Authority}
                server m {member.Authority}

            """);
        return await Daemon.StartAsync(HAProxy, ["-db", "-f", _directory["haproxy.cfg"]], () => Daemon.SucceedsAsync($"{url}health"));
    }
}
