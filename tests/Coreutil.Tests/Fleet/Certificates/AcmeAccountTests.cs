using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Coreutil.Fleet.Ingress.Certificates;

namespace Coreutil.Tests.Fleet.Certificates;

// What a real CA checks, and FakeCa does not.
public sealed class AcmeAccountTests : IDisposable
{
    private readonly ECDsa _key = ECDsa.Create(ECCurve.NamedCurves.nistP256);

    public void Dispose() => _key.Dispose();

    [Fact]
    public void The_thumbprint_is_that_of_RFC_7638()
    {
        var point = _key.ExportParameters(includePrivateParameters: false).Q;
        var (x, y) = (Base64Url.EncodeToString(point.X), Base64Url.EncodeToString(point.Y));
        byte[] hash = SHA256.HashData(Encoding.ASCII.GetBytes($$"""{"crv":"P-256","kty":"EC","x":"{{x}}","y":"{{y}}"}"""));

        Assert.Equal(Base64Url.EncodeToString(hash), AcmeAccount.ThumbprintOf(_key.ExportPkcs8PrivateKeyPem()));
    }

    // RFC 8555, 6.2 and 6.3
    [Fact]
    public void A_read_is_signed_with_its_URL_its_nonce_and_an_empty_payload()
    {
        using var account = new AcmeAccount(_key.ExportPkcs8PrivateKeyPem());

        var request = JsonNode.Parse(account.Sign("/order", "n", "/account", payload: null))!;

        byte[] signed = Encoding.ASCII.GetBytes($"{request["protected"]}.");
        Assert.True(_key.VerifyData(signed, Decode("signature"), HashAlgorithmName.SHA256));
        Assert.Equal("""{"alg":"ES256","nonce":"n","url":"/order","kid":"/account"}""", Encoding.ASCII.GetString(Decode("protected")));

        byte[] Decode(string part) => Base64Url.DecodeFromChars($"{request[part]}");
    }
}
