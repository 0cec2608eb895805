using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Tls;
using Coreutil.Proxy.Ingress;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Core.Tls;

// docs/reference/certificates.md. "cross" is the new root, signed by the old one.
public sealed class SentChainTests : IDisposable
{
    private readonly Dictionary<string, ECDsa> _keys = [];
    private readonly Dictionary<string, string> _pems;

    public SentChainTests()
    {
        using var weak = RSA.Create(512);
        _pems = new()
        {
            ["leaf"] = Sign("leaf", "between"),
            ["between"] = Sign("between", "new"),
            ["new"] = Sign("new", "new"),
            ["cross"] = Sign("new", "old"),
            ["cross2"] = Sign("new", "other"),
            ["other"] = Sign("other", "other"),
            ["weak"] = Sign("old", "old", weak),
        };
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => _keys.Values.ToList().ForEach(key => key.Dispose());

    [Theory]
    [SlowTest]
    [InlineData("leaf between cross cross2", "leaf between cross cross2")]
    [InlineData("leaf between new cross", "leaf between new cross")]
    [InlineData("leaf cross leaf other between between", "leaf between cross")]
    [InlineData("leaf between new cross weak", "leaf between new cross")]
    public async Task A_correct_chain_is_sent_as_it_is_and_an_odd_one_is_repaired(string file, string sent)
    {
        Assert.Equal(sent, await ReceiveAsync(HostCertificate.Load(TextOf(file))));
        Assert.Equal(sent, await ReceiveAsync(OwnCertificate.Read(TextOf(file), TextOf(file), isRenewal: false)));
    }

    [Fact]
    public async Task A_corrected_chain_for_the_same_certificate_takes_effect()
    {
        foreach (string file in (string[])["leaf", "leaf between cross", "leaf between cross2"])
        {
            Assert.Equal(file, await ReceiveAsync(HostCertificate.Load(TextOf(file))));
        }
    }

    private string TextOf(string names) =>
        string.Join('\n', names.Split(' ').Select(name => _pems[name]).Append(KeyOf("leaf").ExportPkcs8PrivateKeyPem()));

    private ECDsa KeyOf(string name) => _keys[name] = _keys.GetValueOrDefault(name) ?? ECDsa.Create(ECCurve.NamedCurves.nistP256);

    private string Sign(string subject, string issuer, AsymmetricAlgorithm? key = null)
    {
        var request = new CertificateRequest(new($"CN={subject}"), new PublicKey(key ?? KeyOf(subject)), HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(subject != "leaf", false, 0, true));
        var signer = X509SignatureGenerator.CreateForECDsa(KeyOf(issuer));
        var now = DateTimeOffset.UtcNow;
        using var signed = request.Create(new($"CN={issuer}"), signer, now.AddDays(-1), now.AddDays(1), RandomNumberGenerator.GetBytes(8));
        return signed.ExportCertificatePem();
    }

    /// <summary>Returns the names of the certificates that openssl receives.</summary>
    private async Task<string> ReceiveAsync(SslStreamCertificateContext context)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        string[] arguments = ["s_client", "-showcerts", "-ign_eof", "-connect", $"{listener.LocalEndpoint}"];
        using var client = Process.Start(new ProcessStartInfo(PeerFiles.Command("openssl"), arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        using var connection = await listener.AcceptTcpClientAsync(Cancel).Soon();
        await using var tls = new SslStream(connection.GetStream());
        await tls.AuthenticateAsServerAsync(new() { ServerCertificateContext = context }, Cancel).Soon();
        await tls.ShutdownAsync();

        var received = new X509Certificate2Collection();
        received.ImportFromPem(await client.StandardOutput.ReadToEndAsync(Cancel).Soon());
        return string.Join(' ', received.Select(one => _pems.Single(known => known.Value == one.ExportCertificatePem()).Key));
    }
}
