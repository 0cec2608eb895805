using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Tls;

namespace Coreutil.Tests.Core.Tls;

/// <summary>Own certificates that are old or cannot work.</summary>
public sealed class FaultyCertificateTests : IDisposable
{
    private const string OpenSsl = "/usr/bin/openssl";
    private static readonly DateTimeOffset _now = new(2020, 6, 1, 0, 0, 0, TimeSpan.Zero);
    private readonly string _directory = Directory.CreateTempSubdirectory("tls").FullName;

    private TlsSettings Settings => new($"{_directory}/own.pem", $"{_directory}/own.key", "", false);

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("good", null)]
    [InlineData("sha1", "is signed with SHA-1. It is used, but it is weak")]
    [InlineData("rsa1024", "has an RSA key of 1024 bits. It is used, but it is weak")]
    [InlineData("rsa512", "has an RSA key of 512 bits, so handshakes will fail")]
    [InlineData("secp256k1", "has a key on another curve than P-256, P-384 or P-521, so handshakes will fail")]
    [InlineData("expired", "expired on 2020-05-31 00:00 UTC")]
    [InlineData("early", "is not valid before 2020-06-02 00:00 UTC")]
    [InlineData("client", "lacks the extended key usage serverAuth")]
    [InlineData("encipherment", "lacks the key usage digitalSignature")]
    [InlineData("elsewhere", "is not for localhost")]
    public void A_fault_is_named_and_does_not_stop_the_start(string kind, string? fault)
    {
        Write(kind);

        _ = new TlsFiles(Settings, Assert.Fail);
        string file = Settings.CertificateFile;
        string[] warnings = [.. CertificateCheck.OfServer(file, [new("https://localhost:1"), new("http://plain:1")], _now)];

        Assert.Equal(fault is null ? 0 : 1, warnings.Length);
        Assert.All(warnings, warning => Assert.StartsWith($"the certificate {file} {fault}", warning, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("sha1", "ECDSA+SHA1")]
    [InlineData("rsa1024", "RSA+SHA1")]
    public async Task An_old_certificate_is_served_but_old_handshakes_stay_refused(string kind, string oldSignature)
    {
        Assert.SkipUnless(File.Exists(OpenSsl), "openssl is not installed");
        Write(kind);
        var files = new TlsFiles(Settings, Assert.Fail);

        Assert.True(await AcceptsAsync(files, "-tls1_3"));
        Assert.True(await AcceptsAsync(files, "-tls1_2"));
        Assert.False(await AcceptsAsync(files, "-tls1_2", "-sigalgs", oldSignature));
        Assert.False(await AcceptsAsync(files, "-tls1_1"));
    }

    [Fact]
    public void A_renewal_that_cannot_work_does_not_replace_the_certificate()
    {
        List<string> failures = [];
        Write("good");
        var files = new TlsFiles(Settings, failures.Add);

        Write("rsa512");

        Assert.Equal("CN=good", files.ForServer(Assert.Fail).ServerCertificateContext!.TargetCertificate.Subject);
        Assert.Contains("has an RSA key of 512 bits", Assert.Single(failures), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("other", "does not belong to the first certificate")]
    [InlineData("encrypted", "is protected by a passphrase")]
    [InlineData("certificate", "has no line BEGIN PRIVATE KEY")]
    public void An_unusable_key_is_refused_with_its_cause(string kind, string cause)
    {
        Write("good");
        using var other = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var encryption = new PbeParameters(PbeEncryptionAlgorithm.Aes128Cbc, HashAlgorithmName.SHA256, 1);
        File.WriteAllText(Settings.KeyFile, kind switch
        {
            "other" => other.ExportPkcs8PrivateKeyPem(),
            "encrypted" => other.ExportEncryptedPkcs8PrivateKeyPem("word", encryption),
            _ => File.ReadAllText(Settings.CertificateFile),
        });

        var refusal = Assert.Throws<TlsFilesException>(() => new TlsFiles(Settings, Assert.Fail));

        Assert.Contains(cause, refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("etcd --data-dir DIR/data --listen-peer-urls https://127.0.0.1:0 --peer-cert-file CERT --peer-key-file KEY")]
    [InlineData("etcdctl --endpoint https://127.0.0.1:1 --cert-file CERT --key-file KEY ls")]
    [InlineData("confd -onetime -confdir DIR -node https://127.0.0.1:1 -client-cert CERT -client-key KEY")]
    public async Task A_program_reports_its_certificate_at_the_start(string command)
    {
        Write("expired");
        using var other = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        File.WriteAllText(Settings.KeyFile, other.ExportPkcs8PrivateKeyPem());

        var run = await ProgramRun.OfAsync(command
            .Replace("CERT", Settings.CertificateFile, StringComparison.Ordinal)
            .Replace(" KEY", $" {Settings.KeyFile}", StringComparison.Ordinal)
            .Replace(" DIR", $" {_directory}", StringComparison.Ordinal));

        Assert.Equal(1, run.Code);
        Assert.Contains($"{Settings.CertificateFile} expired on", run.Output + run.Error, StringComparison.Ordinal);
        Assert.Contains("does not belong to the first certificate", run.Output + run.Error, StringComparison.Ordinal);
    }

    /// <summary>Whether the server completes a handshake with a client that has no limits of its own.</summary>
    private static async Task<bool> AcceptsAsync(TlsFiles files, params string[] options)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        string[] arguments = ["s_client", "-connect", $"{listener.LocalEndpoint}", "-cipher", "ALL@SECLEVEL=0", .. options];
        using var client = Process.Start(new ProcessStartInfo(OpenSsl, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        try
        {
            using var accepted = await listener.AcceptTcpClientAsync().Soon();
            await using var secure = new SslStream(accepted.GetStream());
            await secure.AuthenticateAsServerAsync(files.ForServer(Assert.Fail)).Soon();
            return true;
        }
        catch (AuthenticationException)
        {
            return false;
        }
        finally
        {
            client.Kill();
        }
    }

    private void Write(string kind)
    {
        using AsymmetricAlgorithm key = kind switch
        {
            "rsa1024" => RSA.Create(1024),
            "rsa512" => RSA.Create(512),
            "secp256k1" => ECDsa.Create(ECCurve.CreateFromValue("1.3.132.0.10")),
            _ => ECDsa.Create(ECCurve.NamedCurves.nistP256),
        };
        var request = new CertificateRequest(new($"CN={kind}"), new PublicKey(key), HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(kind == "elsewhere" ? kind : "localhost");
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new($"1.3.6.1.5.5.7.3.{(kind == "client" ? 2 : 1)}")], false));
        if (kind == "encipherment")
        {
            request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyEncipherment, false));
        }

        using var authority = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var signer = kind == "sha1" ? new Sha1Signer(authority) : X509SignatureGenerator.CreateForECDsa(authority);
        var (from, until) = (_now.AddDays(kind == "early" ? 1 : -2), _now.AddDays(kind == "expired" ? -1 : 2));
        using var issued = request.Create(new X500DistinguishedName("CN=authority"), signer, from, until, [1]);
        File.WriteAllText(Settings.CertificateFile, issued.ExportCertificatePem());
        File.WriteAllText(Settings.KeyFile, key.ExportPkcs8PrivateKeyPem());
    }

    /// <summary>.NET's own signers refuse SHA-1.</summary>
    private sealed class Sha1Signer(ECDsa key) : X509SignatureGenerator
    {
        public override byte[] GetSignatureAlgorithmIdentifier(HashAlgorithmName hashAlgorithm) =>
            Convert.FromHexString("300906072A8648CE3D0401");

        public override byte[] SignData(byte[] data, HashAlgorithmName hashAlgorithm) =>
            key.SignData(data, HashAlgorithmName.SHA1, DSASignatureFormat.Rfc3279DerSequence);

        protected override PublicKey BuildPublicKey() => new(key);
    }
}
