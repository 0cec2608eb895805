using System.Security.Cryptography;
using System.Text;

namespace Coreutil.Fleet.Hosts;

/// <summary>The private key of a machine, on the curve P-256. It identifies the machine in TLS, and opens what was sealed for it.</summary>
/// <param name="pem">A text with the key in PEM format. It may also contain certificates.</param>
public sealed class MachineKey(string pem)
{
    /// <inheritdoc cref="Host.Key"/>
    public string Public
    {
        get
        {
            using var key = Import();
            return Convert.ToBase64String(key.ExportSubjectPublicKeyInfo());
        }
    }

    public string Pem => pem;

    public static MachineKey Make()
    {
        using var key = ECDiffieHellman.Create(ECCurve.NamedCurves.nistP256);
        return new($"{key.ExportPkcs8PrivateKeyPem()}\n");
    }

    /// <exception cref="IOException">The file cannot be read, or has no such key.</exception>
    public static MachineKey Read(string path)
    {
        try
        {
            using var key = new MachineKey(File.ReadAllText(path)).Import();
            return new($"{key.ExportPkcs8PrivateKeyPem()}\n");
        }
        catch (Exception damaged) when (damaged is CryptographicException or ArgumentException)
        {
            throw new IOException($"{path} has no key of a machine: let this machine join again with --force", damaged);
        }
    }

    /// <summary>True if the text can be the <see cref="Public"/> of a machine.</summary>
    public static bool IsPublic(string text)
    {
        try
        {
            Make().AgreeWith(text);
            return true;
        }
        catch (Exception other) when (other is CryptographicException or ArgumentException or FormatException)
        {
            return false;
        }
    }

    /// <summary>True if the owner of the public key has made the signature with <see cref="Sign"/>.</summary>
    public static bool HasSigned(string publicKey, string text, byte[] signature)
    {
        if (!IsPublic(publicKey))
        {
            return false;
        }

        using var key = ECDsa.Create();
        key.ImportSubjectPublicKeyInfo(Convert.FromBase64String(publicKey), out _);
        return key.VerifyData(Encoding.UTF8.GetBytes(text), signature, HashAlgorithmName.SHA256);
    }

    public byte[] Sign(string text)
    {
        using var key = ECDsa.Create();
        key.ImportFromPem(pem);
        return key.SignData(Encoding.UTF8.GetBytes(text), HashAlgorithmName.SHA256);
    }

    /// <summary>Returns a secret text that only the owners of the two keys can compute (ECDH).</summary>
    internal string AgreeWith(string otherPublic)
    {
        using var own = Import();
        using var other = ECDiffieHellman.Create();
        other.ImportSubjectPublicKeyInfo(Convert.FromBase64String(otherPublic), out _);
        using var otherKey = other.PublicKey;
        return Convert.ToBase64String(own.DeriveKeyFromHash(otherKey, HashAlgorithmName.SHA256));
    }

    private ECDiffieHellman Import()
    {
        var key = ECDiffieHellman.Create();
        key.ImportFromPem(pem);
        return key;
    }
}

/// <summary>A key for secrets, sealed for one member.</summary>
/// <param name="Sender">The public half of a key that was made for this envelope alone.</param>
internal sealed record Envelope(DateTimeOffset Time, string Sender, string Sealed);
