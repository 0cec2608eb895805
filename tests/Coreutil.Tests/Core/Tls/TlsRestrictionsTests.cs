using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Tls;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Core.Tls;

public sealed class TlsRestrictionsTests : IDisposable
{
    private readonly TestAuthority _authority = new("root");

    public void Dispose() => _authority.Dispose();

    [Theory]
    [InlineData("TLS_AES_128_GCM_SHA256", true)]
    [InlineData("TLS_DH_anon_WITH_AES_128_GCM_SHA256", false)]
    [InlineData("TLS_PSK_WITH_AES_128_GCM_SHA256", false)]
    public void A_cipher_suite_without_certificates_is_unknown(string name, bool isKnown) =>
        Assert.Equal(isKnown, TlsRestrictions.FindCipherSuite(name) is not null);

    [Theory]
    [InlineData("O=other, CN=peer, C=DE", true)]
    [InlineData("O=peer, CN=other, OU=peer", false)]
    [InlineData("O=peer", false)]
    public void No_other_part_of_a_subject_counts_as_its_common_name(string subject, bool isAllowed)
    {
        using var shown = X509Certificate2.CreateFromPem(_authority.IssueTo(subject, "127.0.0.1", [TestAuthority.ClientAuth]).Certificate);

        Assert.Equal(isAllowed, new TlsRestrictions { CommonNames = ["peer"] }.RefuseName(shown) is null);
    }

    // RFC 5280, section 5.1: a date from 2050 on has another type, and an empty list may end after its dates.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_revocation_list_may_last_beyond_2049_and_follow_a_certificate(bool hasEntry)
    {
        using var shown = X509Certificate2.CreateFromPem(_authority.Issue("peer", serial: [7]).Certificate);
        var der = new AsnWriter(AsnEncodingRules.DER);
        using (der.PushSequence())
        using (der.PushSequence())
        {
            der.WriteEncodedValue(shown.IssuerName.RawData);
            der.WriteUtcTime(DateTimeOffset.UnixEpoch);
            der.WriteGeneralizedTime(DateTimeOffset.UnixEpoch.AddYears(100));
            if (hasEntry)
            {
                using var entries = der.PushSequence();
                using var entry = der.PushSequence();
                der.WriteInteger(7);
            }
        }

        var list = new RevocationList(_authority.Pem + PemEncoding.WriteString("X509 CRL", der.Encode()));

        Assert.Equal(hasEntry, list.Refuse(shown, chain: null) is not null);
    }

    [Fact]
    public void A_damaged_revocation_list_is_not_an_empty_one()
    {
        string pem = PemEncoding.WriteString("X509 CRL", _authority.Revoke([7]).AsSpan(..^10));

        Assert.Throws<CryptographicException>(() => new RevocationList(pem));
    }
}
