using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Tls;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Applets.Etcd;

// etcd(1), "Security": no restriction of etcd 3 is ignored.
public sealed class TlsFlagsTests : IAsyncDisposable
{
    private readonly RunningEtcd _etcd = new(scheme: "https");
    private readonly TestAuthority _authority = new("authority");

    public TlsFlagsTests()
    {
        File.WriteAllText(PathOf("ca"), _authority.Pem);
        Write("srv", _authority.Issue("srv", serial: [1]));
        Write("app", _authority.IssueTo("CN=app", "127.0.0.9", [TestAuthority.ClientAuth], serial: [0, 0x99]));
    }

    private string Certificates => string.Join(' ', ((string[])["--", "--peer-"]).Select(prefix =>
        $"{prefix}cert-file {PathOf("srv")} {prefix}key-file {PathOf("srv")} {prefix}trusted-ca-file {PathOf("ca")}"));

    [Fact]
    public async Task An_authority_alone_demands_no_certificate_and_gets_a_warning()
    {
        await _etcd.StartAsync(Certificates);

        Assert.True(await IsServedAsync(_etcd.Url, null));
        Assert.True(_etcd.HasLogged($"{_etcd.Url} serves everybody WITHOUT a certificate"));
        Assert.True(_etcd.HasLogged($"{_etcd.PeerUrl} serves everybody WITHOUT a certificate"));
    }

    [Fact]
    public async Task A_revocation_holds_without_a_restart_and_outlasts_a_damaged_list()
    {
        string list = PathOf("crl");
        File.WriteAllBytes(list, _authority.Revoke());
        await _etcd.StartAsync($"{Certificates} --peer-crl-file {list}", $"ETCD_CLIENT_CRL_FILE={list}");
        Assert.Equal("srv app", await ListServedAsync(_etcd.Url));

        File.WriteAllBytes(list, _authority.Revoke([0, 0x99]));
        Assert.Equal("srv", await ListServedAsync(_etcd.Url));
        Assert.Equal("srv", await ListServedAsync(_etcd.PeerUrl));

        File.WriteAllText(list, "");
        Assert.Equal("srv", await ListServedAsync(_etcd.Url));

        File.WriteAllText(list, $"\uFEFF{PemOf(_authority.Revoke([7]))}{PemOf(_authority.Revoke([1]))}".ReplaceLineEndings("\r\n"));
        Assert.Equal("app", await ListServedAsync(_etcd.Url));
    }

    [Fact]
    public void A_file_whose_second_list_is_cut_is_refused()
    {
        File.WriteAllText(PathOf("crl"), PemOf(_authority.Revoke()) + PemOf(_authority.Revoke([1]))[..80]);
        var settings = TlsSettings.None with { Restrictions = new() { RevocationFile = PathOf("crl") } };

        Assert.Matches("crl.pem: .*incomplete", Assert.Throws<TlsFilesException>(() => new TlsFiles(settings, Assert.Fail)).Message);
    }

    [Theory]
    [InlineData("ETCD_PEER_CERT_ALLOWED_CN=x,srv", "ETCD_CLIENT_CERT_ALLOWED_HOSTNAME=srv,127.0.0.9")]
    [InlineData("ETCD_PEER_CERT_ALLOWED_HOSTNAME=*.test,127.0.0.1", "ETCD_CLIENT_CERT_ALLOWED_CN=app")]
    public async Task Only_allowed_names_are_served(string ofPeers, string ofClients)
    {
        await _etcd.StartAsync(Certificates, ofPeers, ofClients);

        Assert.Equal("srv", await ListServedAsync(_etcd.PeerUrl));
        Assert.Equal("app", await ListServedAsync(_etcd.Url));
    }

    [Fact]
    public async Task A_member_judges_the_peers_that_it_calls_and_shows_them_its_client_certificate()
    {
        await using var other = new RunningEtcd("n", "https");
        string flags = $"{Certificates} --initial-cluster m={_etcd.PeerUrl},n={other.PeerUrl}";
        await other.StartAsync($"{flags} --peer-client-cert-file {PathOf("app")} --peer-client-key-file {PathOf("app")}");
        await _etcd.StartAsync($"{flags} --peer-cert-allowed-cn nobody");

        await _etcd.UntilLoggedAsync("common name \"srv\", not nobody");
        await _etcd.UntilLoggedAsync("common name \"app\", not nobody");
    }

    [Theory]
    [InlineData("ETCD_TLS_MIN_VERSION=TLS1.3", false, true)]
    [InlineData("ETCD_TLS_MAX_VERSION=TLS1.2", true, false)]
    [InlineData("ETCD_CIPHER_SUITES=TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", false, true)]
    [InlineData("ETCD_CIPHER_SUITES=TLS_AES_256_GCM_SHA384", false, true)]
    [InlineData("ETCD_CIPHER_SUITES=TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", true, true)]
    public async Task Versions_and_suites_hold_on_both_ports(string variable, bool serves12, bool serves13)
    {
        await _etcd.StartAsync(Certificates, variable);

        foreach (string url in (string[])[_etcd.Url, _etcd.PeerUrl])
        {
            Assert.Equal(serves12, await IsServedAsync(url, "app", SslProtocols.Tls12));
            Assert.Equal(serves13, await IsServedAsync(url, "app", SslProtocols.Tls13));
        }
    }

    [Fact]
    public async Task Members_with_self_signed_certificates_form_a_cluster_and_keep_the_certificates()
    {
        await using var other = new RunningEtcd("n", "https");
        string flags = $"--auto-tls --peer-auto-tls --initial-cluster m={_etcd.PeerUrl},n={other.PeerUrl}";
        await _etcd.StartAsync(flags);
        File.Copy($"{_etcd.Root}/data/fixtures/client/cert.pem", PathOf("ca"), overwrite: true);

        await _etcd.StartAsync(flags);
        await other.StartAsync(flags);

        await _etcd.UntilMetricAsync("etcd_server_has_leader 1");
        Assert.True(await IsServedAsync(_etcd.Url, null));
    }

    public ValueTask DisposeAsync()
    {
        _authority.Dispose();
        return _etcd.DisposeAsync();
    }

    private static string PemOf(byte[] list) => PemEncoding.WriteString("X509 CRL", list) + "\n";

    private string PathOf(string name) => $"{_etcd.Root}/{name}.pem";

    private void Write(string name, (string Certificate, string Key) pair) => File.WriteAllText(PathOf(name), pair.Certificate + pair.Key);

    private async Task<string> ListServedAsync(string url)
    {
        string?[] clients = ["srv", "app", null];
        bool[] served = await Task.WhenAll(clients.Select(client => IsServedAsync(url, client)));
        return string.Join(' ', clients.Where((_, place) => served[place]).Select(client => client ?? "anonymous"));
    }

    private async Task<bool> IsServedAsync(string url, string? client, SslProtocols version = SslProtocols.None)
    {
        var options = new SslClientAuthenticationOptions
        {
            EnabledSslProtocols = version,
            CipherSuitesPolicy = new([TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, TlsCipherSuite.TLS_AES_128_GCM_SHA256]),
            CertificateChainPolicy = new TrustedAuthorities(File.ReadAllText(PathOf("ca"))).Policy(),
            ClientCertificates = client is null ? null : [X509Certificate2.CreateFromPemFile(PathOf(client))],
        };
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = options, UseProxy = false });
        try
        {
            using var reply = await http.GetAsync(new Uri($"{url}/version"));
            return true;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
