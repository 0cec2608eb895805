using System.Formats.Asn1;
using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Files;

namespace Coreutil.Core.Tls;

/// <summary>
/// The serial numbers in a file of revocation lists (RFC 5280, section 5.1). As in upstream etcd, their issuers, signatures and dates do
/// not matter, because the administrator has named the file, and a list can only refuse.
/// </summary>
internal sealed class RevocationList
{
    private const string Label = "X509 CRL";
    private const string NoList = "the revocation list is neither DER nor PEM with BEGIN X509 CRL, or is incomplete: write it again";

    private readonly HashSet<BigInteger> _serials = [];

    /// <exception cref="CryptographicException">The text has no list, or a damaged one.</exception>
    public RevocationList(string pem)
    {
        int lists = 0;
        for (var rest = pem.AsSpan(); PemEncoding.TryFind(rest, out var found); rest = rest[found.Location.End..])
        {
            if (rest[found.Label] is Label)
            {
                Add(Convert.FromBase64String(rest[found.Base64Data].ToString()));
                lists++;
            }
        }

        if (lists == 0 || lists != pem.AsSpan().Count($"-----BEGIN {Label}"))
        {
            throw new CryptographicException(NoList);
        }
    }

    /// <summary>Reads a file in DER or PEM.</summary>
    public static string ReadAsPem(string file)
    {
        byte[] bytes = InputBytes.Read(file, TextFile.SettingsLimit);
        TextFile.RefuseMissingMark(bytes, file);
        bool isDer = AsnDecoder.TryReadEncodedValue(bytes, AsnEncodingRules.DER, out var tag, out _, out _, out int length)
            && tag == Asn1Tag.Sequence && length == bytes.Length;
        return isDer ? PemEncoding.WriteString(Label, bytes) : TextFile.Decode(bytes, file).Text;
    }

    /// <summary>Returns why the other side is refused, or null. The list also holds for the authorities below the root.</summary>
    public string? Refuse(X509Certificate2 shown, X509Chain? chain)
    {
        var issued = chain?.ChainElements.Select(element => element.Certificate).Where(link => link.Subject != link.Issuer) ?? [];
        var revoked = issued.Prepend(shown).FirstOrDefault(link => _serials.Contains(new(link.SerialNumberBytes.Span, isBigEndian: true)));
        return revoked is null ? null : $"the certificate with the serial number {revoked.SerialNumber} is revoked";
    }

    private void Add(byte[] der)
    {
        try
        {
            var fields = new AsnReader(der, AsnEncodingRules.BER).ReadSequence().ReadSequence();
            while (!HasTimeNext(fields))
            {
                // The version, the algorithm and the issuer.
                fields.ReadEncodedValue();
            }

            while (HasTimeNext(fields))
            {
                fields.ReadEncodedValue();
            }

            var entries = fields.HasData && fields.PeekTag() == Asn1Tag.Sequence ? fields.ReadSequence() : null;
            while (entries is { HasData: true })
            {
                _serials.Add(new(entries.ReadSequence().ReadIntegerBytes().Span, isBigEndian: true));
            }
        }
        catch (AsnContentException damaged)
        {
            throw new CryptographicException(NoList, damaged);
        }
    }

    private static bool HasTimeNext(AsnReader fields) =>
        fields.HasData && (fields.PeekTag() == Asn1Tag.UtcTime || fields.PeekTag() == Asn1Tag.GeneralizedTime);
}
