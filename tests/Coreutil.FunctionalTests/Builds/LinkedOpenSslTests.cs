using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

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

    /// <summary>Lets curl show and accept weak certificates, so that each refusal is the program's.</summary>
    private const string AnyStrength = """
        openssl_conf = start
        [start]
        ssl_conf = tls
        [tls]
        system_default = defaults
        [defaults]
        CipherString = DEFAULT@SECLEVEL=0
        """;

    private readonly TemporaryDirectory _directory = new();
    private readonly string _url = $"https://127.0.0.1:{FreePorts.Next()}";

    private string Certificate => _directory["tls.crt"];

    private string Key => _directory["tls.key"];

    private string[] EtcdctlOptions =>
        ["--endpoints", _url, "--ca-file", Certificate, "--cert-file", Certificate, "--key-file", Key, .. Patience.Split(' ')];

    public LinkedOpenSslTests() => File.WriteAllText(_directory["curl.cnf"], AnyStrength);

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

    // OpenSSL 3.0 accepts each of these, from a server and from a client.
    [Theory]
    [InlineData("genrsa -traditional 1024", "-sha1")]
    [InlineData("genrsa -3 2048", "-sha224 -set_serial -5")]
    [InlineData("genrsa 2047", "-sha512 -set_serial 0")]
    [InlineData("genrsa 2048", "-sigopt rsa_padding_mode:pss")]
    [InlineData("ecparam -genkey -name prime256v1", "-sha1")]
    [InlineData("ecparam -genkey -name secp384r1", "-sha384")]
    [InlineData("ecparam -genkey -name secp521r1", "-sha512")]
    public async Task An_old_or_unusual_certificate_still_works(string makeKey, string signature)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/openssl"), "openssl is not installed");
        await Published.ShellAsync($"""
            cd {_directory.Path}
            openssl {makeKey} >ca.key; openssl {makeKey} >{Key}
            openssl req -x509 -key ca.key -subj /CN=ca -out ca.crt
            openssl req -new -key {Key} -subj /CN=m -addext subjectAltName=IP:127.0.0.1 |
              openssl x509 -req -CA ca.crt -CAkey ca.key -copy_extensions copy {signature} -out {Certificate}
            cat ca.crt >>{Certificate}
            """);
        await using var etcd = await StartEtcdAsync([]);

        var written = await Published.RunAsync(Published.Link("etcdctl"), [.. EtcdctlOptions, "set", "/k", "v"]);

        Assert.Equal("v\n", written.Of("etcdctl set"));
        Assert.Contains("\"value\":\"v\"", await Published.ShellAsync(Curl($"--tls-max 1.2 {_url}/v2/keys/k")), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_curve_without_a_name_is_refused_with_this_reason()
    {
        await MakeCertificateAsync("ec -pkeyopt ec_paramgen_curve:prime256v1 -pkeyopt ec_param_enc:explicit");

        var refused = await Published.RunAsync(Published.Link("etcdctl"), [.. EtcdctlOptions, "ls"]);

        Assert.Contains("explicit parameters", refused.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_may_offer_any_one_of_the_default_groups_of_OpenSSL_3_0()
    {
        await MakeCertificateAsync("rsa:2048");
        await using var etcd = await StartEtcdAsync([]);

        foreach (string group in "X25519 P-256 X448 P-521 P-384 ffdhe2048 ffdhe3072 ffdhe4096 ffdhe6144 ffdhe8192".Split(' '))
        {
            string health = await Published.ShellAsync(Curl($"--tlsv1.3 --curves {group} {_url}/health"));
            Assert.Contains("true", health, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_server_may_take_only_a_large_finite_field_group()
    {
        await MakeCertificateAsync("rsa:2048");
        Directory.CreateDirectory(_directory["v2"]);
        await File.WriteAllTextAsync(_directory["v2/members"], """{"members":[{"id":"1","name":"far","peerURLs":[],"clientURLs":[]}]}""");
        string serve = $"openssl s_server -accept {new Uri(_url).Authority} -cert {Certificate} -key {Key} -tls1_3 -groups ffdhe4096 -WWW";
        await using var server = await Daemon.StartAsync(
            "/bin/sh",
            ["-c", $"cd {_directory.Path} && exec {serve}"],
            async () => (await Published.RunAsync("/bin/sh", ["-c", Curl($"--curves ffdhe4096 {_url}/v2/members")])).ExitCode == 0);

        var health = await Published.RunAsync(Published.Link("etcdctl"), [.. EtcdctlOptions, "--no-sync", "cluster-health"]);

        Assert.Contains("member 1 ", health.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_first_message_of_a_client_fits_into_one_packet()
    {
        await MakeCertificateAsync("rsa:2048");
        using var server = new TcpListener(IPAddress.Loopback, new Uri(_url).Port);
        server.Start();
        byte[] header = new byte[5];

        var asking = Published.RunAsync(Published.Link("etcdctl"), [.. EtcdctlOptions, "ls"]);
        using (var client = await server.AcceptTcpClientAsync().WaitAsync(TimeSpan.FromMinutes(1)))
        {
            await client.GetStream().ReadExactlyAsync(header);
            server.Stop();
        }

        await asking;
        Assert.InRange(BinaryPrimitives.ReadUInt16BigEndian(header.AsSpan(3)), 100, 1200);
    }

    [Fact]
    public async Task The_ingress_prefers_AES_128_and_sends_one_ticket_that_resumes_the_session()
    {
        await MakeCertificateAsync("rsa:2048");
        var proxy = new ProxyCommands(_directory.Path, FreePorts.Next(), ["localhost"]);
        await Published.ShellAsync($"cat {Certificate} {Key} >{proxy.Pem}");
        string[] command = proxy.Ingress(Published.Binary);
        await using var ingress = await Daemon.StartAsync(command[0], command[1..], () => Task.FromResult(proxy.TrySendTable()));
        string visit = $@"printf 'GET / HTTP/1.0\r\n\r\n' | openssl s_client -connect 127.0.0.1:{proxy.Port} -servername localhost "
            + "-ign_eof -ignore_unexpected_eof";

        string first = await Published.ShellAsync($"{visit} -sess_out {_directory["session"]}");
        string second = await Published.ShellAsync($"{visit} -sess_in {_directory["session"]}");

        Assert.Single(first.Split('\n'), "Post-Handshake New Session Ticket arrived:");
        Assert.Contains("Reused, TLSv1.3, Cipher is TLS_AES_128_GCM_SHA256", second, StringComparison.Ordinal);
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

    private string Curl(string arguments) =>
        $"OPENSSL_CONF={_directory["curl.cnf"]} curl -fsS --cacert {Certificate} --cert {Certificate} --key {Key} {arguments}";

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
