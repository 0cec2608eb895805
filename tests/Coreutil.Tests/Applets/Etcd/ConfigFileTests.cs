using System.Security.Authentication;
using Coreutil.Applets.Etcd;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Applets.Etcd;

// etcd(1), "THE CONFIGURATION FILE".
public sealed class ConfigFileTests : IDisposable
{
    private const string Usual = """
        name: 'one'
        data-dir: /data
        wal-dir:
        proxy: off
        strict-reconfig-check: no
        quota-backend-bytes: 1.048576e+06
        experimental-watch-progress-notify-interval: 5000000000
        tls-min-version: TLS1.3
        client-transport-security: &tls
          cert-file: c
          key-file: k
          client-cert-auth: false
          trusted-ca-file: ca
        peer-transport-security:
          key-file: other
          <<: *tls
          allowed-cn: [a, b]

        """;

    private readonly string _file = Path.GetTempFileName();

    [Fact]
    public void A_file_has_the_meaning_of_etcd_3_however_it_was_saved() => Assert.All(SavedText.VariantsOf(Usual), variant =>
    {
        File.WriteAllBytes(_file, variant.Bytes);

        var (config, _, _, failure) = Read();

        Assert.Null(failure);
        Assert.True(config is { Name: "one", EnablesV3: true, KeepsLearners: true, IsReconfigurationStrict: false, QuotaBytes: 1 << 20 });
        Assert.True(config is { WatchProgressInterval.TotalSeconds: 5, ListenClientUrls: [{ Port: 2379 }] });
        Assert.True(config.ClientTls is { RequiresClientCertificate: true, Restrictions.Versions: SslProtocols.Tls13 });
        Assert.True(config.PeerTls is { CertificateFile: "c", KeyFile: "other", Restrictions.CommonNames: ["a", "b"] });
    });

    [Fact]
    public void Beside_a_file_the_protection_and_the_directory_stay_and_other_flags_get_a_warning()
    {
        File.WriteAllText(_file, "{\"enable-v3\": false,\n\"nmae\": \"x\"}");

        var (config, _, warnings, _) = Read(new() { ["name"] = "flag", ["data-dir"] = "/data", ["protected-keys"] = "/fleet" });

        Assert.True(config is { Name: "default", DataDirectory: "/data", ProtectedKeys: ["/fleet"], EnablesV3: false });
        Assert.Matches("^.*:2: the setting \"nmae\" is unknown.*\n.*--name and ETCD_NAME have no effect.*$", string.Join('\n', warnings));
    }

    [Theory]
    [InlineData("name: a\ntls-min-version: 1.3", ":2: invalid value \"1.3\" for tls-min-version: it must be")]
    [InlineData("name: a\ndata-dir:\n  b: c", ":3: a single value belongs here")]
    [InlineData("ETCD_NAME=a", ":1: write the settings as")]
    [InlineData("name: a\nb: c: d", ":2: ")]
    public void A_mistake_names_its_line(string text, string message)
    {
        File.WriteAllText(_file, text);

        Assert.StartsWith(_file + message, Read().Failure, StringComparison.Ordinal);
    }

    [Fact]
    public void A_missing_file_starts_no_empty_store()
    {
        File.Delete(_file);

        Assert.StartsWith($"cannot read --config-file {_file}", Read().Failure, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("client-cert-auth: yes")]
    [InlineData("allowed-cn: ann")]
    [InlineData("allowed-hostname: web")]
    [InlineData("crl-file: revoked.pem")]
    public void Each_restriction_holds_for_the_ports_of_its_section(string setting)
    {
        File.WriteAllText(_file, $"peer-transport-security:\nclient-transport-security:\n  {setting}\n");

        var config = Read().Config;

        Assert.Equal((true, false), (config.ClientTls.RequiresClientCertificate, config.PeerTls.RequiresClientCertificate));
    }

    [Fact]
    public void A_second_document_is_not_dropped_silently()
    {
        File.WriteAllText(_file, "name: a\n---\nclient-cert-auth: true\n");

        Assert.Matches(":3: only the first document is read", string.Join('\n', Read().Warnings));
    }

    public void Dispose() => File.Delete(_file);

    private EtcdSettings Read(Dictionary<string, string>? flags = null) =>
        EtcdSettings.Read(flags ?? [], name => name == "ETCD_CONFIG_FILE" ? _file : null);
}
