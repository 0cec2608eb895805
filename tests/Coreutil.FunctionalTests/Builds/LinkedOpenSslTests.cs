namespace Coreutil.FunctionalTests.Builds;

/// <summary>The OpenSSL inside the binary. The verbs arm64 and debian13 run these tests with their builds.</summary>
public sealed class LinkedOpenSslTests : IDisposable
{
    /// <summary>Under emulation a handshake takes longer than etcdctl waits by default.</summary>
    internal const string Patience = "--timeout 30s --total-timeout 60s";

    /// <summary>No host has this module. With such a configuration, OpenSSL has no algorithm at all.</summary>
    private const string MissingProvider = """
        openssl_conf = start
        config_diagnostics = 1
        [start]
        providers = providers
        alg_section = algorithms
        [providers]
        absent = absent
        [absent]
        activate = 1
        [algorithms]
        default_properties = fips=yes
        """;

    private readonly TemporaryDirectory _directory = new();
    private readonly string _url = $"https://127.0.0.1:{FreePorts.Next()}";

    private string Certificate => _directory["tls.crt"];

    private string Key => _directory["tls.key"];

    private string[] EtcdctlOptions =>
        ["--endpoints", _url, "--ca-file", Certificate, "--cert-file", Certificate, "--key-file", Key, .. Patience.Split(' ')];

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("ec -pkeyopt ec_paramgen_curve:prime256v1", "--tlsv1.3")]
    [InlineData("rsa:2048", "--tls-max 1.2")]
    public async Task Etcd_shakes_hands_with_curl_and_etcdctl(string keyKind, string protocol)
    {
        await MakeCertificateAsync(keyKind);
        await using var etcd = await StartEtcdAsync([]);

        var written = await Published.RunAsync(Published.Link("etcdctl"), [.. EtcdctlOptions, "set", "/k", "v"]);

        Assert.Equal("v\n", written.Of("etcdctl set"));
        Assert.Contains("\"value\":\"v\"", await Published.ShellAsync(Curl($"{protocol} {_url}/v2/keys/k")), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_configuration_of_the_host_has_no_effect_and_reaches_children_unchanged()
    {
        await MakeCertificateAsync("rsa:2048");
        await File.WriteAllTextAsync(_directory["openssl.cnf"], MissingProvider);
        var environment = new Dictionary<string, string> { ["OPENSSL_CONF"] = _directory["openssl.cnf"], ["OPENSSL_ENGINES"] = "/engines" };
        Assert.NotEqual(0, (await Published.RunAsync("openssl", ["dgst", "-sha256", Key], environment: environment)).ExitCode);
        await using var etcd = await StartEtcdAsync(environment);
        await Published.ShellAsync(Curl($"-X PUT -d value=v {_url}/v2/keys/k"));

        string report = _directory["environment"];
        string script = $"env | grep ^OPENSSL_ | sort >{report}.new && mv {report}.new {report}";
        await using var watch = await Daemon.StartAsync(
            Published.Link("etcdctl"),
            [.. EtcdctlOptions, "exec-watch", "--after-index", "1", "/k", "--", "sh", "-c", script],
            () => Task.FromResult(File.Exists(report)),
            environment);

        Assert.Equal($"OPENSSL_CONF={_directory["openssl.cnf"]}\nOPENSSL_ENGINES=/engines\n", await File.ReadAllTextAsync(report));
    }

    [Fact]
    public async Task A_handshake_opens_no_configuration_and_no_module_of_the_host()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/strace"), "strace is not installed");
        await MakeCertificateAsync("rsa:2048");
        await using var etcd = await StartEtcdAsync([]);

        var traced = await Published.RunAsync(
            "/usr/bin/strace",
            ["-f", "-e", "trace=%file", Published.Link("etcdctl"), .. EtcdctlOptions, "ls"],
            environment: new Dictionary<string, string> { ["OPENSSL_MODULES"] = "/ossl-modules" });

        Assert.Equal(0, traced.ExitCode);
        Assert.Contains(Key, traced.Error, StringComparison.Ordinal);
        Assert.DoesNotMatch(@"openssl\.cnf|ossl-modules", traced.Error);
    }

    private async Task MakeCertificateAsync(string keyKind)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/openssl"), "openssl is not installed");
        await Published.ShellAsync(
            $"openssl req -x509 -newkey {keyKind} -nodes -subj /CN=m -addext subjectAltName=IP:127.0.0.1 -keyout {Key} -out {Certificate}");
    }

    private string Curl(string arguments) => $"curl -fsS --cacert {Certificate} --cert {Certificate} --key {Key} {arguments}";

    private Task<Daemon> StartEtcdAsync(Dictionary<string, string> environment)
    {
        string peer = $"http://127.0.0.1:{FreePorts.Next()}";
        return Daemon.StartAsync(
            Published.Link("etcd"),
            [
                "--name", "m", "--data-dir", _directory["m"], "--listen-client-urls", _url, "--advertise-client-urls", _url,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", $"m={peer}",
                "--cert-file", Certificate, "--key-file", Key, "--trusted-ca-file", Certificate, "--client-cert-auth",
            ],
            async () => (await Published.RunAsync("/bin/sh", ["-c", Curl($"{_url}/health")])).ExitCode == 0,
            environment);
    }
}
